package partitions

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/transport"
)

// answeringNetwork answers every call with an empty reply.
type answeringNetwork struct{ Network }

func (answeringNetwork) Call(context.Context, object.NodeID, uint16, []byte) ([]byte, error) {
	return nil, nil
}

// An unlock whose owner may lock again waits for a free sender, but is neither retried nor sent late.
func TestUnlockIsSentAtMostOnce(t *testing.T) {
	const unlocks = 3 * maxCleanupSenders
	for _, test := range []struct {
		latency time.Duration
		want    int64
	}{{time.Millisecond, unlocks}, {closeTimeout, maxCleanupSenders}} {
		synctest.Test(t, func(t *testing.T) {
			var sent atomic.Int64
			c, err := NewClient(ClientConfig{Incarnation: 1, Replicas: func(object.PartitionID) []object.NodeID { return nil }},
				droppingNetwork{answeringNetwork{}, methodUnlock, func(func() ([]byte, error)) ([]byte, error) {
					sent.Add(1)
					time.Sleep(test.latency)
					return nil, transport.ErrInterrupted
				}}, nil)
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			c.session(1).setLeader("leader")
			for range unlocks {
				c.unlock(c.nextTransaction(), map[object.PartitionID]struct{}{1: {}})
			}
			time.Sleep(2 * cleanupTimeout)
			if got := sent.Load(); got != test.want {
				t.Errorf("with a latency of %v, %d of %d unlocks were sent, want %d", test.latency, got, unlocks, test.want)
			}
		})
	}
}
