package health

import (
	"log/slog"
	"sync/atomic"
	"testing"

	"github.com/ssmr/ssmr/internal/object"
)

func TestInboundMonitor(t *testing.T) {
	var unreachable atomic.Bool
	m := newInboundMonitor(&unreachable, slog.New(slog.DiscardHandler))
	ping := func(times int, answered bool, peers ...object.NodeID) {
		for range times {
			for _, node := range peers {
				m.pingSent(node, answered)
			}
		}
	}
	expect := func(after string, want bool) {
		t.Helper()
		if got := unreachable.Load(); got != want {
			t.Fatalf("after %s, unreachable is %t, want %t", after, got, want)
		}
	}
	ping(100, false, "b", "c")
	expect("a netsplit", false)
	ping(100, true, "b")
	expect("answers from a single peer", false)
	ping(minOneWayPings-1, true, "c")
	ping(1, false, "c")
	ping(minOneWayPings-1, true, "c")
	expect("interrupted answers from a second peer", false)
	ping(1, true, "c")
	expect("answers from two peers", true)
	m.pingReceived()
	expect("a ping from a peer", false)
	ping(minOneWayPings-1, true, "b", "c")
	expect("a few more answers", false)
	ping(1, true, "b")
	m.forget("b")
	ping(1, true, "c")
	expect("the removal of one of two peers", false)
}
