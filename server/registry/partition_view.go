package registry

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/plugins/placement"
)

// partitionView is a snapshot of the partitions, with their availability for one table.
type partitionView struct {
	snap  *catalog.Snapshot
	table *catalog.Table
	// partitions lists all partitions with their statistics, in ascending order of ID. Those that must not receive
	// objects of the table are marked Closed.
	partitions []placement.Partition
	load       *placement.Partition // first element of the reported statistics, for cacheEpoch; nil if there are none
}

// partitionViewFor combines the catalog's partitions with their reported statistics.
func (r *Registry) partitionViewFor(request *routing.PlacementRequest) *partitionView {
	v := &partitionView{snap: r.deps.Catalog.Catalog(), table: request.Table}
	load := r.deps.PartitionStats()
	if len(load) > 0 {
		v.load = &load[0]
	}
	v.partitions = make([]placement.Partition, len(v.snap.Partitions))
	for i, p := range v.snap.Partitions {
		if j, ok := slices.BinarySearchFunc(load, uint32(p.ID), func(l placement.Partition, id uint32) int { return cmp.Compare(l.ID, id) }); ok {
			v.partitions[i] = load[j]
		}
		v.partitions[i].ID, v.partitions[i].Labels = uint32(p.ID), p.Labels
	}
	for i := range v.partitions {
		p := &v.partitions[i]
		p.Bytes += request.Shifts[object.PartitionID(p.ID)]
		_, ok := v.allowsAt(i, 0)
		p.Closed = !ok
	}
	return v
}

// allows reports whether a partition may receive an object of the given approximate size, and returns the reason if
// not. An unknown size (0) counts as one byte.
func (v *partitionView) allows(id object.PartitionID, bytes int64) (why string, ok bool) {
	i, ok := slices.BinarySearchFunc(v.snap.Partitions, id, func(p catalog.Partition, id object.PartitionID) int { return cmp.Compare(p.ID, id) })
	if !ok {
		return fmt.Sprintf("partition %d does not exist", id), false
	}
	return v.allowsAt(i, bytes)
}

// allowsAt is like allows, but takes an index into v.partitions.
func (v *partitionView) allowsAt(i int, bytes int64) (why string, ok bool) {
	p := &v.snap.Partitions[i]
	if why, ok := v.snap.Allows(v.table, p); !ok {
		return why, false
	}
	if held := v.partitions[i].Bytes; p.Capacity > 0 && held+max(bytes, 1) > p.Capacity {
		return fmt.Sprintf("partition %d is full: it holds %d of %d bytes", p.ID, held, p.Capacity), false
	}
	return "", true
}

// fallBack chooses a partition for a new object without the policy. It uses the object's home if that is allowed,
// and otherwise picks an allowed partition by a hash of the key.
func (v *partitionView) fallBack(request *routing.PlacementRequest, i int) (object.PartitionID, error) {
	home := request.Homes[i]
	if _, ok := v.allows(home, 0); ok {
		return home, nil
	}
	var may []object.PartitionID
	var reasons []string
	for i, p := range v.snap.Partitions {
		if why, ok := v.allowsAt(i, 0); ok {
			may = append(may, p.ID)
		} else if len(reasons) < 5 {
			reasons = append(reasons, why)
		}
	}
	if len(may) == 0 {
		return 0, pgerror.New(pgerror.ObjectNotInPrerequisiteState, "no partition can accept objects of table %q", v.table.Name).
			WithDetail("%s", sentence(strings.Join(reasons, "; ")))
	}
	h := fnv.New64a()
	for _, c := range v.table.PrimaryKey {
		_, _ = h.Write(datum.AppendDatum(nil, request.Rows[i][c]))
	}
	return may[h.Sum64()%uint64(len(may))], nil
}
