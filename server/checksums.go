package server

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
)

const (
	// backgroundFollowerWait is how long a background comparison waits for the followers' checksums after the leader
	// has computed its own.
	backgroundFollowerWait = time.Minute
	// comparePauseFactor makes the pause after a round of comparisons at least this many times as long as the round.
	// The node thus spends less than a tenth of its time comparing, however large the database is.
	comparePauseFactor = 10
)

// watchChecksums periodically compares the replicas of the state machines that this node leads, one state machine at
// a time. A checksum reads all data, so it also finds damaged blocks that no statement reads.
func (n *Node) watchChecksums(context.Context) error {
	n.runUntilClosed("replica comparison", func(ctx context.Context) {
		for pause := n.cfg.Storage.CompareInterval; ; {
			if !backoff.Sleep(ctx, pause) {
				return
			}
			if len(n.nodes()) == 1 {
				continue
			}
			started := time.Now()
			n.compareInBackground(ctx, object.OracleMachine)
			for _, p := range n.cache.Catalog().Partitions {
				n.compareInBackground(ctx, p.ID.Machine())
			}
			pause = max(n.cfg.Storage.CompareInterval, comparePauseFactor*time.Since(started))
		}
	})
	return nil
}

func (n *Node) compareInBackground(ctx context.Context, id object.StateMachineID) {
	if machine := n.host.Machine(id); machine != nil && machine.IsLeader() {
		if own, err := machine.TakeBackgroundChecksum(ctx); err == nil {
			n.compareChecksums(ctx, machine, id, own, backgroundFollowerWait)
		}
	}
}

// recordMismatches logs and remembers which replicas differ from the others. sums has one element for each replica.
func (n *Node) recordMismatches(group object.RaftGroupID, id object.StateMachineID, replicas []replication.Replica, sums []replicaChecksum) {
	for i, differs := range differingChecksums(sums) {
		var problem *replicaProblem
		if differs {
			problem = &replicaProblem{
				Node: sums[i].Node, Group: group, Machine: &id,
				Error: fmt.Sprintf("checksum mismatch: the data differs from that of other replicas at log index %d", sums[i].Applied),
			}
			n.log.Error("checksum mismatch: a replica's data differs from that of other replicas",
				"replica", sums[i].Node, "partition", uint32(id), "index", sums[i].Applied)
		}
		n.mismatches.set(mismatchKey{replicas[i].Member, id}, problem)
	}
}

// differingChecksums reports which replicas disagree with the majority of the known checksums. The result maps an
// index in sums to true if that checksum differs from the majority, or if there is no majority. Unknown checksums
// have no entry, and the map is empty if only one checksum is known.
func differingChecksums(sums []replicaChecksum) map[int]bool {
	known, counts := 0, make(map[uint64]int)
	for _, s := range sums {
		if s.Known {
			known++
			counts[s.Hash]++
		}
	}
	differs := make(map[int]bool)
	for i, s := range sums {
		if s.Known && known > 1 {
			differs[i] = counts[s.Hash] <= known/2
		}
	}
	return differs
}

// checksumMismatches holds the replicas that differed from the others when this node last compared them.
type checksumMismatches struct {
	mu    sync.Mutex // guards found
	found map[mismatchKey]replicaProblem
}

type mismatchKey struct {
	member  replication.MemberID
	machine object.StateMachineID
}

// set records a mismatch, or clears it if problem is nil.
func (m *checksumMismatches) set(key mismatchKey, problem *replicaProblem) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if problem == nil {
		delete(m.found, key)
		return
	}
	if m.found == nil {
		m.found = make(map[mismatchKey]replicaProblem)
	}
	m.found[key] = *problem
}

// of returns the mismatches of one member of a Raft group.
func (m *checksumMismatches) of(group object.RaftGroupID, member replication.MemberID) (out []replicaProblem) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for key, problem := range m.found {
		if key.member == member && problem.Group == group {
			out = append(out, problem)
		}
	}
	return out
}
