package service

import (
	"context"
	"errors"
	"slices"

	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/transport"
	"github.com/ssmr/ssmr/partitions/locality"
)

// SplitRaftGroup assigns partitions of a Raft group that this node leads to a new Raft group. Call it again after an
// error, but not concurrently. Every node must then start its replica of the child, and call Open for the partitions.
//
// The child gets a copy of the whole lock table if this node wins its first election. The table cannot be divided,
// because a lock does not follow its row from one partition to another.
func (s *Service) SplitRaftGroup(ctx context.Context, g *replication.RaftGroup, child object.RaftGroupID, moving []object.PartitionID) error {
	// The preparations below exist only in the memory of this term's leader. The split entry therefore names the term, and a new
	// leader starts again from here.
	role := g.Role()
	if !role.Leading {
		return &transport.NotLeader{}
	}
	if g.HasSplit(child) {
		return nil
	}
	locks := s.locksOf(g.ID())
	// The table must have the locks of the previous leader before it is drained and copied.
	locks.begin(role.Term)
	defer s.PauseLocks(ctx, g.ID())()
	// From here on, a commit verifies its locks on both sides of the split. The commits that began earlier do not, so
	// they must be decided before the split is logged.
	committing, end := locks.BeginSplit(locks.sidesOfSplit(moving))
	defer end()
	if !locks.awaitEarlierCommands(ctx, s.admissionOf(g.ID()), committing) {
		return errSplitPostponed
	}
	if err := locks.awaitCheckpoint(ctx); err != nil { // copied locks must not be reclaimed
		return err
	}
	// The child may start as soon as the entry is applied, so it needs the table first. If this node crashes or loses
	// the child's first election, the child has no copy, and the holders fail at commit.
	s.locksOf(child).parent.Store(&parentLocks{&locks.Table, role.Term})
	split := replication.Split{Child: child}
	for _, p := range moving {
		split.Machines = append(split.Machines, p.Machine())
	}
	return g.Split(ctx, role.Term, split)
}

var errSplitPostponed = errors.New("waiting for commits and moves in the Raft group")

// sidesOfSplit returns one of the moving partitions, and one that stays unless all of them move.
func (g *raftGroupLocks) sidesOfSplit(moving []object.PartitionID) []object.PartitionID {
	sides := slices.Clone(moving[:min(1, len(moving))])
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, r := range g.replicas {
		if !slices.Contains(moving, r.id) && r.group.CheckOwned() == nil {
			return append(sides, r.id)
		}
	}
	return sides
}

// awaitEarlierCommands waits for the commits and moves that may assume that the Raft group has one lock table. It returns
// false after a short timeout, because the wait blocks new transactions.
func (g *raftGroupLocks) awaitEarlierCommands(ctx context.Context, admission *logAdmission, committing []object.TransactionID) bool {
	ctx, cancel := context.WithTimeout(ctx, locality.LockDrainTimeout)
	defer cancel()
	for {
		committing = slices.DeleteFunc(committing, func(owner object.TransactionID) bool {
			return !g.IsCommitting(owner, func() bool { return g.isUndecided(admission, owner) })
		})
		if g.localMoves.Load() == 0 && len(committing) == 0 {
			return true
		}
		if !backoff.Sleep(ctx, handoverPollInterval) {
			return false
		}
	}
}

// checkOwned fails if any of the partitions is leaving its Raft group. See replication.Machine.CheckOwned.
func checkOwned(replicas []*replica) error {
	if slices.ContainsFunc(replicas, func(r *replica) bool { return r.group.CheckOwned() != nil }) {
		return replication.ErrMoved
	}
	return nil
}

// ClosePartition stops serving a partition that a split has taken from its Raft group. It does nothing if the partition
// is not open. See CloseRaftGroup for the effect on requests.
func (s *Service) ClosePartition(p object.PartitionID) {
	s.mu.Lock()
	r := s.replicas[p]
	delete(s.replicas, p)
	s.mu.Unlock()
	// The replica is unlisted before it is closed, so a request that is woken and retries cannot find it again.
	if r != nil {
		r.close()
	}
}

// close ends the requests that are waiting in a replica that is no longer served.
func (r *replica) close() {
	r.closed.Store(true)
	r.locks.remove(r)
	r.machine.Close()
	r.arrived.Wake()
}
