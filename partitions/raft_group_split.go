package partitions

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/cluster"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
)

// SplitRaftGroup assigns partitions of a Raft group that this node leads to a new Raft group. Its errors are those of
// replication.RaftGroup.Split. Every node must then start its replica of the child, and call Open for the partitions.
//
// The child gets a copy of the whole lock table if this node wins its first election. The table cannot be divided,
// because a lock does not follow its row from one partition to another.
func (s *Service) SplitRaftGroup(ctx context.Context, g *replication.RaftGroup, child object.RaftGroupID, moving []object.PartitionID) error {
	role := g.Role()
	if !role.Leading {
		return &cluster.NotLeader{}
	}
	if g.HasSplit(child) {
		return nil
	}
	locks := s.locksOf(g.ID())
	locks.begin(role.Term)
	defer s.PauseLocks(ctx, g.ID())()
	defer locks.BeginSplit()()
	s.locksOf(child).parent.Store(&parentLocks{&locks.Table, role.Term})
	split := replication.Split{Child: child}
	for _, p := range moving {
		split.Machines = append(split.Machines, p.Machine())
	}
	return g.Split(ctx, role.Term, split)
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
