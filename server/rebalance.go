package server

import (
	"context"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/status"
	"github.com/ssmr/ssmr/server/registry"
)

const (
	// rebalanceInterval is how often placement policies are asked to rebalance busy placement groups. It roughly
	// matches the load measurement window, so that a policy sees the effect of its previous decision.
	rebalanceInterval = 6 * time.Second
	// rebalanceTimeout limits one round of rebalancing, including its moves.
	rebalanceTimeout = time.Minute
)

// startRebalancer periodically rebalances placement groups while this node leads the oracle.
func (n *Node) startRebalancer(context.Context) error {
	n.runOnOracleLeader("placement group rebalancer", rebalanceInterval, n.rebalance)
	return nil
}

// rebalance asks each placement policy that supports rebalancing for moves, and executes them. It makes one request
// for each set of tables that share placement groups.
func (n *Node) rebalance(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, rebalanceTimeout)
	defer cancel()
	snap := n.cache.Catalog()
	var busy []status.PlacementGroup
	for id := range snap.Groups {
		t := catalog.GroupTables(snap.Tables, id)[0]
		if !n.policies.Rebalances(t) {
			continue
		}
		if busy == nil {
			var err error
			if busy, err = n.monitor.Groups(ctx); err != nil || len(busy) == 0 {
				return
			}
		}
		own := slices.DeleteFunc(slices.Clone(busy), func(g status.PlacementGroup) bool { return g.ID.Table() != id })
		if len(own) == 0 {
			continue
		}
		moves, err := n.policies.Rebalance(ctx, t, own)
		if err != nil {
			n.log.Debug("placement policy could not rebalance its placement groups", "policy", t.Placement.Policy, "reason", err)
			continue
		}
		n.movePlacementGroups(ctx, moves)
	}
}

// movePlacementGroups executes moves one at a time, and stops at an error or when the move budget is exhausted.
func (n *Node) movePlacementGroups(ctx context.Context, moves []registry.PlacementGroupMove) {
	for _, m := range moves {
		results, err := n.cache.Move(ctx, catalog.MoveRequest{To: m.To, IDs: []object.ID{m.Group}, Origin: m.Origin, Bytes: []int64{m.Bytes}})
		if err != nil || slices.Contains(results, catalog.Deferred) {
			return
		}
	}
}
