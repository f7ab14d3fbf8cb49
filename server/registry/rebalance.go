package registry

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/status"
	"github.com/ssmr/ssmr/plugins/placement"
)

// maxRebalanceMoves limits the number of moves that are taken from one Rebalance response.
const maxRebalanceMoves = 64

// PlacementGroupMove is a move of a placement group that a policy has requested.
type PlacementGroupMove struct {
	Group  object.ID
	To     object.PartitionID
	Bytes  int64
	Origin catalog.PlacementOrigin
}

// Rebalances reports whether the table's policy rebalances placement groups.
func (r *Registry) Rebalances(t *catalog.Table) bool {
	if !t.Placement.IsPlugin || !t.Grouped() {
		return false
	}
	r.configureTable(t)
	r.mu.RLock()
	defer r.mu.RUnlock()
	a := r.capabilities[t.ID]
	return a != nil && a.version == t.Version && a.rebalances
}

// Rebalance asks the table's policy which of the given placement groups to move. groups must be sorted busiest
// first. The returned moves are validated like the results of Place; the caller executes them.
//
// If the table requires regions, the policy is asked once for each region, and sees all other partitions as closed.
func (r *Registry) Rebalance(ctx context.Context, t *catalog.Table, groups []status.PlacementGroup) (moves []PlacementGroupMove, _ error) {
	snap, request := r.deps.Catalog.Catalog(), &routing.PlacementRequest{Table: t}
	regional := snap.RegionTable(t)
	if !regional.Rules.RequiresRegion() {
		return r.rebalanceIn(ctx, r.partitionViewFor(snap, request), groups)
	}
	byRegion := make(map[string][]status.PlacementGroup)
	for _, g := range groups {
		region := regional.RegionOf(g.ID)
		byRegion[region] = append(byRegion[region], g)
	}
	for _, region := range slices.Sorted(maps.Keys(byRegion)) {
		view := r.partitionViewFor(snap, request)
		view.restrictTo(region)
		more, err := r.rebalanceIn(ctx, view, byRegion[region])
		if err != nil {
			return nil, err
		}
		moves = append(moves, more...)
	}
	return moves, nil
}

// rebalanceIn asks for moves to the partitions that a view allows.
func (r *Registry) rebalanceIn(ctx context.Context, v *partitionView, groups []status.PlacementGroup) ([]PlacementGroupMove, error) {
	t := v.table
	p := r.lookupPlugin(t.Placement.Policy)
	if p == nil {
		return nil, r.unknownPolicyError(t.Placement.Policy)
	}
	plugin, err := p.current(ctx)
	if plugin == nil {
		return nil, err
	}
	d, err := r.tableInfoFor(t)
	if err != nil {
		return nil, err
	}
	balance := &placement.Balance{Table: &d.table, Partitions: v.partitions, Groups: make([]placement.Group, len(groups))}
	for i := range groups {
		g := &groups[i]
		balance.Groups[i] = placement.Group{
			Key: status.PlacementGroupKey(t, g.ID), Partition: uint32(g.Placed.To), CommandsPerSecond: g.CommandsPerSecond, Pinned: g.Placed.Pinned,
		}
		if g.Size != nil {
			balance.Groups[i].Objects, balance.Groups[i].Bytes = g.Size.Objects, g.Size.Bytes
		}
	}
	began := time.Now()
	moves, version, err := plugin.Rebalance(ctx, t.Placement.Options, balance)
	failed := 0
	if err != nil {
		failed = 1
	}
	for _, tally := range []*policyStats{&p.policyStats, &r.total} {
		tally.calls.Add(1)
		tally.errors.Add(int64(failed))
	}
	p.policyStats.recordLatency(time.Since(began))
	if err != nil {
		return nil, err
	}
	var out []PlacementGroupMove
	for _, m := range moves[:min(len(moves), maxRebalanceMoves)] {
		to, asked := object.PartitionID(m.Partition), &balance.Groups[m.Group]
		if _, ok := v.allows(to, asked.Bytes); !ok || asked.Pinned || asked.Partition == m.Partition {
			continue
		}
		if v.regional {
			m.Reason = regionReason(v.region)
		}
		out = append(out, PlacementGroupMove{Group: groups[m.Group].ID, To: to, Bytes: asked.Bytes,
			Origin: catalog.PlacementOrigin{Policy: t.Placement.Policy, Version: version, Reason: m.Reason}})
	}
	return out, nil
}
