package partitions

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/cluster"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/partitions/locality"
)

// ErrLocksInUse is returned by SplitRaftGroup if undecided commits depend on row locks. Nothing was changed.
var ErrLocksInUse = errors.New("waiting for commits that depend on row locks")

// revokeInterval is how often SplitRaftGroup retries revoking the locks of undecided commits.
const revokeInterval = 10 * time.Millisecond

// SplitRaftGroup assigns partitions of a Raft group that this node leads to a new Raft group. Its errors are
// ErrLocksInUse and those of replication.RaftGroup.Split. Every node must then start its replica of the child, and call
// Open for the partitions.
//
// No row lock survives a split. The lock table belongs to the whole Raft group, and a lock stays in it when its row
// moves to another partition, so the table cannot be divided. Transactions get locality.LockDrainTimeout to finish.
// Those that take longer lose their locks, as they would in an election.
func (s *Service) SplitRaftGroup(ctx context.Context, g *replication.RaftGroup, child object.RaftGroupID, moving []object.PartitionID) error {
	role := g.Role()
	if !role.Leading {
		return &cluster.NotLeader{}
	}
	if g.HasSplit(child) {
		return nil
	}
	locks, admission := s.locksOf(g.ID()), s.admissionOf(g.ID())
	locks.Begin(role.Term, locks.preparedLocks)
	drained := locks.Drain()
	defer locks.Resume()
	if err := awaitDrain(ctx, drained, func() { locks.revokeAll(admission) }); err != nil {
		return err
	}
	split := replication.Split{Child: child}
	for _, p := range moving {
		split.Machines = append(split.Machines, p.Machine())
	}
	defer locks.revokeAll(admission) // a request that does not wait may have passed the drain as it began
	return g.Split(ctx, role.Term, split)
}

// awaitDrain waits until drained is closed. After locality.LockDrainTimeout it calls revoke repeatedly, and after twice
// that time it gives up.
func awaitDrain(ctx context.Context, drained <-chan struct{}, revoke func()) error {
	deadline := time.Now().Add(2 * locality.LockDrainTimeout)
	for pause := locality.LockDrainTimeout; ; pause = revokeInterval {
		select {
		case <-drained:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(pause):
		}
		if time.Now().After(deadline) && pause == revokeInterval {
			return ErrLocksInUse
		}
		revoke()
	}
}

// revokeAll releases the locks of all transactions, except for those that may still commit.
func (g *raftGroupLocks) revokeAll(admission *logAdmission) {
	for _, owner := range g.Holders() {
		g.abandon(owner, admission)
	}
}

// checkLocksUsable must be called after a transaction has taken row locks. If the partition is leaving its Raft group, the
// transaction would release them in the wrong lock table, so checkLocksUsable releases them now and fails.
func (r *replica) checkLocksUsable(owner object.TransactionID) error {
	err := r.group.CheckOwned()
	if err != nil {
		r.releaseOrphanedLocks(owner)
	}
	return err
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
