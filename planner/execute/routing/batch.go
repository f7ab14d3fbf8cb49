package routing

import (
	"context"
	"maps"
	"slices"
	"sort"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// Batch lists the items that are sent to one partition in one request, as indexes into Tracker.Items.
type Batch struct {
	Partition object.PartitionID
	Items     []int
	More      bool // another batch for the same partition follows
}

// MaxReadTargets limits the objects in one read request, so that it fits in a message.
func MaxReadTargets() int { return inject.Shrink(inject.RequestTargets, 8192, 16) }

// MaxLockTargets limits the objects that one call locks, because the call blocks all other lock requests in the
// partition's Raft group.
func MaxLockTargets() int { return inject.Shrink(inject.RequestTargets, 1024, 4) }

// Batches splits the unfinished items into batches of limited size, in ascending partition order. Items of
// the same partition keep their order.
func (tr *Tracker) Batches(ctx context.Context, into []Batch, limit int) ([]Batch, error) {
	into = into[:0]
	if len(tr.Items) == 1 && !tr.Items[0].Done {
		return append(into, FirstItemBatch(tr.Items[0].Partition)), nil
	}
	at, err := tr.byPartition(ctx)
	for len(at) > 0 {
		part := tr.Items[at[0]].Partition
		n := sort.Search(min(len(at), limit), func(n int) bool { return tr.Items[at[n]].Partition != part })
		into = append(into, Batch{Partition: part, Items: at[:n:n], More: n < len(at) && tr.Items[at[n]].Partition == part})
		at = at[n:]
	}
	return into, err
}

// byPartition returns the indexes of the unfinished items, stably sorted by partition.
func (tr *Tracker) byPartition(ctx context.Context) ([]int, error) {
	const few = 256
	at := make([]int, 0, len(tr.Items))
	if len(tr.Items) <= few {
		for i := range tr.Items {
			if !tr.Items[i].Done {
				at = append(at, i)
			}
		}
		slices.SortStableFunc(at, func(a, b int) int { return int(tr.Items[a].Partition) - int(tr.Items[b].Partition) })
		return at, nil
	}
	of := map[object.PartitionID][]int{}
	for i := range tr.Items {
		if err := interrupt.Poll(ctx, i); err != nil {
			return nil, err
		}
		if it := &tr.Items[i]; !it.Done {
			of[it.Partition] = append(of[it.Partition], i)
		}
	}
	for _, p := range slices.Sorted(maps.Keys(of)) {
		at = append(at, of[p]...)
	}
	return at, nil
}

// PartitionsOf returns the distinct partitions of the batches.
func PartitionsOf(batches []Batch) []object.PartitionID {
	parts := make([]object.PartitionID, 0, len(batches))
	for _, batch := range batches {
		if n := len(parts); n == 0 || parts[n-1] != batch.Partition {
			parts = append(parts, batch.Partition)
		}
	}
	return parts
}

// Target returns the target of item i for a read, an update or a delete.
//
// If the oracle may be in another region, the target of a row in a placement group has MaybeStale set. The partition then
// reports the row as absent only if it owns the placement group, so the oracle need not confirm that. This costs an extra
// round if the placement group has no committed row yet.
func (tr *Tracker) Target(i int) command.Target {
	it := &tr.Items[i]
	target := it.Target
	if it.provesAbsence = tr.Table.Grouped() && it.From == plan.FromCache && !it.OwnWrite && tr.Catalog.Cluster.HasRegions(); it.provesAbsence {
		target.MaybeStale = true
	}
	return target
}

// Targets appends the targets of a batch to dst.
func (tr *Tracker) Targets(dst []command.Target, batch Batch) []command.Target {
	for _, i := range batch.Items {
		dst = append(dst, tr.Target(i))
	}
	return dst
}

// FirstItemBatch returns a batch of item 0 alone, without allocating. Its Items must not be modified.
func FirstItemBatch(p object.PartitionID) Batch { return Batch{Partition: p, Items: firstItem[:]} }

var firstItem = [1]int{0}
