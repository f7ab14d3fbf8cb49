package client_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/internal/transport"
	"github.com/ssmr/ssmr/partitions"
	"github.com/ssmr/ssmr/partitions/client"
	. "github.com/ssmr/ssmr/partitions/partitionstest"
	"github.com/ssmr/ssmr/partitions/rpc"
	"github.com/ssmr/ssmr/partitions/service"
)

// An unlock whose owner may lock again waits for a free sender, but is neither retried nor sent late.
func TestUnlockIsSentAtMostOnce(t *testing.T) {
	const unlocks = 3 * client.MaxCleanupSenders
	for _, test := range []struct {
		latency time.Duration
		want    int64
	}{{time.Millisecond, unlocks}, {client.CleanupAttemptTimeout, client.MaxCleanupSenders}} {
		synctest.Test(t, func(t *testing.T) {
			var sent atomic.Int64
			c, err := partitions.NewClient(client.Config{Incarnation: 1, Replicas: func(object.PartitionID) []object.NodeID { return nil }},
				DroppingNetwork{Network: AnsweringNetwork{}, Method: rpc.MethodUnlock, Around: func(func() ([]byte, error)) ([]byte, error) {
					sent.Add(1)
					time.Sleep(test.latency)
					return nil, transport.ErrInterrupted
				}}, nil)
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			c.Router(1).Answered("leader")
			for range unlocks {
				owner := c.NewTransaction()
				c.TrackLocks(owner, 1)
				c.ReleaseLocks(owner)
			}
			time.Sleep(2 * client.CleanupTimeout)
			if got := sent.Load(); got != test.want {
				t.Errorf("with a latency of %v, %d of %d unlocks were sent, want %d", test.latency, got, unlocks, test.want)
			}
		})
	}
}

// An attempt without a response may overtake later requests, even if the next attempt has succeeded.
func TestUnlockObjectsReportsAttemptInFlight(t *testing.T) {
	for first, want := range map[error]bool{nil: false, transport.ErrUnreachable: false, transport.ErrInterrupted: true} {
		synctest.Test(t, func(t *testing.T) {
			next := first
			c := Must(partitions.NewClient(client.Config{Incarnation: 1, Replicas: func(object.PartitionID) []object.NodeID { return []object.NodeID{"leader"} }},
				DroppingNetwork{Network: AnsweringNetwork{}, Method: rpc.MethodUnlock, Around: func(func() ([]byte, error)) ([]byte, error) {
					err := next
					next = nil
					return nil, err
				}}, nil))
			defer c.Close()
			if got := c.UnlockObjects(1, c.NewTransaction(), []object.ID{IDOf(1)}); got != want {
				t.Errorf("after a first attempt with the error %v, inFlight is %t, want %t", first, got, want)
			}
		})
	}
}

// A scan of many partitions closes more cursors at once than there are senders.
func TestBurstOfClosedCursors(t *testing.T) { bubble.Test(t, testBurstOfClosedCursors) }

func testBurstOfClosedCursors(t *testing.T) {
	n := NewClusterOf(t, service.New, 1, 1, func(c *service.Config) { c.CursorIdle = time.Hour })[0]
	Fill(t, n.Client, 1, 100)
	proceed := make(chan struct{})
	c := ClientThrough(t, n, rpc.MethodClose, func(deliver func() ([]byte, error)) ([]byte, error) {
		<-proceed
		return deliver()
	})
	for range 256 {
		chunk, err := c.Read(TestContext(t), 1, ScanRead())
		if err != nil || chunk.Cursor.IsZero() {
			t.Errorf("read returned %+v, %v; want a cursor", chunk, err)
			break
		}
		c.CloseCursor(1, chunk.Cursor)
	}
	close(proceed)
	poll.Until(t, "all cursors to be closed", func() bool { return n.Service.Status()[0].Cursors == 0 })
}
