package server

import (
	"context"

	"github.com/ssmr/ssmr/internal/object"
)

// startThrottle starts measuring the cluster's foreground work, for the components that pace background work.
func (n *Node) startThrottle(context.Context) error {
	n.runUntilClosed("throttle", func(ctx context.Context) { n.throttle.Run(ctx, n.countStatements) })
	return nil
}

// countStatements implements throttle.Counter.
func (n *Node) countStatements(ctx context.Context) map[object.NodeID]uint64 {
	workloads, _ := gatherFromNodes(ctx, n.monitor, methodWorkload, n.workload, func(*nodeWorkload, object.NodeID) {})
	counts := make(map[object.NodeID]uint64, len(workloads))
	for _, w := range workloads {
		counts[w.Node] = w.Latency.Count()
	}
	return counts
}
