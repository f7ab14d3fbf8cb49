// Package occupancy finds the partitions that have the tables of a catalog, without visiting every table.
package occupancy

import (
	"slices"
	"sync"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/persistent"
	"github.com/ssmr/ssmr/internal/object"
)

// Tracker counts the tables of a catalog by their placement. The cost of a call depends on the number of databases, and on the
// tables that differ from the catalog of the previous call. The zero value is ready for concurrent use.
type Tracker struct {
	mu     sync.Mutex // guards the fields below
	tables catalog.TableMap
	counts map[place]int
}

// place is what the tables of one count have in common.
type place struct {
	database object.OID // catalog.Table.Database
	schema   object.OID // set only if the descriptor names no database
	shadow   bool
	// A table is either spread over all partitions, or is in those of slot and movedTo.
	spread  bool
	slot    object.HashSlot
	movedTo object.PartitionID
}

// All is like snap.PartitionsOf for all tables that store rows. The caller may modify the result.
func (tr *Tracker) All(snap *catalog.Snapshot) []object.PartitionID {
	return tr.partitions(snap, func(place) bool { return true })
}

// OfDatabase is like All for one database, where 0 is the initial one. It omits the shadow tables of online rewrites.
func (tr *Tracker) OfDatabase(snap *catalog.Snapshot, database object.OID) []object.PartitionID {
	return tr.partitions(snap, func(p place) bool {
		if p.database != 0 {
			return !p.shadow && p.database == catalog.DatabaseOrInitial(database)
		}
		s := snap.SchemaByID(p.schema)
		return s != nil && s.Database == database
	})
}

func (tr *Tracker) partitions(snap *catalog.Snapshot, wanted func(place) bool) (ids []object.PartitionID) {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	for old, t := range persistent.Diff(tr.tables, snap.Tables) {
		tr.count(old, -1)
		tr.count(t, 1)
	}
	tr.tables = snap.Tables
	for p := range tr.counts {
		switch {
		case !wanted(p):
		case p.spread || len(snap.Slots) == 0:
			return snap.PartitionIDs()
		case p.movedTo != 0:
			ids = append(ids, p.movedTo)
		default:
			ids = append(ids, snap.SlotPartition(p.slot))
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// count adds n to the counts of t, which may be nil.
func (tr *Tracker) count(t *catalog.Table, n int) {
	if t == nil || t.IsView() {
		return
	}
	if tr.counts == nil {
		tr.counts = make(map[place]int)
	}
	p := place{database: t.Database, shadow: t.Shadow, spread: !t.Placement.IsAuto(), slot: t.Placement.Slot}
	if t.Database == 0 {
		p.schema = t.Schema
	}
	for _, p.movedTo = range append([]object.PartitionID{0}, t.Placement.MovedTo...) {
		tr.counts[p] += n
		if tr.counts[p] == 0 {
			delete(tr.counts, p)
		}
	}
}
