package server

import (
	"context"
	"encoding/json"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/status"
	"github.com/ssmr/ssmr/server/rebalance"
)

// methodRebalancing requests the rows of ssmr.rebalancing. It needs format version 8. Method numbers are part of the
// wire format, so never change them.
const methodRebalancing uint16 = 0x0364

// openRebalancer creates the rebalancing loop, so that its status and counters can be read before it runs.
func (n *Node) openRebalancer() {
	n.rebalancer = rebalance.New(rebalance.Dependencies{
		Oracle: n.cache, Policies: n.policies, Monitor: n.monitor, Samples: n.samples, Logger: n.log.With("part", "rebalancer"),
		Active: func() bool {
			g := n.host.RaftGroup(object.OracleRaftGroup)
			return g != nil && g.IsLeader()
		},
	})
	n.transport.Handle(methodRebalancing, func(context.Context, object.NodeID, []byte) ([]byte, error) {
		return json.Marshal(n.rebalancer.Statuses())
	})
}

// startRebalancer rebalances placement groups whenever this node leads the oracle.
func (n *Node) startRebalancer(context.Context) error {
	n.runUntilClosed("placement group rebalancer", n.rebalancer.Run)
	return nil
}

// Rebalancing returns the latest rounds of rebalancing, which only the oracle's leader has.
func (m *clusterMonitor) Rebalancing(ctx context.Context) ([]status.Rebalancing, error) {
	return gatherFromNodes(ctx, m, methodRebalancing, m.node.rebalancer.Statuses, func(s *status.Rebalancing, node object.NodeID) { s.Node = node })
}
