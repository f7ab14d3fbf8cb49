package replication

import (
	"context"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
)

func TestTransfersToDeadNodeDoNotStopWrites(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newStableLeaderCluster(t, nil)
		leader, dead := c.leader(), c.follower()
		c.add("x 1")
		c.stop(dead.id)
		c.add("x 1")
		time.Sleep(time.Second)
		for i := range 3 {
			ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond) // the caller does not wait for the outcome
			if err := leader.group.TransferLeadership(ctx, dead.id); err == nil {
				t.Fatal("a dead node has taken over")
			}
			cancel()
			time.Sleep(5 * time.Second)
			if _, err := leader.group.Propose(t.Context(), []byte("x 1")); err != nil {
				t.Fatalf("a write after transfer %d returned %v", i+1, err)
			}
		}
		revived := c.start(dead.id)
		poll.Until(t, "a transfer to the restarted node", func() bool { return leader.group.TransferLeadership(t.Context(), dead.id) == nil })
		poll.Until(t, "the new leader", revived.group.IsLeader)
	})
}
