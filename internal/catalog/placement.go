package catalog

import (
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// Slot returns the hash slot of an object of the table. With static placement the slot determines the object's home
// partition. For other tables it is just a hash of the ID.
//
// Stored data depends on this function, so its results must never change.
func (t *Table) Slot(id object.ID) object.HashSlot {
	if t.Placement.IsAuto() {
		return t.Placement.Slot
	}
	if t.InSchemaGroup() {
		return t.Placement.Schema.Slot
	}
	if len(t.Placement.Columns) == 0 {
		return HashSlot(string(id))
	}
	return t.slotOfColumns(id)
}

// HashSlot returns the slot that s hashes to.
func HashSlot(s string) object.HashSlot {
	return object.HashSlot(xxhash.Sum64String(s) % object.NumHashSlots)
}

// slotOfColumns hashes the encoded placement columns of the key. It does not hash the table ID, so rows of
// different tables with equal values are placed in the same partition.
func (t *Table) slotOfColumns(id object.ID) object.HashSlot {
	last := slices.Max(t.Placement.Columns)
	if last >= len(t.PrimaryKey) || slices.Min(t.Placement.Columns) < 0 {
		return HashSlot(string(id))
	}
	key := []byte(id.Key())
	ends := t.keyEnds(make([]int, 0, 8), key, last+1)
	if ends == nil {
		return HashSlot(string(id))
	}
	if len(t.Placement.Columns) == 1 {
		return HashSlot(string(key[ends[last]:ends[last+1]]))
	}
	hashed := make([]byte, 0, len(key))
	for _, c := range t.Placement.Columns {
		hashed = append(hashed, key[ends[c]:ends[c+1]]...)
	}
	return HashSlot(string(hashed))
}

// keyEnds finds the boundaries of the first n columns of an encoded key. It appends n+1 offsets to the given slice:
// 0, and then the end of each column. It returns nil if the key has fewer than n columns.
func (t *Table) keyEnds(ends []int, key []byte, n int) []int {
	ends = append(ends, 0)
	for i, rest := 0, key; i < n; i++ {
		_, after, err := datum.DecodeKeyPart(rest, t.Columns[t.PrimaryKey[i]].Type)
		if err != nil {
			return nil
		}
		ends = append(ends, len(key)-len(after))
		rest = after
	}
	return ends
}

// KeyTypes returns the types of the primary key, in key order.
func (t *Table) KeyTypes() []datum.Type {
	types := make([]datum.Type, len(t.PrimaryKey))
	for i, c := range t.PrimaryKey {
		types[i] = t.Columns[c].Type
	}
	return types
}

// Home returns the partition that static placement assigns to an object, with the version of that assignment. It
// returns the zero Location until the cluster is initialized.
func (s *Snapshot) Home(t *Table, id object.ID) object.Location {
	if t.ID.HoldsCopies() {
		return object.Location{Partition: id.CopyPartition()}
	}
	if p := MessagePartition(id); p != 0 {
		return object.Location{Partition: p}
	}
	slot := int(t.Slot(id))
	if slot >= len(s.Slots) {
		return object.Location{}
	}
	return s.Slots[slot]
}

// Partition returns the descriptor of a partition, or nil if there is none.
func (s *Snapshot) Partition(id object.PartitionID) *Partition {
	for i := range s.Partitions {
		if s.Partitions[i].ID == id {
			return &s.Partitions[i]
		}
	}
	return nil
}
