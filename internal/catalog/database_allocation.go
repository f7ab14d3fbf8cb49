package catalog

import (
	"cmp"
	"slices"

	"github.com/ssmr/ssmr/internal/object"
)

// Usage is the size and the load of some rows.
type Usage struct {
	Bytes int64 `json:"bytes,omitempty"`
	// Load is the number of commands and reads per second. Those with many rows count several times; see RowLoad.
	Load int64 `json:"load,omitempty"`
}

// Plus returns the sum of two usages.
func (u Usage) Plus(v Usage) Usage { return Usage{u.Bytes + v.Bytes, u.Load + v.Load} }

// RowLoad returns the CPU time of examining and writing some rows, as a number of short commands.
func RowLoad(examined, written int64) int64 { return examined/32 + written/2 }

// The split threshold if it is neither set nor measured.
const (
	defaultSplitSize = 16 << 30
	defaultSplitLoad = 1000
)

// SplitThreshold returns the size and the load above which a Raft group is worth splitting.
func (c *Cluster) SplitThreshold() Usage {
	return Usage{cmp.Or(c.Settings.SplitSize, defaultSplitSize), cmp.Or(c.Settings.SplitLoad, c.Weights.NodeCapacity/2, defaultSplitLoad)}
}

// Pressure returns u as a multiple of SplitThreshold, by size or by load, whichever is more.
func (c *Cluster) Pressure(u Usage) float64 {
	limit := c.SplitThreshold()
	return max(float64(u.Bytes)/float64(limit.Bytes), float64(u.Load)/float64(limit.Load))
}

// Weights is the sustained usage that the allocator has recorded. The values are coarse, and change rarely.
type Weights struct {
	// Spread covers all tables that are spread over the partitions.
	Spread Usage `json:"spread,omitzero"`
	// Databases covers the auto tables, by their hash slot. It omits negligible usage.
	Databases map[object.HashSlot]Usage `json:"databases,omitempty"`
	// Partitions covers the spread tables in single partitions. The recorded weights omit a partition whose usage is about
	// its share of Spread by hash slots.
	Partitions map[object.PartitionID]Usage `json:"partitions,omitempty"`
	// NodeCapacity is the load that takes all the CPU time of an average node, or 0 if it is unknown.
	NodeCapacity int64 `json:"node_capacity,omitempty"`
}

// SlotRequest chooses the hash slots of the partition that is added next. They all belong to one partition.
type SlotRequest struct {
	New   object.PartitionID `json:"new"`
	Slots []object.HashSlot  `json:"slots"`
	// Source is set instead of Slots to request a dedicated partition, which inherits the limits of Source.
	Source object.PartitionID `json:"source,omitempty"`
}

// DatabaseSlots returns the hash slots of all databases by OID. The initial database has the key 0.
func (s *Snapshot) DatabaseSlots() map[object.OID]object.HashSlot {
	slots := map[object.OID]object.HashSlot{0: s.DatabaseSlot(0)}
	for _, d := range s.Databases() {
		slots[d.OID] = s.DatabaseSlot(d.OID)
	}
	return slots
}

// The pressure that ChooseDatabaseSlot expects of a database, in addition to the recorded one. The databases that exist
// without CREATE DATABASE often stay empty, so all of them together count less than one other database.
const (
	expectedPressure        = 1.0 / 4
	expectedBuiltinPressure = 1.0 / 16
)

// expectedPressures returns the pressure of each slot that a database uses.
func (s *Snapshot) expectedPressures(taken []object.HashSlot) map[object.HashSlot]float64 {
	pressures := map[object.HashSlot]float64{s.DatabaseSlot(0): expectedBuiltinPressure}
	for _, d := range s.Databases() {
		if d.Name == MaintenanceDatabase || d.Name == TemplateDatabase {
			pressures[s.DatabaseSlot(d.OID)] += expectedBuiltinPressure
		} else {
			pressures[s.DatabaseSlot(d.OID)] += expectedPressure
		}
	}
	for _, slot := range taken {
		pressures[slot] += expectedPressure
	}
	for slot := range pressures {
		pressures[slot] += s.Cluster.Pressure(s.Cluster.Weights.Databases[slot])
	}
	return pressures
}

// ChooseDatabaseSlot returns the hash slot for a new database. It is an unused slot of an open partition if there is one.
// Partitions that require labels, are unavailable or have a pinned leader are chosen last. Otherwise the lightest preferred
// leader wins, then its lightest Raft group, and then its lightest partition.
//
// unavailable lists the Raft groups that have no leader. taken lists the slots that the caller has chosen for other databases
// that are not in s yet.
func (s *Snapshot) ChooseDatabaseSlot(unavailable []object.RaftGroupID, taken ...object.HashSlot) (chosen object.HashSlot) {
	bySlot, byPartition := s.expectedPressures(taken), make(map[object.PartitionID]float64)
	for slot, l := range s.Slots {
		byPartition[l.Partition] += bySlot[object.HashSlot(slot)]
	}
	partitions := make(map[object.PartitionID]*Partition)
	byGroup, byNode := make(map[object.RaftGroupID]float64), make(map[object.NodeID]float64)
	for i := range s.Partitions {
		p := &s.Partitions[i]
		partitions[p.ID] = p
		byGroup[p.RaftGroup] += byPartition[p.ID]
	}
	for _, g := range s.Cluster.RaftGroups {
		if g.PreferredLeader != "" {
			byNode[g.PreferredLeader] += byGroup[g.ID]
		}
	}
	var best []float64
	unlisted := new(RaftGroup)
	for i, l := range s.Slots {
		slot, p := object.HashSlot(i), partitions[l.Partition]
		if p == nil || slot == 0 { // Definition.Slot cannot store slot 0
			continue
		}
		g := cmp.Or(s.Cluster.RaftGroup(p.RaftGroup), unlisted)
		rank := []float64{
			penalty(p.Closed), bySlot[slot], penalty(len(p.Require) > 0), penalty(slices.Contains(unavailable, p.RaftGroup)), penalty(g.LeaderPinned),
			max(byNode[g.PreferredLeader], byGroup[p.RaftGroup]), byGroup[p.RaftGroup], byPartition[p.ID],
		}
		if best == nil || slices.Compare(rank, best) < 0 {
			chosen, best = slot, append(best[:0], rank...)
		}
	}
	return chosen
}

func penalty(applies bool) float64 {
	if applies {
		return 1
	}
	return 0
}
