package notify

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
)

func TestListenersLearnOfLostNotifications(t *testing.T) {
	for name, c := range map[string]struct {
		after      func(t *testing.T, sender *Broker, end func(unknown bool))
		terminates bool
	}{
		"the sender crashes": {terminates: true, after: func(_ *testing.T, sender *Broker, _ func(bool)) { sender.stop() }},
		"the sender restarts at once": {terminates: true, after: func(t *testing.T, sender *Broker, _ func(bool)) {
			sender.stop()
			cfg := sender.cfg
			cfg.Incarnation++
			next, err := New(cfg)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(next.Close)
			next.Send([]Notification{{Channel: "other"}})
		}},
		"the outcome is unknown": {terminates: true, after: func(_ *testing.T, _ *Broker, end func(bool)) { end(true) }},
		"the commit is slow": {after: func(_ *testing.T, _ *Broker, end func(bool)) {
			time.Sleep(time.Minute)
			end(false)
		}},
		"the sender stops cleanly": {after: func(_ *testing.T, sender *Broker, end func(bool)) {
			end(false)
			sender.Close()
		}},
		"an idle sender crashes": {after: func(_ *testing.T, sender *Broker, end func(bool)) {
			end(false)
			time.Sleep(activePeriod + 2*heartbeatInterval)
			sender.stop()
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const database, otherDatabase object.OID = 7, 8
				n, all := start(t, "n1", "n2")
				all["n1"].cfg.Has = func(format.Feature) bool { return true }
				for _, id := range []object.OID{database, otherDatabase} {
					l := all["n2"].Open(uint32(id), id, nil, func() {})
					defer l.Close()
					l.Listen("c")
				}
				c.after(t, all["n1"], all["n1"].BeginCommit(database))
				time.Sleep(time.Minute)
				if got := n.hasEnded(uint32(database)); got != c.terminates {
					t.Errorf("the listener was terminated: %t, want %t", got, c.terminates)
				}
				if n.hasEnded(uint32(otherDatabase)) {
					t.Error("a listener of another database was terminated")
				}
			})
		})
	}
}
