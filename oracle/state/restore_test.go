package state

import (
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/object"
)

// A restore aborts after the rows of another transaction have committed, but before the oracle has published that transaction's
// new schema. Both replace the list of schemas, and the history orders them by their timestamps.
func TestRestoreAbortsWhileSchemaIsPrepared(t *testing.T) {
	w, consumer := newCapturingWorld(t)
	g := w.group
	request := byte(20)
	begin := func(sequence uint64) (object.TransactionID, object.OID) {
		request++
		txn := object.TransactionID{Node: "a", Incarnation: 1, Sequence: sequence}
		claim := &claimForCatalogTxn{Request: RequestID{request}, Claim: ClaimRequest{Txn: txn, First: true, OIDs: 4}}
		return txn, g.apply(claim)[0].(SchemaChangeResult).Request.Reserved.OID
	}
	prepare := func(p *PreparedChanges) {
		request++
		result := g.apply(&prepareCatalogTxn{Request: RequestID{request}, Preparation: *p})[0].(SchemaChangeResult)
		if result.Busy || result.Request.Stale || result.Request.Err != nil {
			t.Fatalf("prepare returned %+v", result)
		}
	}

	restore, staged := begin(1)
	base := g.machine.Snapshot()
	schemas := []catalog.Schema{{ID: staged, Name: "staged", Database: staged + 1}}
	prepare(RestoreChanges(restore, RestoreStage, base, &catalog.StagingStep{Schemas: schemas}))

	txn, created := begin(2)
	base = g.machine.Snapshot()
	private := *base
	private.Schemas.Put(catalog.Schema{ID: created, Name: "created"})
	prepare(&PreparedChanges{Txn: txn, Delta: DiffCatalogs(base, &private), Decision: 1})
	committed := g.clock.Last() + 10*hlc.Tick
	g.clock.Raise(committed + 10*hlc.Tick)

	g.apply(&FinalizeCatalogTxn{Txn: restore})
	g.apply(&FinalizeCatalogTxn{Txn: txn, Commit: true, Timestamp: committed})
	g.apply(&FinalizeCatalogTxn{Txn: restore, Orphaned: true}) // the leader does this for a transaction without heartbeats

	check := func(name string, snap *catalog.Snapshot) {
		t.Helper()
		if snap.SchemaByID(created) == nil {
			t.Errorf("%s lacks the schema that was committed", name)
		}
		if snap.SchemaByID(staged) != nil {
			t.Errorf("%s has the schema of the aborted restore", name)
		}
	}
	check("the current catalog", g.machine.Snapshot())
	snap, err := g.machine.CatalogAt(consumer.Position, g.clock.Last())
	if err != nil {
		t.Fatal(err)
	}
	page, err := g.machine.CatalogHistory(consumer.Position, g.clock.Last())
	if err != nil {
		t.Fatal(err)
	}
	for _, next := range page.Deltas {
		d, err := DecodeDelta(next.Delta)
		if err == nil {
			snap, err = d.Apply(snap)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	check("the catalog of a reader of the change log", snap)
}
