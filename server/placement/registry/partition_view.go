package registry

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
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
	// If regional is set, only the partitions of the region may receive objects.
	regional bool
	region   string
}

// partitionViewFor combines the catalog's partitions with their reported statistics.
func (r *Registry) partitionViewFor(snap *catalog.Snapshot, request *routing.PlacementRequest) *partitionView {
	v := &partitionView{snap: snap, table: request.Table}
	load := r.deps.PartitionStats()
	if len(load) > 0 {
		v.load = &load[0]
	}
	v.partitions = make([]placement.Partition, len(v.snap.Partitions))
	for i, p := range v.snap.Partitions {
		if j, ok := slices.BinarySearchFunc(load, uint32(p.ID), func(l placement.Partition, id uint32) int { return cmp.Compare(l.ID, id) }); ok {
			v.partitions[i] = load[j]
		}
		v.partitions[i].ID, v.partitions[i].Labels = uint32(p.ID), p.AllLabels()
		v.partitions[i].RaftGroup, v.partitions[i].Capacity = uint32(p.RaftGroup), p.Capacity
	}
	for i := range v.partitions {
		p := &v.partitions[i]
		p.Bytes += request.Shifts[object.PartitionID(p.ID)]
		_, ok := v.allowsAt(i, 0)
		p.Closed = !ok
	}
	return v
}

// restrictTo closes the partitions that are not in a region.
func (v *partitionView) restrictTo(region string) {
	v.regional, v.region = true, region
	for i := range v.partitions {
		_, ok := v.allowsAt(i, 0)
		v.partitions[i].Closed = !ok
	}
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
	if why, ok := v.snap.Allows(v.table, "", p); !ok {
		return why, false
	}
	if v.regional { // the table may have the requirement only from other tables of its placement groups
		if why, ok := v.snap.Cluster.InRegion(p, v.region); !ok {
			return why, false
		}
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
		} else if v.regional && p.Region() == v.region { // the most useful reason, so it comes first
			reasons = slices.Insert(reasons[:min(len(reasons), 4)], 0, why)
		} else if len(reasons) < 5 {
			reasons = append(reasons, why)
		}
	}
	if len(may) > 0 {
		return v.byKey(request.Rows[i], may), nil
	}
	detail := sentence(strings.Join(reasons, "; "))
	if v.regional {
		return 0, pgerror.New(pgerror.ObjectNotInPrerequisiteState, "no partition in region %q can accept objects of table %q", v.region, v.table.Name).
			WithDetail("%s", detail).WithHint("Use ALTER PARTITION ... SET (require = ...) to assign a partition to the region. ssmr.residency lists the replicas that still have to move.")
	}
	return 0, pgerror.New(pgerror.ObjectNotInPrerequisiteState, "no partition can accept objects of table %q", v.table.Name).WithDetail("%s", detail)
}

// byKey picks one of the partitions by a hash of the row's key, or of the key of its placement group.
func (v *partitionView) byKey(row []datum.Datum, partitions []object.PartitionID) object.PartitionID {
	key := v.table.PrimaryKey
	if v.table.Grouped() {
		key = key[:v.table.Placement.Group.Columns]
	}
	var encoded []byte
	for _, c := range key {
		encoded = datum.AppendDatum(encoded, row[c])
	}
	return partitions[int(catalog.HashSlot(string(encoded)))%len(partitions)]
}

// withAllowedHomes returns a request in which each home that may not receive objects is replaced by an allowed
// partition. Policies that place by hash then respect the table's requirements without knowing them.
func (v *partitionView) withAllowedHomes(request *routing.PlacementRequest) *routing.PlacementRequest {
	var may []object.PartitionID
	for i := range v.partitions {
		if !v.partitions[i].Closed {
			may = append(may, object.PartitionID(v.partitions[i].ID))
		}
	}
	if len(may) == 0 {
		return request
	}
	adapted := *request
	adapted.Homes = slices.Clone(request.Homes)
	for i, home := range adapted.Homes {
		if _, allowed := slices.BinarySearch(may, home); !allowed {
			adapted.Homes[i] = v.byKey(request.Rows[i], may)
		}
	}
	return &adapted
}
