package service

import (
	"context"
	"math"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/transport"
	"github.com/ssmr/ssmr/partitions/rpc"
	"github.com/ssmr/ssmr/partitions/state/reads"
)

const (
	// budgetPerPin is the part of the memory budget that allows a node one pinned state. A state takes about 650
	// bytes (TestManySnapshotsOfManyPartitions measures it) and is not charged to the budget, so that small statements
	// still run if the budget is exhausted.
	budgetPerPin = 4 << 10
	// pinClaimTimeout is how long a pinned state waits for the first request that names it. If the reply that
	// announced it is lost, the client does not know the pin's ID and cannot drop it.
	pinClaimTimeout = replication.MaxHoldDuration + 4*rpc.PinTimeout
)

// pinRegistry holds the partition states that this node has pinned for snapshots.
type pinRegistry struct {
	node      object.NodeID
	limit     int // per partition
	nodeLimit int // for all partitions together

	mu     sync.Mutex // guards the fields below
	open   map[uint64]*pinEntry
	counts map[object.PartitionID]int // number of entries in open
	last   uint64                     // most recently assigned ID
	closed bool
}

func newPinRegistry(node object.NodeID, cfg *Config) pinRegistry {
	nodeLimit := math.MaxInt
	if cfg.Memory != nil {
		nodeLimit = max(cfg.MaxPins, int(cfg.Memory.Bytes()/budgetPerPin))
	}
	return pinRegistry{node: node, limit: cfg.MaxPins, nodeLimit: nodeLimit, open: make(map[uint64]*pinEntry), counts: make(map[object.PartitionID]int)}
}

// pinEntry is the pinned state of one partition. It may start with a visibility hold, which keeps the Raft group's
// new writes invisible. The hold is released once, and the pinned state remains readable afterwards.
type pinEntry struct {
	partition object.PartitionID
	pinned    *reads.PinnedState
	used      time.Time                   // time of last use; guarded by pinRegistry.mu
	claimed   bool                        // the client has shown that it knows the ID; guarded by pinRegistry.mu
	hold      *replication.VisibilityHold // withholds the Raft group's new writes; may be nil; guarded by pinRegistry.mu
}

// add registers a pinned state and returns its ID. IDs are based on the clock, so they are not reused after a
// restart.
func (s *pinRegistry) add(p *pinEntry, now time.Time) (command.SnapshotPin, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return command.SnapshotPin{}, transport.ErrClosed
	}
	if s.counts[p.partition] >= s.limit || len(s.open) >= s.nodeLimit {
		return command.SnapshotPin{}, pgerror.New(pgerror.ConfigurationLimitExceeded, "too many snapshots are open on node %s", s.node).
			WithHint("A node can pin %d states of one partition, and %d in total. End some transactions or close some cursors.", s.limit, s.nodeLimit)
	}
	s.last = max(s.last+1, uint64(now.UnixNano()))
	p.used = now
	s.open[s.last] = p
	s.counts[p.partition]++
	return command.SnapshotPin{Node: s.node, ID: s.last}, nil
}

// get returns a pinned state. Its owner may close it concurrently, in which case its methods fail.
func (s *pinRegistry) get(id command.SnapshotPin, p object.PartitionID, now time.Time) (*pinEntry, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	found := s.open[id.ID]
	if found == nil || id.Node != s.node || found.partition != p {
		return nil, rpc.PinLostError()
	}
	found.used, found.claimed = now, true
	return found, nil
}

// end drops a pinned state.
func (s *pinRegistry) end(id command.SnapshotPin) {
	if id.Node == s.node {
		s.endWhere(func(have uint64, _ *pinEntry) bool { return have == id.ID }, id.ID)
	}
}

// expire drops the states that were last used before idle, and those that were pinned before unclaimed and that no
// request has named.
func (s *pinRegistry) expire(idle, unclaimed time.Time) {
	s.endWhere(func(_ uint64, p *pinEntry) bool { return p.used.Before(idle) || !p.claimed && p.used.Before(unclaimed) })
}

// endAll drops all pinned states and rejects new ones.
func (s *pinRegistry) endAll() {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.endWhere(func(uint64, *pinEntry) bool { return true })
}

// endWhere drops the pinned states for which the predicate returns true. If IDs are given, it considers only those.
func (s *pinRegistry) endWhere(which func(uint64, *pinEntry) bool, named ...uint64) {
	var ended []*pinEntry
	s.mu.Lock()
	for _, id := range named {
		if p := s.open[id]; p != nil && which(id, p) {
			delete(s.open, id)
			ended = append(ended, p)
		}
	}
	if len(named) == 0 {
		for id, p := range s.open {
			if which(id, p) {
				delete(s.open, id)
				ended = append(ended, p)
			}
		}
	}
	holds := make([]*replication.VisibilityHold, len(ended))
	for i, p := range ended {
		holds[i], p.hold = p.hold, nil
		s.counts[p.partition]--
	}
	s.mu.Unlock()
	over, cancel := context.WithCancel(context.Background())
	cancel()
	for i, p := range ended {
		if holds[i] != nil {
			holds[i].Release(over)
		}
		p.pinned.Close()
	}
}

func (s *pinRegistry) count() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.open)
}
