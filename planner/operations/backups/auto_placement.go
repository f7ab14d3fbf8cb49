package backups

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

// assignSlots gives the databases of the image their hash slots in this cluster, and adapts their auto tables.
func (r *restoreRun) assignSlots(ctx context.Context, snap *catalog.Snapshot) {
	byDatabase, bySchema := make(map[object.OID]object.HashSlot), make(map[object.OID]object.HashSlot)
	var taken []object.HashSlot
	for _, db := range r.img.Databases {
		if existing := r.existing(snap, db); existing != 0 {
			db.Slot = snap.DatabaseSlot(existing)
		} else {
			db.Slot = r.deps.Oracle.ChooseAvailableSlot(ctx, snap, taken)
		}
		byDatabase[db.OID], taken = db.Slot, append(taken, db.Slot)
	}
	for _, s := range r.img.Schemas {
		bySchema[s.ID] = byDatabase[s.Database]
	}
	for _, t := range r.img.Tables {
		if t.Placement.IsAuto() {
			t.Placement.Slot = bySchema[t.Schema]
		}
		for i := range t.Indexes {
			t.Indexes[i].EntrySlot = nil // the entries are loaded again, so they can be spread like their rows
		}
	}
	for _, t := range r.tables {
		var movedTo []object.PartitionID
		for _, p := range t.Placement.MovedTo {
			if to := t.partitions[""][p]; to != 0 {
				movedTo = append(movedTo, to)
			}
		}
		slices.Sort(movedTo)
		t.Placement.MovedTo = slices.Compact(movedTo)
	}
}
