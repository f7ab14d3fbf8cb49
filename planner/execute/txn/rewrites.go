package txn

import (
	"context"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/semantics/subtable"
)

// A table rewrite increments catalog.Table.Rewrites, which makes replication streams omit the transaction's changes of that table.
// If the transaction also changes the rows in another way, the commit restores the old value, and the streams send all changes.
// They ignore the value for a table in the change list, which has no rewritten rows.

// rowChanges says what a transaction has done to the rows of a table, apart from schema changes. Higher values take precedence.
type rowChanges uint8

const (
	rowsKept rowChanges = iota
	rowsWritten
	rowsTruncated
)

func (ts *SchemaChanges) noteRows(table object.OID, changes rowChanges) {
	if ts.rows == nil {
		ts.rows = make(map[object.OID]rowChanges)
	}
	ts.rows[table] = max(ts.rows[table], changes)
}

// noteWrites attributes the writes to t since the last schema change to ordinary statements.
func (ts *SchemaChanges) noteWrites(t *catalog.Table) {
	changes := rowsKept
	if ts.state.Set.TakeWrote(t.ID) {
		changes = rowsWritten
	}
	ts.noteRows(t.OID, changes)
}

// Altering must be called before a schema change that may write the rows of t, and done must be called after it.
func (ts *SchemaChanges) Altering(t *catalog.Table) (done func()) {
	ts.noteWrites(t)
	return func() {
		if now := ts.catalogs.Visible().TableByOID(t.OID); now != nil {
			ts.state.Set.TakeWrote(now.ID)
		}
	}
}

// NoteTruncated must be called when the transaction truncates a table.
func (ts *SchemaChanges) NoteTruncated(table object.OID) { ts.noteRows(table, rowsTruncated) }

// revealRewrites resets Table.Rewrites for the rewritten tables whose rows the transaction has also changed.
func (ts *SchemaChanges) revealRewrites(ctx context.Context, changes *ChangeList) error {
	for _, id := range slices.Sorted(maps.Keys(ts.rows)) {
		snap := ts.catalogs.Visible()
		old, now := ts.mgr.deps.Catalog.Catalog().TableByOID(id), snap.TableByOID(id)
		if old == nil || now == nil || old.Rewrites == now.Rewrites {
			continue
		}
		ts.noteWrites(now)
		if ts.rows[id] == rowsKept {
			continue
		}
		if now.ID != old.ID && ts.rows[id] == rowsWritten && !changes.Tracks(now) {
			if err := checkReload(snap.ForDatabase(ts.opts.Database), now); err != nil {
				return err
			}
		}
		next := *now
		next.Rewrites = old.Rewrites
		_, err := ts.catalogTxn.AlterTable(ctx, catalog.TableChange{Base: catalog.TableRef{ID: now.ID, Version: now.Version, Name: now.Name}, Table: &next})
		if err = ts.Finish(ctx, err); err != nil {
			return err
		}
	}
	return nil
}

// checkReload fails if t is published, and a subscriber could not follow a Truncate and the insertion of all rows. The change log
// has nothing else for a table whose storage key has changed.
func checkReload(snap *catalog.Snapshot, t *catalog.Table) error {
	const reload = catalog.TruncateEvent | catalog.InsertEvent
	referenced := slices.ContainsFunc(subtable.ReferencingKeys(snap, t), func(r catalog.ReferencingKey) bool { return r.Table.OID != t.OID })
	for _, d := range snap.Publications() {
		if _, ok := snap.Publishes(d.Publication, t); ok && (referenced || d.Publication.Events&reload != reload) {
			return pgerror.NotSupported("changing both the rows and the key or placement of table \"%s\" in one transaction", t.Name).
				WithDetail("Publication \"%s\" would have to truncate the table and send it again.", d.Name).
				WithHint("Change the rows in a separate transaction.")
		}
	}
	return nil
}
