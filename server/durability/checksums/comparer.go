// Package checksums compares the replicas of the state machines that a node leads, on request and periodically. It
// remembers the replicas that differ.
package checksums

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/transport"
	"github.com/ssmr/ssmr/server/node/rpc"
)

const (
	// leaderTimeout limits how long a leader may take to hash its own data.
	leaderTimeout = 15 * time.Second
	// followerWait limits how much longer than the leader a follower may take.
	followerWait = 2 * time.Second
	// RequestTimeout is how long a call of rpc.MethodChecksums may take.
	RequestTimeout = leaderTimeout + followerWait

	// backgroundFollowerWait is how long a background comparison waits for the followers' checksums after the leader
	// has computed its own.
	backgroundFollowerWait = time.Minute
	// comparePauseFactor makes the pause after a round of comparisons at least this many times as long as the round.
	// The node thus spends less than a tenth of its time comparing, however large the database is.
	comparePauseFactor = 10
)

// Catalog is the node's view of the oracle. See oracle.Cache.
type Catalog interface {
	Catalog() *catalog.Snapshot
}

// Comparer compares replicas. It is safe for concurrent use.
type Comparer struct {
	self       object.NodeID
	peers      *rpc.Peers
	host       *replication.Host
	log        *slog.Logger
	mismatches checksumMismatches
}

// New returns the Comparer of a node.
func New(peers *rpc.Peers, host *replication.Host, log *slog.Logger) *Comparer {
	return &Comparer{self: peers.Self(), peers: peers, host: host, log: log}
}

// Serve starts answering rpc.MethodChecksums and rpc.MethodProblems.
func (c *Comparer) Serve() {
	c.peers.Transport.Handle(rpc.MethodChecksums, c.handleChecksums)
	rpc.Provide(c.peers, rpc.MethodProblems, c.Problems)
}

// Run compares the replicas of one state machine after the other, with a pause of at least interval between two rounds,
// until ctx ends. A checksum reads all data, so it also finds damaged blocks that no statement reads.
func (c *Comparer) Run(ctx context.Context, interval time.Duration, cache Catalog) {
	for pause := interval; backoff.Sleep(ctx, pause); {
		if len(c.peers.Members.Names()) == 1 {
			continue
		}
		started := time.Now()
		c.compareInBackground(ctx, object.OracleMachine)
		for _, p := range cache.Catalog().Partitions {
			c.compareInBackground(ctx, p.ID.Machine())
		}
		pause = max(interval, comparePauseFactor*time.Since(started))
	}
}

func (c *Comparer) compareInBackground(ctx context.Context, id object.StateMachineID) {
	if machine := c.host.Machine(id); machine != nil && machine.IsLeader() {
		if own, err := machine.TakeBackgroundChecksum(ctx); err == nil {
			c.compareChecksums(ctx, machine, id, own, backgroundFollowerWait)
		}
	}
}

// Replica describes one replica in the response to rpc.MethodChecksums.
type Replica struct {
	Node     object.NodeID `json:"node"`
	IsLeader bool          `json:"leads"`
	NonVoter bool          `json:"learns"` // the replica is still catching up
	Known    bool          `json:"known"`  // the replica returned its checksum in time
	Applied  uint64        `json:"applied"`
	Hash     uint64        `json:"hash"`
	Bytes    uint64        `json:"bytes,omitempty"`
}

// handleChecksums computes and compares the checksums of all replicas of a state machine that this node leads.
func (c *Comparer) handleChecksums(ctx context.Context, _ object.NodeID, req []byte) ([]byte, error) {
	if len(req) != 4 {
		return nil, fmt.Errorf("checksum request has invalid length %d", len(req))
	}
	id := object.StateMachineID(binary.BigEndian.Uint32(req))
	machine := c.host.Machine(id)
	if machine == nil {
		return nil, &transport.NotLeader{}
	}
	if !machine.IsLeader() {
		return nil, &transport.NotLeader{Leader: machine.Leader()}
	}
	ctx, cancel := context.WithTimeout(ctx, leaderTimeout)
	defer cancel()
	own, err := machine.TakeChecksum(ctx)
	if err != nil {
		return nil, err
	}
	return json.Marshal(c.compareChecksums(ctx, machine, id, own, followerWait))
}

// compareChecksums collects each follower's checksum of a state machine, computed at the same log index as the
// leader's checksum, and records any mismatches. It waits for the followers for at most the given duration.
func (c *Comparer) compareChecksums(ctx context.Context, machine *replication.Machine, id object.StateMachineID, own replication.Checksum, wait time.Duration) []Replica {
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	replicas := machine.Status().Replicas
	out := make([]Replica, len(replicas))
	var calls sync.WaitGroup
	for i, r := range replicas {
		out[i] = Replica{Node: r.Node, NonVoter: !r.Voter}
		if r.Node == c.self {
			out[i] = Replica{Node: r.Node, IsLeader: true, Known: true, Applied: own.Index, Hash: own.Hash, Bytes: own.Bytes}
			continue
		}
		calls.Go(func() {
			if sum, err := machine.Checksum(ctx, r.Node, own.Index); err == nil {
				out[i].Known, out[i].Applied, out[i].Hash, out[i].Bytes = true, sum.Index, sum.Hash, sum.Bytes
			}
		})
	}
	calls.Wait()
	c.recordMismatches(machine.RaftGroup.ID(), id, replicas, out)
	return out
}

// Problem is an element of the answer to rpc.MethodProblems.
type Problem struct {
	Node    object.NodeID          `json:"node"` // the replica's node
	Group   object.RaftGroupID     `json:"group"`
	Machine *object.StateMachineID `json:"machine,omitempty"` // nil if all state machines of the Raft group are affected
	Error   string                 `json:"error"`
}

// Problems lists the problems that this node knows of: its own replicas that have stopped and, in the Raft
// groups that it leads, replicas on any node whose data differs from the others.
func (c *Comparer) Problems() []Problem {
	var out []Problem
	for _, g := range c.host.RaftGroups() {
		if err := g.Err(); err != nil {
			line, _, _ := strings.Cut(err.Error(), "\n")
			out = append(out, Problem{Node: c.self, Group: g.ID(), Error: line})
		}
		for _, r := range g.Members() {
			if g.IsLeader() { // a former leader's results are never refreshed
				out = append(out, c.mismatches.of(g.ID(), r.Member)...)
			}
			if r.Conflict != nil {
				out = append(out, Problem{Node: r.Node, Group: g.ID(), Error: r.Conflict.Error()})
			}
		}
	}
	return out
}

// recordMismatches logs and remembers which replicas differ from the others. sums has one element for each replica.
func (c *Comparer) recordMismatches(group object.RaftGroupID, id object.StateMachineID, replicas []replication.Replica, sums []Replica) {
	for i, differs := range differingChecksums(sums) {
		var problem *Problem
		if differs {
			problem = &Problem{
				Node: sums[i].Node, Group: group, Machine: &id,
				Error: fmt.Sprintf("checksum mismatch: the data differs from that of other replicas at log index %d", sums[i].Applied),
			}
			c.log.Error("checksum mismatch: a replica's data differs from that of other replicas",
				"replica", sums[i].Node, "partition", uint32(id), "index", sums[i].Applied)
		}
		c.mismatches.set(mismatchKey{replicas[i].Member, id}, problem)
	}
}

// differingChecksums reports which replicas disagree with the majority of the known checksums. The result maps an
// index in sums to true if that checksum differs from the majority, or if there is no majority. Unknown checksums
// have no entry, and the map is empty if only one checksum is known.
func differingChecksums(sums []Replica) map[int]bool {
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
	found map[mismatchKey]Problem
}

type mismatchKey struct {
	member  replication.MemberID
	machine object.StateMachineID
}

// set records a mismatch, or clears it if problem is nil.
func (m *checksumMismatches) set(key mismatchKey, problem *Problem) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if problem == nil {
		delete(m.found, key)
		return
	}
	if m.found == nil {
		m.found = make(map[mismatchKey]Problem)
	}
	m.found[key] = *problem
}

// of returns the mismatches of one member of a Raft group.
func (m *checksumMismatches) of(group object.RaftGroupID, member replication.MemberID) (out []Problem) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for key, problem := range m.found {
		if key.member == member && problem.Group == group {
			out = append(out, problem)
		}
	}
	return out
}
