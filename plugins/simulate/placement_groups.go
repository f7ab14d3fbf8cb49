package simulate

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/plugins/placement"
)

// applyGroupOptions removes the placement group options of CREATE TABLE from options and applies them to t.
func applyGroupOptions(t *placement.Table, options placement.Options) error {
	list, grouped := options[catalog.GroupOption]
	name, named := options[catalog.GroupNameOption]
	delete(options, catalog.GroupOption)
	delete(options, catalog.GroupNameOption)
	if !grouped {
		return nil
	}
	t.Group, t.GroupName = nil, cmp.Or(name, t.Name)
	for column := range strings.SplitSeq(list, ",") {
		t.Group = append(t.Group, strings.TrimSpace(column))
	}
	if n := len(t.Group); n > len(t.Key) || !slices.Equal(t.Group, t.Key[:n]) || named && name == "" {
		return &placement.OptionError{Option: catalog.GroupOption, Value: list, Allowed: "a prefix of the primary key's columns"}
	}
	return nil
}

const (
	// rebalanceInterval is how often a real database calls Rebalance, and maxRebalanceGroups is the most placement
	// groups that it passes in one call.
	rebalanceInterval  = 6 * time.Second
	maxRebalanceGroups = 512
)

// rebalance lets the policies move their busiest placement groups, if rebalanceInterval has passed in trace time.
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
		if at.table != nil && at.table.tablePolicy.rebalance != nil {
			name := at.table.Schema + "\x00" + at.table.GroupName
			groups[name] = append(groups[name], at)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(groups)) {
		list := groups[name]
		for _, at := range list {
			at.rate.decay(now)
		}
		slices.SortFunc(list, func(a, b *placementUnit) int {
			return cmp.Or(cmp.Compare(b.rate.weight, a.rate.weight), cmp.Compare(a.name, b.name))
		})
		if err := w.rebalanceGroups(ctx, list[:min(len(list), maxRebalanceGroups)]); err != nil {
			return err
		}
	}
	return nil
}

// rebalanceGroups calls Rebalance for placement groups that share a group name, and applies the moves immediately.
func (w *simulatedCluster) rebalanceGroups(ctx context.Context, busy []*placementUnit) error {
	t := busy[0].table
	b := &placement.Balance{Table: &t.Table, Partitions: slices.Clone(w.partitions)}
	for i := range b.Partitions {
		b.Partitions[i].Closed = !w.allowed(t, b.Partitions[i].ID)
	}
	for _, at := range busy {
		b.Groups = append(b.Groups, placement.Group{
			Key: at.key, Partition: at.partition, Objects: at.objects, Bytes: at.bytes, CommandsPerSecond: at.rate.weight / rateTimeConstant.Seconds(),
		})
	}
	moves, err := t.tablePolicy.rebalance(ctx, b)
	if err != nil {
		w.recordFailure(err.Error())
		return ctx.Err()
	}
	for _, m := range moves {
		if at := busy[m.Group]; m.Partition != at.partition && w.allowed(t, m.Partition) {
			w.move(at, m.Partition)
			w.out.Rebalanced++
		}
	}
	return nil
}
