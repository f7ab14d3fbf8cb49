package metrics

import (
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/lib/sleeplock"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/server/placement/allocator"
)

// Sources holds the functions that read the metrics of a node's running components. The HTTP port is open before those
// components start and after they close, so a scrape must not reach them in any other way.
type Sources struct {
	// Process fills in the values that do not depend on a component.
	Process func(*Snapshot)

	mu   sleeplock.RWMutex // guards read; held while the functions run
	read []func(*Snapshot)
}

// Add makes each scrape call read. The returned function waits for running scrapes, and removes read and all functions
// that were added later.
func (m *Sources) Add(read func(*Snapshot)) (remove func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	before := len(m.read)
	m.read = append(m.read, read)
	return func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.read = slices.Delete(m.read, before, len(m.read))
	}
}

// Snapshot reads the metrics for one scrape.
func (m *Sources) Snapshot() *Snapshot {
	s := new(Snapshot)
	if m.Process(s); s.Process.DiskStalled {
		return s // the other sources may wait for the disk
	}
	m.mu.RLock()
	defer m.mu.RUnlock()
	for _, read := range m.read {
		read(s)
	}
	return s
}

// NewRaftGroup converts the status of the replica on node self. A follower is live if it has answered after
// liveSince.
func NewRaftGroup(s replication.Status, self object.NodeID, liveSince time.Time) RaftGroup {
	m := RaftGroup{
		ID: s.ID, HasLeader: s.Role.Leader != "", Leading: s.Role.Leading, Term: s.Role.Term,
		ApplyLag: s.CommitIndex - min(s.AppliedIndex, s.CommitIndex), LogBytes: s.LogBytes,
		FollowerLag: make(map[object.NodeID]uint64),
	}
	members := make(map[object.NodeID]replication.Replica)
	for _, r := range s.Replicas { // a replacement is listed after its predecessor, and overrides it
		members[r.Node] = r
	}
	m.Members = len(members)
	for node, r := range members {
		if r.Voter && (node == self || r.LastContact.After(liveSince)) {
			m.LiveVoters++
		}
		if node != self {
			m.FollowerLag[node] = s.LastIndex - min(r.Match, s.LastIndex)
		}
	}
	return m
}

// NewAllocator describes the steps of an allocator.
func NewAllocator(runner *allocator.Runner) *Allocator {
	m := &Allocator{Steps: map[string]int{allocator.Running: 0, allocator.Waiting: 0, allocator.Blocked: 0}, Started: runner.Started()}
	steps, _ := runner.Steps()
	for _, s := range steps {
		if m.Steps[s.State]++; s.State == allocator.Running {
			m.LongestRunning = max(m.LongestRunning, time.Since(s.Since))
		}
	}
	return m
}
