package monitor

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/sysviews/status"
	"github.com/ssmr/ssmr/server/node/rpc"
	"github.com/ssmr/ssmr/server/node/version"
	"github.com/ssmr/ssmr/server/placement/allocator"
)

// Leadership is the response to rpc.MethodLeadership.
type Leadership struct {
	Terms map[object.RaftGroupID]uint64 `json:"terms"`
}

// Leadership returns the Raft groups that this node leads.
func (m *Monitor) Leadership() Leadership {
	l := Leadership{Terms: make(map[object.RaftGroupID]uint64)}
	for _, g := range m.deps.Host.RaftGroups() {
		if role := g.Role(); role.Leading {
			l.Terms[g.ID()] = role.Term
		}
	}
	return l
}

// Nodes returns the status of the nodes that respond or have stalled. It asks each node which Raft groups it leads,
// because this node's own knowledge is stale for Raft groups of which it has no replica.
func (m *Monitor) Nodes(ctx context.Context) (map[object.NodeID]status.Node, error) {
	ctx, cancel := context.WithTimeout(ctx, rpc.QueryTimeout)
	defer cancel()
	out := map[object.NodeID]status.Node{m.Self(): {
		Version: version.String(), Started: m.deps.Started, Leads: m.Leadership().Terms, DiskStalled: m.deps.Peers.Transport.IsStalled(m.Self()),
	}}
	var mu sync.Mutex // guards out
	var calls sync.WaitGroup
	for _, node := range m.deps.Peers.Members.Peers() {
		if m.deps.Peers.Transport.IsSilent(node) { // an introduction would wait for a connection of its own
			continue
		}
		calls.Go(func() {
			if s, err := m.peerStatus(ctx, node); err == nil {
				mu.Lock()
				defer mu.Unlock()
				out[node] = s
			}
		})
	}
	calls.Wait()
	for node, s := range out {
		s.DiskFull = m.deps.Disks.Of(node).LacksSpace()
		out[node] = s
	}
	return out, nil
}

func (m *Monitor) peerStatus(ctx context.Context, node object.NodeID) (status.Node, error) {
	other, err := m.deps.Introducer.IntroduceTo(ctx, node)
	if err != nil && m.deps.Peers.Transport.IsStalled(node) {
		return status.Node{DiskStalled: true}, nil
	} else if err != nil {
		return status.Node{}, err
	}
	var l Leadership
	if reply, err := m.deps.Peers.Transport.Call(ctx, node, rpc.MethodLeadership, nil); err == nil { // it fails while the node starts
		if err := format.Unmarshal(reply, &l); err != nil {
			return status.Node{}, err
		}
	}
	return status.Node{Version: other.Release, Started: other.Started, Leads: l.Terms}, nil
}

// Counters returns the counters of all nodes.
func (m *Monitor) Counters(ctx context.Context) ([]status.Counter, error) {
	return rpc.Gather(ctx, m.deps.Peers, rpc.MethodCounters, func(c *status.Counter, node object.NodeID) { c.Node = node })
}

// Policies returns the status of each placement policy on each node that responds, ordered by name and node.
func (m *Monitor) Policies(ctx context.Context) ([]status.PlacementPolicy, error) {
	out, err := rpc.Gather(ctx, m.deps.Peers, rpc.MethodPolicies, func(s *status.PlacementPolicy, node object.NodeID) { s.Node = node })
	slices.SortFunc(out, func(a, b status.PlacementPolicy) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Node, b.Node))
	})
	return out, err
}

// Rebalancing returns the latest rounds of rebalancing, which only the oracle's leader has.
func (m *Monitor) Rebalancing(ctx context.Context) ([]status.Rebalancing, error) {
	return rpc.Gather(ctx, m.deps.Peers, rpc.MethodRebalancing, func(s *status.Rebalancing, node object.NodeID) { s.Node = node })
}

// AllocatorSteps returns the pending steps of the allocator on the oracle's leader.
func (m *Monitor) AllocatorSteps(ctx context.Context) ([]status.AllocatorStep, error) {
	answer, err := m.deps.Oracle.Call(ctx, rpc.MethodAllocatorSteps, nil)
	if err != nil {
		return nil, err
	}
	var steps []allocator.Step
	if err := format.Unmarshal(answer, &steps); err != nil {
		return nil, err
	}
	rows := make([]status.AllocatorStep, len(steps))
	for i, s := range steps {
		rows[i] = status.AllocatorStep(s)
	}
	return rows, nil
}
