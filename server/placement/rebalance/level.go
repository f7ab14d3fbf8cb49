package rebalance

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/sysviews/status"
	"github.com/ssmr/ssmr/plugins/placement"
)

// hashBudget is the default move budget of placement groups with the policy hash.
var hashBudget = placement.Budget{MovesPerSecond: 10, BytesPerSecond: 16 << 20, Cooldown: 5 * time.Minute}

// isLeveled reports whether the loop moves the placement groups of t to even out the load of the nodes.
func isLeveled(c *catalog.Cluster, t *catalog.Table) bool {
	enabled := !c.Settings.NoAutoBalance && !c.Settings.AllocatorPaused && len(c.RaftGroups) > 1
	return enabled && t.Placement.Policy == "hash" && !t.Placement.IsPlugin && !t.Placement.Replicated
}

// loadHistory holds the latest rates of the busy placement groups. It has no locations, so moves do not make it stale.
type loadHistory struct {
	rates    map[object.ID]*series
	samples  int
	keyBytes int
}

// add records a sample, whose busiest groups must come first.
func (h *loadHistory) add(busy []status.PlacementGroup) {
	if h.rates == nil {
		h.rates = make(map[object.ID]*series)
	}
	for _, g := range busy {
		if h.rates[g.ID] == nil {
			if len(h.rates) >= maxGroups || h.keyBytes+len(g.ID) > maxKeyBytes {
				continue
			}
			h.rates[g.ID] = new(series)
			h.keyBytes += len(g.ID)
		}
		h.rates[g.ID][h.samples] = g.CommandsPerSecond + g.RowLoad
	}
	h.samples++
}

// level adds a sample to the history. Once the history is full, it moves groups with the policy hash from busy nodes to
// others, and starts a new history. A sample with little load also starts a new one.
func (l *Loop) level(ctx context.Context, busy []status.PlacementGroup) {
	snap, total, movable := l.deps.Oracle.Catalog(), 0.0, false
	for _, g := range busy {
		total += g.CommandsPerSecond + g.RowLoad
		movable = movable || l.leveledName(g.ID) != nil
	}
	if !movable || total < minBusyLoad(&snap.Cluster) {
		l.history = loadHistory{}
		return
	}
	l.history.add(busy)
	if l.history.samples < len(series{}) {
		return
	}
	rates := l.history.rates
	l.history = loadHistory{}
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	if err := l.levelOnce(ctx, rates); err != nil {
		l.log.Debug("could not locate the busy placement groups", "reason", err)
	}
}

// leveledName returns the state of a group's name, or nil if the group has another policy than hash.
func (l *Loop) leveledName(group object.ID) *groupName {
	if name := l.names[group.Table()]; name != nil && name.leveled {
		return name
	}
	return nil
}

// levelOnce makes one plan for all names, and executes it in one round for each.
func (l *Loop) levelOnce(ctx context.Context, rates map[object.ID]*series) error {
	var groups []status.PlacementGroup
	for _, id := range slices.Sorted(maps.Keys(rates)) {
		groups = append(groups, status.PlacementGroup{ID: id})
	}
	groups, err := l.deps.Monitor.LocateGroups(ctx, groups)
	if err != nil {
		return err
	}
	l.rounds.Add(1)
	plan, rounds := newLevelPlan(l.deps.Oracle.Catalog()), make(map[object.TableID]*round)
	for i := range groups {
		g := &groups[i]
		partition, movable := g.Placed.To, false
		if name := l.leveledName(g.ID); name != nil {
			r := rounds[g.ID.Table()]
			if r == nil {
				r = l.newRound(g.ID.Table())
				rounds[r.id] = r
			}
			r.report.Groups++
			budget, current := r.budget()
			var cooling bool
			partition, cooling = l.recent.locate(g, budget.Cooldown)
			movable = current && !cooling && !g.Placed.Pinned
		}
		plan.add(g.ID, partition, rates[g.ID], movable)
	}
	moves, explanation := plan.choose()
	byName := l.sizedMoves(ctx, moves)
	for _, id := range slices.Sorted(maps.Keys(rounds)) {
		r := rounds[id]
		r.report.Status = explanation
		r.nextBatch = l.nextLevelBatch // all names share one pace, because each schema group has a name of its own
		r.finish(ctx, byName[id], nil)
		l.nextLevelBatch = r.nextBatch
		r.publish()
	}
	return nil
}

// sizedMoves sets the sizes of moves, for the budget, and divides the moves by name.
func (l *Loop) sizedMoves(ctx context.Context, moves []groupMove) map[object.TableID][]groupMove {
	groups := make([]status.PlacementGroup, len(moves))
	for i, m := range moves {
		groups[i] = status.PlacementGroup{ID: m.group, Placed: catalog.PlacementEvent{To: m.from}}
	}
	l.deps.Monitor.MeasureGroups(ctx, groups)
	byName := make(map[object.TableID][]groupMove)
	for i, m := range moves {
		m.bytes = cmp.Or(groups[i].Size, new(status.Size)).Bytes
		byName[m.group.Table()] = append(byName[m.group.Table()], m)
	}
	return byName
}
