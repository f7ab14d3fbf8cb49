package state

import (
	"slices"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/privilege"
)

// A job that drops an object may publish while a GRANT on it is prepared. The GRANT's delta would then precede the job's in the
// history but follow it in the catalog, and bring the object's entry back.
func TestGrantOnObjectThatJobDrops(t *testing.T) {
	for _, dropsTable := range []bool{false, true} {
		w, c := newCapturingWorld(t)
		g := w.group
		table, sequence := w.createSerialTable()
		next := *table
		next.Columns = slices.Clone(table.Columns)
		next.Columns[2] = catalog.Column{Name: "n", Type: table.Columns[2].Type, Dropped: true}
		var drop Command = &alterTable{Request: RequestID{30}, Change: catalog.TableChange{Base: refOf(table), Table: &next}}
		granted := *g.machine.Snapshot().Entry(sequence.OID, catalog.SequenceClass)
		if dropsTable {
			drop = &dropTables{Request: RequestID{30}, Drop: catalog.DropRequest{Tables: []catalog.TableRef{refOf(table)}}}
			granted = *g.machine.Snapshot().Entry(table.OID, catalog.TableClass)
		}
		started := g.apply(drop)[0].(SchemaChangeResult).Request
		if started.Err != nil {
			t.Fatal(started.Err)
		}

		txn := object.TransactionID{Node: "a", Incarnation: 1, Sequence: 1}
		g.apply(&claimForCatalogTxn{Request: RequestID{31}, Claim: ClaimRequest{Txn: txn, First: true}})
		granted.ACL = privilege.ACL{{Grantee: privilege.Public, Grantor: granted.Owner, Rights: privilege.Select}}
		granted.Version++
		private := *g.machine.Snapshot()
		private.PutEntry(&granted)
		changes := PreparedChanges{Txn: txn, Delta: DiffCatalogs(g.machine.Snapshot(), &private), Decision: 1}
		waits := g.apply(&prepareCatalogTxn{Request: RequestID{32}, Preparation: changes})[0].(SchemaChangeResult).Busy
		committed := g.clock.Last() + hlc.Tick
		g.clock.Raise(committed + 10*hlc.Tick)
		w.finishJob(started.Job)
		g.apply(&FinalizeCatalogTxn{Txn: txn, Commit: !waits, Timestamp: committed})

		snap, err := g.machine.CatalogAt(c.Position, g.clock.Last())
		if err != nil {
			t.Fatal(err)
		}
		page, err := g.machine.CatalogHistory(c.Position, g.clock.Last())
		for i := 0; i < len(page.Deltas) && err == nil; i++ {
			var d *CatalogDelta
			if d, err = DecodeDelta(page.Deltas[i].Delta); err == nil {
				snap, err = d.Apply(snap)
			}
		}
		if err != nil {
			t.Fatal(err)
		}
		if archived, current := snap.Entries.Get(granted.OID), g.machine.Snapshot().Entries.Get(granted.OID); archived != nil || current != nil {
			t.Errorf("dropsTable is %t: the dropped object has the entry %v in the history, and %v in the catalog", dropsTable, archived, current)
		}
	}
}

// SET SCHEMA takes the name of a table's placement groups into the other schema.
func TestSetSchemaRacesForGroupName(t *testing.T) {
	for _, createsFirst := range []bool{true, false} {
		w := newWorld(t)
		g := w.group
		g.apply(&changeSchema{Request: RequestID{10}, Change: catalog.SchemaChange{Schema: catalog.Schema{Name: "other"}}})
		other := g.machine.Snapshot().Schema("other").ID
		create := func(request byte, name string, schema object.OID) SchemaChangeResult {
			spec := tableSpec(name, false)
			spec.Table.Schema, spec.Table.Placement.Group = schema, catalog.PlacementGroup{Name: "shops", Columns: 1}
			return g.apply(&CreateTable{Request: RequestID{request}, Spec: spec})[0].(SchemaChangeResult)
		}
		base := g.machine.Table(create(11, "moved", catalog.PublicSchema).Request.Table)
		next := *base
		next.Schema = other
		move := &alterTable{Request: RequestID{12}, Change: catalog.TableChange{Base: refOf(base), Table: &next}}
		if createsFirst {
			create(13, "created", other)
		}
		job := g.apply(move)[0].(SchemaChangeResult).Request.Job
		create(13, "created", other)
		w.finishJob(job)
		created := g.machine.Table(create(13, "created", other).Request.Table)
		if moved := g.machine.Table(base.ID); moved.Schema == other && moved.Placement.Group.ID != created.Placement.Group.ID {
			t.Errorf("createsFirst is %t: two placement groups of one schema have the same name", createsFirst)
		}
	}
}

func TestOlderLocationStopsReplica(t *testing.T) {
	w := newWorld(t)
	id := w.directoryID()
	now := w.assign(id, 1).Location
	for next, fails := range map[object.Location]bool{
		now:                                      false,
		{Partition: 2, Version: now.Version + 1}: false,
		{Partition: 2, Version: now.Version}:     true,
		{Partition: 1, Version: now.Version - 1}: true,
	} {
		b := w.group.space.NewBatch()
		x := newApplyContext(&w.group.machine.st, b, w.group.index+1)
		x.directory.set(id, &directoryEntry{Location: next})
		if (x.store.err != nil) != fails {
			t.Errorf("replacing %v by %v returned %v", now, next, x.store.err)
		}
		b.Close()
	}
}
