package catalog

import (
	"slices"
	"strconv"

	"github.com/ssmr/ssmr/internal/object"
)

// The policies that a table can get by default.
const (
	// AutoPolicy gives all rows and index entries of a table the hash slot of its database, so that one partition has the
	// whole database. oracle/DESIGN.md lists the races.
	AutoPolicy = "auto"
	// HashPolicy spreads the rows over all partitions.
	HashPolicy = "hash"
)

// AutoPlacement returns the placement of a table whose rows all have the given hash slot.
func AutoPlacement(slot object.HashSlot) Placement {
	return Placement{Policy: AutoPolicy, Static: true, Slot: slot}
}

// IsAuto reports whether the policy is AutoPolicy. A plugin that had the name before format version 12 is not static.
func (p *Placement) IsAuto() bool { return p.Static && p.Policy == AutoPolicy }

// DatabaseSlot returns the hash slot of a database's auto tables, which never changes. The initial database has slot 0. A
// database that was created before format version 12 has a hash of its OID.
func (s *Snapshot) DatabaseSlot(database object.OID) object.HashSlot {
	if DatabaseOrInitial(database) == Database {
		return 0
	}
	if d := s.Definitions.Get(database); d != nil && d.Slot != 0 {
		return d.Slot
	}
	return HashSlot(strconv.FormatUint(uint64(database), 10))
}

// SlotPartition returns the partition that has a hash slot, or 0 until the cluster is initialized.
func (s *Snapshot) SlotPartition(slot object.HashSlot) object.PartitionID {
	if int(slot) >= len(s.Slots) {
		return 0
	}
	return s.Slots[slot].Partition
}

// PartitionIDs returns the IDs of all partitions in ascending order. The caller may modify the result.
func (s *Snapshot) PartitionIDs() []object.PartitionID {
	ids := make([]object.PartitionID, len(s.Partitions))
	for i := range ids {
		ids[i] = s.Partitions[i].ID
	}
	return ids
}

// PartitionsOf returns the partitions that can have rows or index entries of the given tables, in ascending order. These
// are all partitions unless every table has AutoPolicy. The caller may modify the result.
func (s *Snapshot) PartitionsOf(tables ...*Table) (ids []object.PartitionID) {
	for _, t := range tables {
		if !t.Placement.IsAuto() || len(s.Slots) == 0 {
			return s.PartitionIDs()
		}
		ids = append(append(ids, s.SlotPartition(t.Placement.Slot)), t.Placement.MovedTo...)
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// KeepEntrySlots keeps the existing index entries of t in their partition, if t has had AutoPolicy in its version base and
// gets another policy without a rewrite.
func (t *Table) KeepEntrySlots(base *Table) {
	if !base.Placement.IsAuto() || t.Placement.IsAuto() {
		return
	}
	slot := base.Placement.Slot
	t.Indexes = slices.Clone(t.Indexes)
	for i := range t.Indexes {
		if x := &t.Indexes[i]; x.Entries != 0 {
			x.EntrySlot = &slot
		}
	}
}

// entryPlacement returns the placement of the entries of a global index.
func (t *Table) entryPlacement(x *Index) Placement {
	switch {
	case x.InGroup:
		return t.Placement
	case t.Placement.IsAuto():
		return AutoPlacement(t.Placement.Slot)
	case x.EntrySlot != nil:
		return AutoPlacement(*x.EntrySlot)
	}
	return Placement{Policy: HashPolicy, Static: true, Replicated: t.Placement.Replicated}
}
