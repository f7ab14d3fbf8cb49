package execute

import (
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// group is the items that are sent to one partition: indexes into job.items.
type group struct {
	part object.PartitionID
	at   []int
}

// maxReadTargets bounds the objects that one read names, so that it fits in a
// message.
const maxReadTargets = 8192

// maxLockTargets bounds those that one call locks: nobody else gets a lock of the partition's group meanwhile.
const maxLockTargets = 1024

// groups sorts the items that are not done by partition, ascending; within one
// they keep their order. A group has at most most items.
func (j *job) groups(into []group, most int) []group {
	into = into[:0]
	var at []int
	for i := range j.items {
		if !j.items[i].done {
			if at == nil {
				at = make([]int, 0, len(j.items)-i)
			}
			at = append(at, i)
		}
	}
	j.sortByPartition(at)
	for len(at) > 0 {
		n := 1
		for n < len(at) && n < most && j.items[at[n]].part == j.items[at[0]].part {
			n++
		}
		into = append(into, group{part: j.items[at[0]].part, at: at[:n:n]})
		at = at[n:]
	}
	return into
}

// sortByPartition sorts indexes of items, and leaves those of one partition in their order.
func (j *job) sortByPartition(at []int) {
	const few = 256
	if len(at) <= few {
		slices.SortStableFunc(at, func(a, b int) int { return int(j.items[a].part) - int(j.items[b].part) })
		return
	}
	of := map[object.PartitionID][]int{}
	for _, i := range at {
		of[j.items[i].part] = append(of[j.items[i].part], i)
	}
	for _, p := range slices.Sorted(maps.Keys(of)) {
		at = at[copy(at, of[p]):]
	}
}

// partsOf lists the partitions of groups, each once.
func partsOf(groups []group) []object.PartitionID {
	parts := make([]object.PartitionID, 0, len(groups))
	for _, g := range groups {
		if n := len(parts); n == 0 || parts[n-1] != g.part {
			parts = append(parts, g.part)
		}
	}
	return parts
}

// targets appends a group's targets.
func (j *job) targets(dst []command.Target, g group) []command.Target {
	for _, i := range g.at {
		dst = append(dst, j.items[i].Target)
	}
	return dst
}
