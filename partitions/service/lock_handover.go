package service

import (
	"context"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/coordination/rowlocks"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/partitions/locality"
)

const (
	// handoverTimeout is how long a new leader waits for the locks of its predecessor, and the reverse.
	handoverTimeout      = 2 * time.Second
	handoverPollInterval = 2 * time.Millisecond
)

// parentLocks is the lock table of the Raft group that this node has split, and the term of the split.
type parentLocks struct {
	table *rowlocks.Table
	term  uint64
}

// begin prepares the table for a term in which this node leads. It must be called before each use of the table.
func (g *raftGroupLocks) begin(term uint64) {
	if g.Term() >= term {
		return
	}
	g.beginning.Lock()
	defer g.beginning.Unlock()
	if g.Term() < term {
		// Requests wait on the mutex until the old locks are in the table. A request that was served earlier could get a
		// lock that a transaction still holds.
		carried := g.predecessorLocks(term)
		g.Begin(term, func() []*rowlocks.Request { return append(carried, g.collect((*replica).loggedLocks)...) })
	}
}

// predecessorLocks returns the locks of the leader before the given term. If that leader cannot hand them over, the
// transactions reclaim them.
func (g *raftGroupLocks) predecessorLocks(term uint64) []*rowlocks.Request {
	if parent := g.parent.Swap(nil); parent != nil && parent.term+1 == term {
		// The transactions that took their first lock after the split have none on the child's rows.
		return slices.DeleteFunc(parent.table.Export(parent.term), func(q *rowlocks.Request) bool { return !rowlocks.IsCopied(q.Grant) })
	}
	group := g.group.Load()
	if group == nil {
		return nil
	}
	checkpoint, _ := group.LeaderNote() // an error of the store stops the node
	g.inheritedCheckpoint.Store(len(checkpoint) > 0)
	from := group.TransferredBy(term)
	if from == "" {
		return g.reclaimLocks(checkpoint, term)
	}
	ctx, cancel := context.WithTimeout(context.Background(), handoverTimeout+2*g.service.roundTrip())
	defer cancel()
	list, err := g.service.peer(from).HandOverLocks(ctx, group.ID(), term-1)
	if err != nil {
		g.service.cfg.Logger.Warn("could not get the row locks of the previous leader", "group", group.ID(), "peer", from, "error", err)
		return g.reclaimLocks(checkpoint, term)
	}
	return list
}

// followLeadership begins each term at once, because the predecessor may be about to stop.
func (g *raftGroupLocks) followLeadership(group *replication.RaftGroup) {
	roles, stop := group.Roles()
	defer stop()
	for {
		select {
		case role := <-roles:
			if !role.Leading {
				continue
			}
			g.begin(role.Term)
			if len(g.Holders()) > 0 { // their new grants must survive the next failure too
				_ = g.awaitCheckpoint(g.service.closing) // the next request tries again
			}
		case <-group.Done():
			return
		case <-g.service.closing.Done():
			return
		}
	}
}

// HandOverLocks implements rpc.Service.
func (s *Service) HandOverLocks(ctx context.Context, group object.RaftGroupID, term uint64) ([]*rowlocks.Request, error) {
	s.mu.RLock()
	locks := s.rowLocks[group]
	s.mu.RUnlock()
	if locks == nil {
		return nil, nil
	}
	// An export during the term would miss the locks that are granted afterwards.
	for locks.leads(term) { // this node has yet to notice its successor
		if !backoff.Sleep(ctx, handoverPollInterval) {
			return nil, ctx.Err()
		}
	}
	locks.beginning.Lock() // this node may still be collecting the locks of its own predecessor
	defer locks.beginning.Unlock()
	answer := locks.Export(term)
	locks.handedOver.Store(term)
	return answer, nil
}

// leads reports whether this node leads the Raft group in the given term.
func (g *raftGroupLocks) leads(term uint64) bool {
	group := g.group.Load()
	if group == nil {
		return false
	}
	role := group.Role()
	return role.Leading && role.Term == term
}

// checkLocksUsable must be called after q was granted. It fails if a successor may have copied the lock table before.
func (r *replica) checkLocksUsable(ctx context.Context, q *rowlocks.Request) error {
	if err := r.locks.awaitCheckpoint(ctx); err != nil {
		return err
	}
	// The role alone is not enough. After a step-down, Raft fails the entries in flight before the role changes. That releases
	// their locks, although the next leader may apply them.
	if !r.group.IsLeader() || !r.locks.leads(q.Term()) {
		return r.notLeader()
	}
	return r.group.CheckOwned()
}

// withCurrentGrant returns a copy of a Prepare whose lock grant names the term in which this leader has verified it, as
// the state machine requires. It returns nil unless the grant is from a predecessor.
func withCurrentGrant(body command.Body, pass *rowlocks.Request) command.Body {
	b, ok := body.(*command.Prepare)
	if !ok || b.Grant == (command.LockGrant{}) || pass.Grant == (command.LockGrant{}) || b.Grant.Term == pass.CommitTerm() {
		return nil
	}
	with := *b
	with.Grant.Term = pass.CommitTerm()
	return &with
}

// PauseLocks prepares a leadership transfer or a split. It lets the transactions that hold row locks in a Raft group
// finish, for at most locality.LockDrainTimeout, so that few locks are left to copy. Transactions that hold no row locks
// are not granted any until resume is called.
func (s *Service) PauseLocks(ctx context.Context, g object.RaftGroupID) (resume func()) {
	ctx, cancel := context.WithTimeout(ctx, locality.LockDrainTimeout)
	defer cancel()
	locks := s.locksOf(g)
	select {
	case <-locks.Drain():
	case <-ctx.Done():
	}
	return locks.Resume
}

// DrainLocks is like PauseLocks, for all Raft groups that this node leads and without an end. Call it before the node
// gives up its leadership to shut down. Then call awaitHandover, which waits briefly for the new leaders to copy the
// remaining locks.
func (s *Service) DrainLocks(ctx context.Context) (awaitHandover func(context.Context)) {
	led := make(map[*raftGroupLocks]uint64)
	s.mu.RLock()
	for _, r := range s.replicas {
		if role := r.group.Role(); role.Leading {
			led[r.locks] = role.Term
		}
	}
	s.mu.RUnlock()
	ctx, cancel := context.WithTimeout(ctx, locality.LockDrainTimeout)
	defer cancel()
	for locks := range led {
		select {
		case <-locks.Drain():
		case <-ctx.Done():
		}
	}
	return func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, handoverTimeout+4*s.roundTrip())
		defer cancel()
		for locks, term := range led {
			for !locks.group.Load().IsLeader() && locks.handedOver.Load() < term && len(locks.Holders()) > 0 && backoff.Sleep(ctx, handoverPollInterval) {
			}
		}
	}
}
