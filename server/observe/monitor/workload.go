package monitor

import (
	"context"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/sysviews/usage"
	"github.com/ssmr/ssmr/server/node/rpc"
	"github.com/ssmr/ssmr/server/observe/console"
)

// Workload is an element of the response to rpc.MethodWorkload.
type Workload struct {
	Node    object.NodeID   `json:"node"`
	Errors  uint64          `json:"errors"`
	Latency usage.Histogram `json:"latency"`
}

// SampleTraffic measures the traffic of all nodes. It omits the parts that it cannot get before ctx is done.
func (m *Monitor) SampleTraffic(ctx context.Context) console.Sample {
	s := console.Sample{Nodes: make(map[object.NodeID]console.Totals)}
	workloads, _ := rpc.Gather[Workload](ctx, m.deps.Peers, rpc.MethodWorkload, nil)
	for _, w := range workloads {
		s.Nodes[w.Node] = console.Totals{Errors: w.Errors, Latency: w.Latency}
	}
	// Every node takes this sample, so whole lists would cost in proportion to the tenants and to the square of the nodes.
	if groups, _ := m.sumTraffic(ctx, rpc.MethodBusiestGroups); len(groups) > 0 {
		s.Groups, _ = m.LocateGroups(ctx, groups[:min(len(groups), console.MaxSampledGroups)])
	}
	return s
}

// CountStatements implements throttle.Counter.
func (m *Monitor) CountStatements(ctx context.Context) map[object.NodeID]uint64 {
	workloads, _ := rpc.Gather[Workload](ctx, m.deps.Peers, rpc.MethodWorkload, nil)
	counts := make(map[object.NodeID]uint64, len(workloads))
	for _, w := range workloads {
		counts[w.Node] = w.Latency.Count()
	}
	return counts
}
