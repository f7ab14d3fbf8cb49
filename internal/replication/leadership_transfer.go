package replication

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/planted"
)

// leadershipTransfers keeps a leader from repeating a transfer to a follower that accepts no entries.
//
// A failed transfer leaves a request in a channel of Raft that has one slot, until replication to the follower resumes. The next
// transfer would block on that channel without a timeout, and Raft rejects all proposals during a transfer.
type leadershipTransfers struct {
	mu      sync.Mutex // guards the fields below
	running bool
	failed  map[MemberID]entryID // the leader's term and last index after the last failure
}

// TransferLeadership transfers leadership to the given node, or to the most up-to-date voter if to is empty. It
// does nothing if this replica is not the leader. The leader lease stays valid until the target has all entries and
// TimeoutNow is sent.
func (g *RaftGroup) TransferLeadership(ctx context.Context, to object.NodeID) error {
	if g.raft.State() != raft.Leader {
		return nil
	}
	term := g.raft.CurrentTerm()
	target, err := g.beginLeadershipTransfer(term, to)
	if err != nil {
		return err
	}
	done := make(chan error, 1)
	go func() { // outlives ctx, because the outcome must be recorded
		server := voter(target)
		err := g.awaitFuture(context.WithoutCancel(ctx), g.raft.LeadershipTransferToServer(server.ID, server.Address))
		g.transfers.end(target, entryID{index: g.raft.LastIndex(), term: term}, err)
		done <- err
	}()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// beginLeadershipTransfer chooses the target. Unless it fails, the caller must call leadershipTransfers.end.
func (g *RaftGroup) beginLeadershipTransfer(term uint64, to object.NodeID) (MemberID, error) {
	targets := slices.DeleteFunc(g.voters(), func(m MemberID) bool { return m == g.member || to != "" && m.Node() != to })
	if len(targets) == 0 {
		return "", fmt.Errorf("no other voting replica of Raft group %d is on %s", g.id, cmp.Or(to, "any node"))
	}
	t := &g.transfers
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.running {
		return "", raft.ErrLeadershipTransferInProgress
	}
	if planted.Is(planted.RepeatedTransfer) {
		t.failed = nil
	}
	targets = slices.DeleteFunc(targets, func(m MemberID) bool { return t.failed[m].term == term && g.lease.lastAck(m).match < t.failed[m].index })
	if len(targets) == 0 {
		return "", errors.New("the target has not caught up since the last leadership transfer failed")
	}
	t.running = true
	return slices.MaxFunc(targets, func(a, b MemberID) int {
		x, y := g.lease.lastAck(a), g.lease.lastAck(b)
		return cmp.Or(cmp.Compare(x.match, y.match), x.sent.Compare(y.sent))
	}), nil
}

func (t *leadershipTransfers) end(target MemberID, last entryID, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.running = false
	if err == nil {
		t.failed = nil
		return
	}
	if t.failed == nil {
		t.failed = make(map[MemberID]entryID)
	}
	t.failed[target] = last
}

// TransferredBy returns the leader of the term before the given one, if it has asked this replica to take over.
// Otherwise it returns "".
func (g *RaftGroup) TransferredBy(term uint64) object.NodeID {
	if last := g.transport.lastTransfer.Load(); last != nil && last.Term+1 == term {
		return last.Leader
	}
	return ""
}

// drain transfers leadership to another voter, and retries until ctx ends.
func (g *RaftGroup) drain(ctx context.Context) error {
	for g.raft.State() == raft.Leader && len(g.voters()) > 1 {
		err := g.TransferLeadership(ctx, "")
		if err == nil {
			continue
		}
		if ctx.Err() != nil || errors.Is(err, ErrStopped) {
			return err
		}
		if !backoff.Sleep(ctx, 50*time.Millisecond) {
			return ctx.Err()
		}
	}
	return nil
}
