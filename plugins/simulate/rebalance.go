package simulate

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/ssmr/ssmr/plugins/placement"
)

// These limits are those of a real database.
const (
	rebalanceInterval  = 6 * time.Second // between two calls of Rebalance
	maxRebalanceGroups = 1 << 15
	maxSamples         = 1 << 16
	maxSampleAge       = 5 * time.Minute
)

// sample is a recent command that used a placement group.
type sample struct {
	at    time.Time
	units []*placementUnit
	fixed []uint32 // the partitions that it used regardless of the units
}

// recordTraffic counts a command for the placement units that it used, and keeps it for Rebalance if necessary.
func (w *simulatedCluster) recordTraffic(c *command, units []*placementUnit, fixed []uint32) {
	for _, at := range units {
		at.rate.add(c.at)
		at.usedAt = c.at
		if at.rebalanced() && c.region != "" {
			if at.regions == nil {
				at.regions = make(map[string]decayingRate)
			}
			rate := at.regions[c.region]
			rate.add(c.at)
			at.regions[c.region] = rate
		}
	}
	if !c.everywhere && slices.ContainsFunc(units, (*placementUnit).rebalanced) {
		w.samples = append(w.samples, sample{c.at, units, fixed})
	}
	for len(w.samples) > maxSamples || len(w.samples) > 0 && c.at.Sub(w.samples[0].at) > maxSampleAge {
		w.samples = w.samples[1:]
	}
}

// rebalanced reports whether the unit is a placement group whose policy implements Rebalance.
func (at *placementUnit) rebalanced() bool { return at.table != nil && at.table.rebalance != nil }

// rebalance lets the policies move their placement groups, if rebalanceInterval has passed in trace time.
func (w *simulatedCluster) rebalance(ctx context.Context, now time.Time) error {
	if w.lastRebalance.IsZero() {
		w.lastRebalance = now
	}
	if now.Sub(w.lastRebalance) < rebalanceInterval {
		return nil
	}
	w.lastRebalance = now
	groups := make(map[string][]*placementUnit) // by schema and group name
	for _, at := range w.units {
		if at.rebalanced() && now.Sub(at.usedAt) <= maxSampleAge {
			at.rate.decay(now)
			name := at.table.Schema + "\x00" + at.table.GroupName
			groups[name] = append(groups[name], at)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(groups)) {
		list := groups[name]
		slices.SortFunc(list, func(a, b *placementUnit) int {
			return cmp.Or(cmp.Compare(b.rate.weight, a.rate.weight), cmp.Compare(a.name, b.name))
		})
		if err := w.rebalanceGroups(ctx, list[:min(len(list), maxRebalanceGroups)], now); err != nil {
			return err
		}
	}
	return nil
}

// rebalanceGroups calls Rebalance for placement groups that share a group name. It applies the moves that fit into the
// move budget of one interval.
func (w *simulatedCluster) rebalanceGroups(ctx context.Context, busy []*placementUnit, now time.Time) error {
	t := busy[0].table
	own := t.recorded.Budget
	b := w.balanceOf(busy, now, cmp.Or(own.Cooldown, t.defaultBudget.Cooldown))
	moves, err := t.rebalance(ctx, b)
	if err != nil {
		w.recordFailure(err.Error())
		return ctx.Err()
	}
	w.out.RebalanceStatus = b.Status
	const seconds = int64(rebalanceInterval / time.Second)
	maxMoves, maxBytes := seconds*cmp.Or(own.Moves, t.defaultBudget.MovesPerSecond), seconds*cmp.Or(own.Bytes, t.defaultBudget.BytesPerSecond)
	var moved, bytes int64
	for _, m := range moves {
		if maxMoves > 0 && moved >= maxMoves || maxBytes > 0 && bytes >= maxBytes {
			break
		}
		if at := busy[m.Group]; m.Partition != at.partition && w.allowed(t, m.Partition) && !b.Groups[m.Group].InCooldown {
			w.move(at, m.Partition)
			at.movedAt, moved, bytes = now, moved+1, bytes+at.bytes
		}
	}
	w.out.Rebalanced += moved
	return nil
}

// balanceOf describes placement groups and the commands that used them to their policy.
func (w *simulatedCluster) balanceOf(busy []*placementUnit, now time.Time, cooldown time.Duration) *placement.Balance {
	t := busy[0].table
	b := &placement.Balance{Table: &t.Table, Partitions: w.partitionsFor(t)}
	index := make(map[*placementUnit]int, len(busy))
	for i, at := range busy {
		g := placement.Group{
			Key: at.key, Partition: at.partition, Objects: max(at.objects, 1), Bytes: at.bytes, CommandsPerSecond: at.rate.perSecond(now),
			InCooldown: now.Sub(at.movedAt) < cooldown,
		}
		for region, rate := range at.regions {
			if g.Regions == nil {
				g.Regions = make(map[string]float64)
			}
			g.Regions[region] = rate.perSecond(now)
		}
		index[at], b.Groups = i, append(b.Groups, g)
	}
	for _, s := range w.samples {
		out := placement.Sample{OtherPartitions: slices.Clone(s.fixed), Weight: 1}
		for _, at := range s.units {
			if i, listed := index[at]; listed {
				out.Groups = append(out.Groups, i)
			} else if !slices.Contains(out.OtherPartitions, at.partition) {
				out.OtherPartitions = append(out.OtherPartitions, at.partition)
			}
		}
		if len(out.Groups) > 0 {
			b.Samples = append(b.Samples, out)
		}
	}
	return b
}
