package server

import (
	"context"
	"encoding/json"
	"slices"
	"sync"

	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/status"
)

// counters returns this node's counters, with the Node field unset.
func (n *Node) counters() []status.Counter {
	var out []status.Counter
	for _, c := range n.client.Counters() {
		out = append(out, status.Counter{Name: c.Name, Value: c.Value})
	}
	out = append(out, status.Counter{Name: "memory_taken", Value: n.budget.Taken()})
	return slices.Concat(out, n.policies.Counters(), n.rebalancer.Counters(), n.executor.Counters(), n.samples.counters())
}

func (n *Node) handleCounters(context.Context, object.NodeID, []byte) ([]byte, error) {
	return json.Marshal(n.counters())
}

// Counters returns the counters of all nodes.
func (m *clusterMonitor) Counters(ctx context.Context) ([]status.Counter, error) {
	return gatherFromNodes(ctx, m, methodCounters, m.node.counters, func(c *status.Counter, node object.NodeID) { c.Node = node })
}

// gatherFromNodes requests rows from all nodes concurrently, and concatenates them in node order. Nodes that do not
// respond in time are omitted. The own callback produces this node's rows, and the mark callback labels each row
// with its node.
func gatherFromNodes[T any](ctx context.Context, m *clusterMonitor, method uint16, own func() []T, mark func(row *T, node object.NodeID)) ([]T, error) {
	callCtx, cancel := context.WithTimeout(ctx, peerQueryTimeout)
	defer cancel()
	nodes := m.node.nodes()
	lists := make([][]T, len(nodes))
	var all sync.WaitGroup
	for i, node := range nodes {
		all.Go(func() {
			if node == m.Self() {
				lists[i] = own()
			} else if answer, err := m.node.transport.Call(callCtx, node, method, nil); err != nil || format.Unmarshal(answer, &lists[i]) != nil {
				lists[i] = nil
			}
			for k := range lists[i] {
				mark(&lists[i][k], node)
			}
		})
	}
	all.Wait()
	return slices.Concat(lists...), ctx.Err()
}
