package server

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/backoff"
	"github.com/ssmr/ssmr/internal/cluster"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/planner/status"
	"github.com/ssmr/ssmr/server/membership"
)

// methodChecksums asks the leader of a state machine to compare its replicas. methodProblems requests the replica
// problems that a node knows of. Method numbers are part of the wire format, so never change them.
const (
	methodChecksums uint16 = 0x0302
	methodProblems  uint16 = 0x0306
)

const (
	// leaderChecksumTimeout limits how long a leader may take to hash its own data.
	leaderChecksumTimeout = 15 * time.Second
	// followerChecksumWait limits how much longer than the leader a follower may take.
	followerChecksumWait = 2 * time.Second
	// electionRetryTimeout limits how long requests are retried while waiting for a leader to be elected.
	electionRetryTimeout  = 3 * time.Second
	electionRetryInterval = 100 * time.Millisecond
)

// replicaChecksum describes one replica in the response to methodChecksums.
type replicaChecksum struct {
	Node     object.NodeID `json:"node"`
	IsLeader bool          `json:"leads"`
	NonVoter bool          `json:"learns"` // the replica is still catching up
	Known    bool          `json:"known"`  // the replica returned its checksum in time
	Applied  uint64        `json:"applied"`
	Hash     uint64        `json:"hash"`
	Bytes    uint64        `json:"bytes,omitempty"`
}

// handleChecksums computes and compares the checksums of all replicas of a state machine that this node leads.
func (n *Node) handleChecksums(ctx context.Context, _ object.NodeID, req []byte) ([]byte, error) {
	if len(req) != 4 {
		return nil, fmt.Errorf("checksum request has invalid length %d", len(req))
	}
	id := object.StateMachineID(binary.BigEndian.Uint32(req))
	machine := n.host.Machine(id)
	if machine == nil {
		return nil, &cluster.NotLeader{}
	}
	if !machine.IsLeader() {
		return nil, &cluster.NotLeader{Leader: machine.Leader()}
	}
	ctx, cancel := context.WithTimeout(ctx, leaderChecksumTimeout)
	defer cancel()
	own, err := machine.TakeChecksum(ctx)
	if err != nil {
		return nil, err
	}
	return json.Marshal(n.compareChecksums(ctx, machine, id, own, followerChecksumWait))
}

// compareChecksums collects each follower's checksum of a state machine, computed at the same log index as the
// leader's checksum, and records any mismatches. It waits for the followers for at most the given duration.
func (n *Node) compareChecksums(ctx context.Context, machine *replication.Machine, id object.StateMachineID, own replication.Checksum, wait time.Duration) []replicaChecksum {
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	replicas := machine.Status().Replicas
	out := make([]replicaChecksum, len(replicas))
	var callCtx sync.WaitGroup
	for i, r := range replicas {
		out[i] = replicaChecksum{Node: r.Node, NonVoter: !r.Voter}
		if r.Node == n.cfg.Node {
			out[i] = replicaChecksum{Node: r.Node, IsLeader: true, Known: true, Applied: own.Index, Hash: own.Hash, Bytes: own.Bytes}
			continue
		}
		callCtx.Go(func() {
			if sum, err := machine.Checksum(ctx, r.Node, own.Index); err == nil {
				out[i].Known, out[i].Applied, out[i].Hash, out[i].Bytes = true, sum.Index, sum.Hash, sum.Bytes
			}
		})
	}
	callCtx.Wait()
	n.recordMismatches(machine.RaftGroup.ID(), id, replicas, out)
	return out
}

// Replicas returns the checksum and status of every replica of the oracle and of each partition. All replicas of
// one state machine are hashed at the same log index.
func (m *clusterMonitor) Replicas(ctx context.Context) ([]status.Replica, error) {
	snap := m.node.cache.Catalog()
	all := snap.Partitions
	machines := make([][]status.Replica, len(all)+1)
	var callCtx sync.WaitGroup
	callCtx.Go(func() { machines[0] = m.replicasOf(ctx, 0, snap.Cluster.RaftGroup(object.OracleRaftGroup).Nodes()) })
	for i, p := range all {
		callCtx.Go(func() { machines[i+1] = m.replicasOf(ctx, p.ID, p.Replicas) })
	}
	callCtx.Wait()
	// Gather the problems after comparing the checksums, so that they include any mismatches that the comparison
	// found.
	problems, _ := gatherFromNodes(ctx, m, methodProblems, m.node.replicaProblems, func(*replicaProblem, object.NodeID) {})
	out := slices.Concat(machines...)
	for i := range out {
		group := object.OracleRaftGroup
		if out[i].Partition != 0 {
			group, _ = m.node.raftGroupOf(out[i].Partition)
		}
		for _, p := range problems {
			if p.Node == out[i].Node && p.Group == group && (p.Machine == nil || *p.Machine == out[i].Partition.Machine()) {
				out[i].Error = p.Error
			}
		}
	}
	return out, ctx.Err()
}

// replicaProblem is an element of the answer to methodProblems.
type replicaProblem struct {
	Node    object.NodeID          `json:"node"` // the replica's node
	Group   object.RaftGroupID     `json:"group"`
	Machine *object.StateMachineID `json:"machine,omitempty"` // nil if all state machines of the Raft group are affected
	Error   string                 `json:"error"`
}

// replicaProblems lists the problems that this node knows of: its own replicas that have stopped and, in the Raft
// groups that it leads, replicas on any node whose data differs from the others.
func (n *Node) replicaProblems() []replicaProblem {
	var out []replicaProblem
	for _, g := range n.host.RaftGroups() {
		if err := g.Err(); err != nil {
			line, _, _ := strings.Cut(err.Error(), "\n")
			out = append(out, replicaProblem{Node: n.cfg.Node, Group: g.ID(), Error: line})
		}
		for _, r := range g.Members() {
			if g.IsLeader() { // a former leader's results are never refreshed
				out = append(out, n.mismatches.of(g.ID(), r.Member)...)
			}
			if r.Conflict != nil {
				out = append(out, replicaProblem{Node: r.Node, Group: g.ID(), Error: r.Conflict.Error()})
			}
		}
	}
	return out
}

func (n *Node) handleProblems(context.Context, object.NodeID, []byte) ([]byte, error) {
	return json.Marshal(n.replicaProblems())
}

// replicasOf compares the replicas of a partition, or of the oracle if p is 0. nodes lists the replicas according
// to the catalog. Each gets a row even if no leader responds.
func (m *clusterMonitor) replicasOf(ctx context.Context, p object.PartitionID, nodes []object.NodeID) []status.Replica {
	known := make(map[object.NodeID]replicaChecksum)
	for _, r := range m.requestChecksums(ctx, p.Machine(), nodes) {
		known[r.Node] = r
	}
	out := make([]status.Replica, len(nodes))
	for i, node := range nodes {
		r := known[node]
		out[i] = status.Replica{
			Partition: p, Node: node, Leads: r.IsLeader, Known: r.Known, Applied: r.Applied, Checksum: r.Hash, Bytes: int64(r.Bytes),
		}
		if membership.IsLost(m.node.members.Record(), node) {
			out[i].Error = fmt.Sprintf("left behind by a recovery; start the node with an empty data directory and run \"ssmr-server replace %s\"", node)
		} else if r.NonVoter {
			out[i].Error = "copying data from the leader; does not vote yet"
		}
	}
	slices.SortFunc(out, func(a, b status.Replica) int { return cmp.Compare(a.Node, b.Node) })
	return out
}

// requestChecksums sends methodChecksums to all nodes concurrently, and returns the leader's response. It returns
// nil if no leader responds.
func (m *clusterMonitor) requestChecksums(ctx context.Context, id object.StateMachineID, nodes []object.NodeID) []replicaChecksum {
	ctx, cancel := context.WithTimeout(ctx, leaderChecksumTimeout+followerChecksumWait)
	defer cancel()
	answers := make(chan []replicaChecksum, len(nodes))
	for _, node := range nodes {
		m.running.Go(func() { answers <- m.requestChecksumsFrom(ctx, id, node) })
	}
	for range nodes {
		if list := <-answers; list != nil {
			return list
		}
	}
	return nil
}

// requestChecksumsFrom sends methodChecksums to one node. It retries for a while, because the node may be about to
// become the leader.
func (m *clusterMonitor) requestChecksumsFrom(ctx context.Context, id object.StateMachineID, node object.NodeID) []replicaChecksum {
	req := binary.BigEndian.AppendUint32(nil, uint32(id))
	for started := time.Now(); time.Since(started) < electionRetryTimeout; {
		answer, err := m.node.transport.Call(ctx, node, methodChecksums, req)
		var list []replicaChecksum
		if err == nil && format.Unmarshal(answer, &list) == nil {
			return list
		}
		if !backoff.Sleep(ctx, electionRetryInterval) {
			return nil
		}
	}
	return nil
}
