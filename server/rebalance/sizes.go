package rebalance

import (
	"context"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/status"
)

const (
	// maxSizeAge is the age at which a placement group's size is counted again.
	maxSizeAge = 30 * time.Second
	// maxSizePasses limits a round's requests to each partition. Only new groups justify more than one request.
	maxSizePasses = 8
)

// sizeCache holds the sizes of the placement groups of the last round. Counting a group reads all of its rows, so one
// round can count only some of them.
type sizeCache map[object.ID]countedSize

type countedSize struct {
	size *status.Size // nil if the group was too large to count
	at   time.Time
}

// fill sets the sizes of groups. It first counts those that have no size or the oldest one.
func (c *sizeCache) fill(ctx context.Context, monitor Monitor, groups []status.PlacementGroup) {
	sizes := make(sizeCache, len(groups))
	var due []status.PlacementGroup
	for _, g := range groups {
		if sizes[g.ID] = (*c)[g.ID]; time.Since(sizes[g.ID].at) > maxSizeAge {
			due = append(due, g)
		}
	}
	slices.SortStableFunc(due, func(a, b status.PlacementGroup) int { return sizes[a.ID].at.Compare(sizes[b.ID].at) })
	for pass := 0; pass < maxSizePasses && len(due) > 0; pass++ {
		sizes.count(ctx, monitor, due)
		due = slices.DeleteFunc(due, func(g status.PlacementGroup) bool { return !sizes[g.ID].at.IsZero() })
	}
	for i := range groups {
		groups[i].Size = sizes[groups[i].ID].size
	}
	*c = sizes
}

// count sends one request to each partition, and records the results.
func (c sizeCache) count(ctx context.Context, monitor Monitor, groups []status.PlacementGroup) {
	monitor.MeasureGroups(ctx, groups)
	asked, now := make(map[object.PartitionID]bool), time.Now()
	for _, g := range groups {
		// A partition's first group had all of the time. If that was not enough, the others must get the next turn.
		if g.Size != nil || !asked[g.Placed.To] {
			c[g.ID] = countedSize{g.Size, now}
		}
		asked[g.Placed.To] = true
	}
}
