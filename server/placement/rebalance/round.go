package rebalance

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/sysviews/status"
	"github.com/ssmr/ssmr/plugins/placement"
)

// maxGroups and maxKeyBytes limit the placement groups of one round.
const (
	maxGroups   = 1 << 15
	maxKeyBytes = 1 << 20
)

// round makes and executes one plan for the placement groups of one name.
type round struct {
	*Loop
	*groupName
	id     object.TableID
	work   map[object.ID]status.Work
	report status.Rebalancing
	// answers holds the calls in which the policy has returned terms.
	answers []answer
}

func (r *round) run(ctx context.Context, busy []status.PlacementGroup) {
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	defer r.publish()
	busy = slices.DeleteFunc(slices.Clone(busy), func(g status.PlacementGroup) bool { return g.ID.Table() != r.id })
	if busy = r.withIdleGroups(ctx, busy); len(busy) == 0 {
		r.report.Status = "No moves: the placement groups are not in use."
		return
	}
	r.rounds.Add(1)
	moves, err := r.plan(ctx, busy)
	r.nextRound = time.Now().Add(min(planningPauseFactor*time.Since(r.report.Started), maxPlanningPause))
	r.applyTerms(ctx)
	r.finish(ctx, moves, err)
}

// finish executes the moves of a plan unless planning has failed with err, and completes the report.
func (r *round) finish(ctx context.Context, moves []groupMove, err error) {
	if err == nil && len(moves) > 0 {
		r.report.Requested = len(moves)
		err = r.execute(ctx, moves)
		r.dropped.Add(int64(r.report.Requested - r.report.Moved))
		r.log.Info("rebalanced placement groups", "name", r.name(), "policy", r.report.Policy, "requested", len(moves), "moved", r.report.Moved)
	}
	if err != nil { // the error may quote a key, so it is not logged
		r.failures.Add(1)
		r.report.Status = fmt.Sprintf("The round failed: %v.", err)
	}
}

// name returns the name of the placement groups, for the log.
func (r *round) name() string { return r.table.ForPolicy().Placement.Group.Name }

// publish makes the round's progress visible in Loop.Statuses.
func (r *round) publish() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.statuses[r.id] = r.report
}

// plan asks the policy for moves.
func (r *round) plan(ctx context.Context, busy []status.PlacementGroup) ([]groupMove, error) {
	groups, err := r.deps.Monitor.LocateGroups(ctx, r.selectGroups(busy))
	if err != nil {
		return nil, err
	}
	r.deps.Monitor.MeasureGroups(ctx, groups)
	budget, ok := r.budget()
	if !ok {
		return nil, nil
	}
	tenants := r.readTenants(ctx, groups)
	regional := r.deps.Oracle.Catalog().RegionTable(r.table)
	byRegion := make(map[string][]status.PlacementGroup)
	for _, g := range groups {
		region := regional.RegionOf(g.ID)
		byRegion[region] = append(byRegion[region], g)
	}
	var moves []groupMove
	var explanations []string
	for _, region := range slices.Sorted(maps.Keys(byRegion)) {
		groups := byRegion[region]
		b := r.balanceOf(groups, budget.Cooldown)
		tenants.addTo(b, groups)
		r.report.Groups, r.report.Samples = r.report.Groups+len(b.Groups), r.report.Samples+len(b.Samples)
		requested, version, err := r.deps.Policies.Rebalance(ctx, r.table, region, b)
		if err != nil {
			return nil, err
		}
		if b.Terms = tenants.informedTerms(b.Terms, groups); len(b.Terms) > 0 {
			r.answers = append(r.answers, answer{b, groups, version})
		}
		for _, m := range requested {
			moves = append(moves, groupMove{
				group: groups[m.Group].ID, from: groups[m.Group].Placed.To, to: object.PartitionID(m.Partition), bytes: b.Groups[m.Group].Bytes,
				origin: catalog.PlacementOrigin{Policy: r.report.Policy, Version: version, Reason: m.Reason},
			})
		}
		if b.Status != "" && region != "" {
			b.Status = "Region " + region + ": " + b.Status
		}
		if b.Status != "" {
			explanations = append(explanations, b.Status)
		}
	}
	r.report.Status = strings.Join(explanations, " ")
	return moves, nil
}

// selectGroups returns the busy groups and the sampled ones, busiest first, up to the limits.
func (r *round) selectGroups(busy []status.PlacementGroup) []status.PlacementGroup {
	weights := r.window.weights(r.id)
	unlisted := maps.Clone(weights)
	for _, g := range busy {
		delete(unlisted, g.ID)
	}
	groups := busy
	for id := range unlisted {
		groups = append(groups, status.PlacementGroup{ID: id})
	}
	slices.SortFunc(groups, func(a, b status.PlacementGroup) int {
		if a.CommandsPerSecond != b.CommandsPerSecond {
			return cmp.Compare(b.CommandsPerSecond, a.CommandsPerSecond)
		}
		return cmp.Or(cmp.Compare(weights[b.ID], weights[a.ID]), cmp.Compare(a.ID, b.ID))
	})
	bytes := 0
	for i, g := range groups {
		if bytes += len(g.ID); i == maxGroups || bytes > maxKeyBytes {
			return groups[:i]
		}
	}
	return groups
}

// balanceOf describes groups and their samples to a policy.
func (r *round) balanceOf(groups []status.PlacementGroup, cooldown time.Duration) *placement.Balance {
	b := &placement.Balance{Groups: make([]placement.Group, len(groups))}
	index := make(map[object.ID]int, len(groups))
	for i := range groups {
		g := &groups[i]
		index[g.ID] = i
		partition, cooling := r.recent.locate(g, cooldown)
		b.Groups[i] = placement.Group{
			Key: status.PlacementGroupKey(r.deps.Oracle.Catalog(), r.table, g.ID), Partition: uint32(partition), Pinned: g.Placed.Pinned,
			CommandsPerSecond: g.CommandsPerSecond, Regions: g.Regions, InCooldown: cooling,
		}
		w := r.work[g.ID]
		if g.Work != nil {
			w = *g.Work
		}
		b.Groups[i].RowsRead, b.Groups[i].RowsWritten, b.Groups[i].ExecutionTime = w.RowsRead, w.RowsWritten, w.Time
		if g.Size != nil {
			b.Groups[i].Objects, b.Groups[i].Bytes = g.Size.Objects, g.Size.Bytes
		}
	}
	b.Samples = r.window.samplesOf(index, r.recent)
	return b
}

// budget returns the current move budget. It reports false if the placement groups no longer exist, if their
// policy or its options have changed, or if leveling has been turned off.
func (r *round) budget() (placement.Budget, bool) {
	snap := r.deps.Oracle.Catalog()
	g := snap.Groups.Get(r.id)
	if g == nil || r.leveled && !isLeveled(&snap.Cluster, g) || g.Placement.Policy != r.report.Policy || !maps.Equal(g.Placement.Options, r.table.Placement.Options) {
		return placement.Budget{}, false
	}
	own := g.Rules.Budget
	return placement.Budget{
		MovesPerSecond: cmp.Or(own.Moves, r.defaults.MovesPerSecond), BytesPerSecond: cmp.Or(own.Bytes, r.defaults.BytesPerSecond),
		Cooldown: cmp.Or(own.Cooldown, r.defaults.Cooldown),
	}, true
}
