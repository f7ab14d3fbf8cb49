package execute

import (
	"context"
	"maps"
	"slices"
	"sort"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// partitionBatch lists the items that are sent to one partition in one request, as indexes into objectRouter.items.
type partitionBatch struct {
	part object.PartitionID
	at   []int
	more bool // another batch for the same partition follows
}

// maxReadTargets limits the objects in one read request, so that it fits in a message.
const maxReadTargets = 8192

// maxLockTargets limits the objects that one call locks, because the call blocks all other lock requests in the
// partition's Raft group.
const maxLockTargets = 1024

// partitionBatches splits the unfinished items into batches of limited size, in ascending partition order. Items of
// the same partition keep their order.
func (j *objectRouter) partitionBatches(ctx context.Context, into []partitionBatch, most int) ([]partitionBatch, error) {
	into = into[:0]
	at, err := j.byPartition(ctx)
	for len(at) > 0 {
		part := j.items[at[0]].part
		n := sort.Search(min(len(at), most), func(n int) bool { return j.items[at[n]].part != part })
		into = append(into, partitionBatch{part: part, at: at[:n:n], more: n < len(at) && j.items[at[n]].part == part})
		at = at[n:]
	}
	return into, err
}

// byPartition returns the indexes of the unfinished items, stably sorted by partition.
func (j *objectRouter) byPartition(ctx context.Context) ([]int, error) {
	const few = 256
	at := make([]int, 0, len(j.items))
	if len(j.items) <= few {
		for i := range j.items {
			if !j.items[i].done {
				at = append(at, i)
			}
		}
		slices.SortStableFunc(at, func(a, b int) int { return int(j.items[a].part) - int(j.items[b].part) })
		return at, nil
	}
	of := map[object.PartitionID][]int{}
	for i := range j.items {
		if err := pollCancel(ctx, i); err != nil {
			return nil, err
		}
		if it := &j.items[i]; !it.done {
			of[it.part] = append(of[it.part], i)
		}
	}
	for _, p := range slices.Sorted(maps.Keys(of)) {
		at = append(at, of[p]...)
	}
	return at, nil
}

// partitionsOf returns the distinct partitions of the batches.
func partitionsOf(groups []partitionBatch) []object.PartitionID {
	parts := make([]object.PartitionID, 0, len(groups))
	for _, g := range groups {
		if n := len(parts); n == 0 || parts[n-1] != g.part {
			parts = append(parts, g.part)
		}
	}
	return parts
}

// targets appends the targets of a batch to dst.
func (j *objectRouter) targets(dst []command.Target, g partitionBatch) []command.Target {
	for _, i := range g.at {
		dst = append(dst, j.items[i].Target)
	}
	return dst
}
