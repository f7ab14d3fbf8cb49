package monitor

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/sysviews/status"
	"github.com/ssmr/ssmr/server/cluster/membership"
	"github.com/ssmr/ssmr/server/durability/checksums"
	"github.com/ssmr/ssmr/server/node/rpc"
)

// Replicas returns the checksum and status of every replica of the oracle and of each partition. All replicas of
// one state machine are hashed at the same log index.
func (m *Monitor) Replicas(ctx context.Context) ([]status.Replica, error) {
	snap := m.deps.Catalog.Catalog()
	all := snap.Partitions
	machines := make([][]status.Replica, len(all)+1)
	var calls sync.WaitGroup
	calls.Go(func() { machines[0] = m.replicasOf(ctx, 0, snap.Cluster.RaftGroup(object.OracleRaftGroup).Nodes()) })
	for i, p := range all {
		calls.Go(func() { machines[i+1] = m.replicasOf(ctx, p.ID, p.Replicas) })
	}
	calls.Wait()
	// Gather the problems after comparing the checksums, so that they include any mismatches that the comparison
	// found.
	problems, _ := rpc.Gather[checksums.Problem](ctx, m.deps.Peers, rpc.MethodProblems, nil)
	out := slices.Concat(machines...)
	for i := range out {
		group := object.OracleRaftGroup
		if out[i].Partition != 0 {
			group, _ = m.deps.View.RaftGroupOf(out[i].Partition)
		}
		for _, p := range problems {
			if p.Node == out[i].Node && p.Group == group && (p.Machine == nil || *p.Machine == out[i].Partition.Machine()) {
				out[i].Error = p.Error
			}
		}
	}
	return out, ctx.Err()
}

// replicasOf compares the replicas of a partition, or of the oracle if p is 0. nodes lists the replicas according
// to the catalog. Each gets a row even if no leader responds.
func (m *Monitor) replicasOf(ctx context.Context, p object.PartitionID, nodes []object.NodeID) []status.Replica {
	known := make(map[object.NodeID]checksums.Replica)
	for _, r := range m.requestChecksums(ctx, p.Machine(), nodes) {
		known[r.Node] = r
	}
	out := make([]status.Replica, len(nodes))
	for i, node := range nodes {
		r := known[node]
		out[i] = status.Replica{
			Partition: p, Node: node, Leads: r.IsLeader, Known: r.Known, Applied: r.Applied, Checksum: r.Hash, Bytes: int64(r.Bytes),
		}
		if membership.IsLost(m.deps.Peers.Members.Record(), node) {
			out[i].Error = fmt.Sprintf("left behind by a recovery; start the node with an empty data directory and run \"ssmr-server replace %s\"", node)
		} else if r.NonVoter {
			out[i].Error = "copying data from the leader; does not vote yet"
		}
	}
	slices.SortFunc(out, func(a, b status.Replica) int { return cmp.Compare(a.Node, b.Node) })
	return out
}

// requestChecksums sends rpc.MethodChecksums to all nodes concurrently, and returns the leader's response. It returns
// nil if no leader responds.
func (m *Monitor) requestChecksums(ctx context.Context, id object.StateMachineID, nodes []object.NodeID) []checksums.Replica {
	ctx, cancel := context.WithTimeout(ctx, checksums.RequestTimeout)
	defer cancel()
	answers := make(chan []checksums.Replica, len(nodes))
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

// requestChecksumsFrom sends rpc.MethodChecksums to one node. It retries for a while, because the node may be about to
// become the leader.
func (m *Monitor) requestChecksumsFrom(ctx context.Context, id object.StateMachineID, node object.NodeID) []checksums.Replica {
	req := binary.BigEndian.AppendUint32(nil, uint32(id))
	for started := time.Now(); time.Since(started) < rpc.ElectionRetryTimeout; {
		answer, err := m.deps.Peers.Transport.Call(ctx, node, rpc.MethodChecksums, req)
		var list []checksums.Replica
		if err == nil && format.Unmarshal(answer, &list) == nil {
			return list
		}
		if !backoff.Sleep(ctx, rpc.ElectionRetryInterval) {
			return nil
		}
	}
	return nil
}
