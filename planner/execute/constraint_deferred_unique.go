package execute

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/plan"
)

// The index entries of a deferred unique constraint are not updated until the constraint is checked, because two
// rows may temporarily have the same key. Until then the transaction does not use the index for lookups.

// deferEntries is the deferred variant of maintainIndexEntries. It records the changed rows and their previous
// index entries.
func (ce *constraintEnforcer) deferEntries(ctx context.Context, t *catalog.Table, x *catalog.Index, changes []rowChange) error {
	n, err := newGlobalIndex(t, x)
	if err != nil {
		return err
	}
	for i, c := range changes {
		if err := interrupt.Poll(ctx, i); err != nil {
			return err
		}
		old, _, err := n.chargedEntry(ctx, ce.e, c.old)
		if err != nil {
			return err
		}
		now, _, err := n.chargedEntry(ctx, ce.e, c.new)
		if err != nil {
			return err
		}
		before, err := rowID(t, c.old)
		if err != nil {
			return err
		}
		after, err := rowID(t, c.new)
		if err != nil {
			return err
		}
		if before == after && old == now {
			continue
		}
		if old != "" {
			err = ce.deferCheck(ctx, t, x.OID, deferredKey{row: before, entry: old})
		}
		if now != "" && err == nil {
			err = ce.deferCheck(ctx, t, x.OID, deferredKey{row: after})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// rowID returns the object id of a row, or an empty id if row is nil.
func rowID(t *catalog.Table, row []datum.Datum) (object.ID, error) {
	if row == nil {
		return "", nil
	}
	key := make([]datum.Datum, len(t.PrimaryKey))
	for i, k := range t.PrimaryKey {
		key[i] = row[k]
	}
	return plan.KeyOf(t, key)
}

// checkRows checks a deferred unique constraint by updating the index entries of the changed rows. It deletes all
// stale entries before it creates new ones.
func (dc *deferredChecks) checkRows(ctx context.Context, table *catalog.Table, x *catalog.Index, d *deferredConstraint) error {
	e, err := dc.newCheckExecution(ctx, table)
	if err != nil {
		return err
	}
	defer e.Close()
	n, err := newGlobalIndex(table, x)
	if err != nil {
		return err
	}
	old, rows := make(map[object.ID]bool), make(map[object.ID]bool)
	for k := range d.keys {
		if err := interrupt.Poll(ctx, len(rows)); err != nil {
			return err
		}
		// Skip two kinds of rows. A row whose write was rolled back to a savepoint is no longer locked. A row of a
		// table that has since been rewritten already has all its index entries.
		if _, own := dc.tx.readWriteSet.OwnWrite(k.row); !own || k.row.Table() != table.ID {
			continue
		}
		if rows[k.row] = true; k.entry != "" && k.entry.Table() == n.entryTable.ID {
			old[k.entry] = true
		}
	}
	stale, err := interrupt.Sorted(ctx, maps.Keys(old), cmp.Compare[object.ID])
	if err != nil {
		return err
	}
	for some := range slices.Chunk(stale, buildBatchRows) {
		if err := e.constraints.dropStale(ctx, n, some); err != nil {
			return e.toClient(err)
		}
	}
	written, err := interrupt.Sorted(ctx, maps.Keys(rows), cmp.Compare[object.ID])
	if err != nil {
		return err
	}
	for some := range slices.Chunk(written, rowsPerBatch(table)) {
		existing, err := e.scanner.readByIDs(ctx, table, x.Reads, some, 0)
		if err != nil {
			return err
		}
		var changes []rowChange
		for _, id := range some {
			if existing[id] != nil {
				changes = append(changes, rowChange{new: expandRow(table, x.Reads, existing[id])})
			}
		}
		missing, taken, err := e.constraints.rowsWithoutEntries(ctx, table, x, changes)
		if taken != nil {
			return e.toClient(taken)
		}
		if err == nil {
			err = e.constraints.maintainIndexEntries(ctx, table, x, missing)
		}
		if err != nil {
			return e.toClient(err)
		}
	}
	return nil
}

// dropStale deletes those of the given index entries that no longer match their row. It considers only rows written
// by this transaction; other transactions maintain their own entries.
func (ce *constraintEnforcer) dropStale(ctx context.Context, n *globalIndex, ids []object.ID) error {
	existing, err := ce.readEntryOwners(ctx, n, ids)
	if err != nil {
		return err
	}
	of := make(map[object.ID]object.ID, len(existing)) // maps entry id to row id
	for id, read := range existing {
		row, err := n.rowOf(read)
		if err != nil {
			return err
		}
		if _, own := ce.e.tx.readWriteSet.OwnWrite(row); own {
			of[id] = row
		}
	}
	rows, err := ce.e.scanner.readByIDs(ctx, n.table, n.index.Reads, slices.Collect(maps.Values(of)), 0)
	if err != nil {
		return err
	}
	var gone []object.ID
	for id, row := range of {
		has := object.ID("")
		if rows[row] != nil {
			if has, _, err = n.entry(&ce.e.env, expandRow(n.table, n.index.Reads, rows[row])); err != nil {
				return err
			}
		}
		if has != id {
			gone = append(gone, id)
		}
	}
	return ce.writeEntries(ctx, command.Delete, n, gone, nil)
}
