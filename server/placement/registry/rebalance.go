package registry

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/plugins/placement"
)

// Rebalances reports whether the table's policy rebalances placement groups, and returns the policy's default budget.
func (r *Registry) Rebalances(t *catalog.Table) (defaults placement.Budget, ok bool) {
	if !t.Grouped() {
		return defaults, false
	}
	if !t.Placement.IsPlugin {
		d, err := r.tableInfoFor(t)
		if err != nil {
			return defaults, false
		}
		if throttled, ok := d.builtin.(placement.Throttled); ok {
			defaults = throttled.DefaultBudget()
		}
		_, ok = d.builtin.(placement.Rebalancer)
		return defaults, ok
	}
	r.configureTable(t)
	r.mu.RLock()
	defer r.mu.RUnlock()
	a := r.capabilities[t.ID]
	return placement.Budget{MovesPerSecond: placement.DefaultMovesPerSecond}, a != nil && a.version == t.Version && a.rebalances
}

// Governs reports whether the table's policy decides the limits and nodes of placement groups. Call it after Rebalances.
func (r *Registry) Governs(t *catalog.Table) bool {
	r.mu.RLock()
	defer r.mu.RUnlock()
	a := r.capabilities[t.ID]
	return t.Placement.IsPlugin && a != nil && a.version == t.Version && a.governs
}

// Describe returns a table as its plugin sees it, and the indexes of the columns that the plugin reads.
func (r *Registry) Describe(t *catalog.Table) (table *placement.Table, reads []int, _ error) {
	d, err := r.tableInfoFor(t)
	if err != nil {
		return nil, nil, err
	}
	r.configureTable(t)
	r.mu.RLock()
	defer r.mu.RUnlock()
	switch a := r.capabilities[t.ID]; {
	case a == nil || a.version != t.Version || !a.failed.IsZero():
		return nil, nil, fmt.Errorf("the plugin has not accepted table %q", t.Name)
	case a.reads != nil:
		return &d.table, a.reads, nil
	}
	return &d.table, slices.DeleteFunc(allIndexes(len(t.Columns)), func(c int) bool { return t.Columns[c].Dropped }), nil
}

// Rebalance sets b.Table and b.Partitions, and asks the table's policy which of b.Groups to move. It returns the
// allowed moves, at most one for each group, and the policy's version. The caller executes the moves.
//
// If the table requires regions, all groups must belong to the given region, and the policy sees the partitions of
// other regions as closed.
func (r *Registry) Rebalance(ctx context.Context, t *catalog.Table, region string, b *placement.Balance) (moves []placement.Move, version string, _ error) {
	d, err := r.tableInfoFor(t)
	if err != nil {
		return nil, "", err
	}
	snap := r.deps.Catalog.Catalog()
	v := r.partitionViewFor(snap, &routing.PlacementRequest{Table: t})
	if snap.RegionTable(t).Rules.RequiresRegion() {
		v.restrictTo(region)
	}
	b.Table, b.Partitions = &d.table, v.partitions
	if moves, version, err = r.callRebalancer(ctx, t, d, b); err != nil {
		return nil, "", err
	}
	moves = v.allowedMoves(b.Groups, moves)
	if v.regional && t.Placement.IsPlugin { // the built-in rebalancer quotes no values
		for i := range moves {
			moves[i].Reason = regionReason(region)
		}
	}
	return moves, version, nil
}

// callRebalancer calls the table's policy and records the call in the statistics.
func (r *Registry) callRebalancer(ctx context.Context, t *catalog.Table, d *tableInfo, b *placement.Balance) (moves []placement.Move, version string, err error) {
	var stats *policyStats
	began := time.Now()
	if rebalancer, ok := d.builtin.(placement.Rebalancer); ok {
		stats, version = &r.builtin[t.Placement.Policy].stats, d.builtin.Version()
		moves, err = rebalancer.Rebalance(ctx, b)
	} else {
		p := r.lookupPlugin(t.Placement.Policy)
		if p == nil {
			return nil, "", r.unknownPolicyError(t.Placement.Policy)
		}
		plugin, startErr := p.current(ctx)
		if plugin == nil {
			return nil, "", fmt.Errorf("plugin is not running on this node: %w", startErr)
		}
		stats = &p.policyStats
		moves, version, err = plugin.Rebalance(ctx, t.Placement.Options, b)
	}
	stats.recordLatency(time.Since(began))
	for _, tally := range []*policyStats{stats, &r.total} {
		if tally.calls.Add(1); err != nil {
			tally.errors.Add(1)
		}
	}
	return moves, version, err
}

// allowedMoves removes the moves that break a rule, change nothing, or repeat a group. A partition must have capacity
// for all of its arrivals, even if none of its departures succeeds.
func (v *partitionView) allowedMoves(groups []placement.Group, moves []placement.Move) []placement.Move {
	arriving, moving := make(map[uint32]int64), make(map[int]bool)
	return slices.DeleteFunc(moves, func(m placement.Move) bool {
		g := &groups[m.Group]
		_, ok := v.allows(object.PartitionID(m.Partition), arriving[m.Partition]+g.Bytes)
		if !ok || g.Pinned || g.InCooldown || g.Partition == m.Partition || moving[m.Group] {
			return true
		}
		arriving[m.Partition] += g.Bytes
		moving[m.Group] = true
		return false
	})
}
