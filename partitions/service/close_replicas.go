package service

import (
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/transport"
)

// CloseRaftGroup stops serving the partitions of a Raft group, so that the caller can delete the node's replica of it.
// Later requests get *transport.NotLeader, and commands that are waiting get transport.ErrInterrupted. Cursors and pinned
// states stay readable, because they have their own snapshots. Open may then serve a new replica of the Raft group.
func (s *Service) CloseRaftGroup(g object.RaftGroupID) {
	var closed []*replica
	s.mu.Lock()
	for _, r := range s.replicas {
		if r.group.ID() == g {
			closed = append(closed, r)
			delete(s.replicas, r.id)
		}
	}
	delete(s.admissions, g)
	delete(s.rowLocks, g)
	s.mu.Unlock()
	s.balancer.Remove(g)
	for _, r := range closed {
		r.close()
	}
}

// checkOpen must be called after a read that has no snapshot. It fails if the replica has been closed or the
// partition has left its Raft group, because the read may then have missed rows that were being erased.
func (r *replica) checkOpen() error {
	if r.closed.Load() {
		return &transport.NotLeader{}
	}
	return r.group.CheckOwned()
}
