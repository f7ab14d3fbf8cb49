package transport

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/memnet"
)

// lossyConn drops every write from the first one during an outage, like a TCP connection that waits for a retransmission.
type lossyConn struct {
	net.Conn
	outage *atomic.Bool
	stuck  bool
}

func (c *lossyConn) Write(p []byte) (int, error) {
	c.stuck = c.stuck || c.outage.Load()
	if c.stuck {
		return len(p), nil
	}
	return c.Conn.Write(p)
}

func TestSilentPeer(t *testing.T) { bubble.Test(t, testSilentPeer) }

func testSilentPeer(t *testing.T) {
	var outage atomic.Bool
	host := memnet.New().Host("local")
	a, b := pairOn(t, listenInMemory(t, host), listenInMemory(t, host), func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := host.Dial(ctx, network, address)
		return &lossyConn{Conn: conn, outage: &outage}, err
	})
	const quick, slow = 1, 2
	b.Handle(quick, echo)
	b.Handle(slow, func(context.Context, object.NodeID, []byte) ([]byte, error) {
		time.Sleep(time.Minute)
		return nil, nil
	})
	call := func(what string, method uint16, want error, within time.Duration) {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		began := time.Now()
		if _, err := a.Call(ctx, "b", method, nil); !errors.Is(err, want) || time.Since(began) > within {
			t.Fatalf("%s returned %v after %s, want %v within %s", what, err, time.Since(began), want, within)
		}
	}
	for range connectionsPerPeer {
		call("a slow call to a live peer", slow, nil, time.Minute)
	}
	call("a quick call", quick, nil, 0) // the timeout of a probe grows with the duration of the fastest call
	time.Sleep(time.Second)             // a response during a probe would postpone the verdict to the next probe
	outage.Store(true)
	call("the first call of an outage", quick, ErrInterrupted, 3*time.Second)
	for range 100 {
		time.Sleep(time.Second)
		call("a later call", quick, ErrUnreachable, 0)
	}
	outage.Store(false)
	time.Sleep(3 * time.Second)
	for range connectionsPerPeer {
		call("a call after the outage", quick, nil, 0)
	}
}
