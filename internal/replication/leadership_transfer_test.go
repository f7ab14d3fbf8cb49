package replication

import (
	"context"
	"testing"
	"time"

	"github.com/hashicorp/raft"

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

// The target of a transfer loses the election, and hears once from the winner, which then dies.
func TestLoserOfATransferVotesAgain(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		l := newScriptedLeader(t)
		elect(t, l.to)
		l.term++
		poll.Until(t, "the election", func() bool { return l.to.raft.CurrentTerm() == l.term })
		if _, err := l.to.transport.handle(t.Context(), &raft.AppendEntriesRequest{RPCHeader: rpcHeader(l.from), Term: l.term}, nil); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * testHeartbeat)
		_, request, _ := groupOf(encodeVote(l.to.id, l.term+1, 101, l.term, false))
		answer, err := l.to.transport.handlePreVote(t.Context(), "b", request)
		if _, granted, _ := decodeVoteAnswer(answer); !granted {
			t.Errorf("the pre-vote of a node with a newer log was rejected (%v)", err)
		}
	})
}
