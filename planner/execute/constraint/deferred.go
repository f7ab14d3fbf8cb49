package constraint

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/execute/globalindex"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/projection"
	"github.com/ssmr/ssmr/planner/execute/scans"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/plan"
)

// The index entries of a deferred unique constraint are not updated until the constraint is checked, because two
// rows may temporarily have the same key. Until then the transaction does not use the index for lookups.

// deferEntries is the deferred variant of MaintainIndexEntries. It records the changed rows and their previous
// index entries.
func (ce *Enforcer) deferEntries(ctx context.Context, t *catalog.Table, x *catalog.Index, changes []RowChange) error {
	n, err := globalindex.New(t, x)
	if err != nil {
		return err
	}
	for i, c := range changes {
		if err := interrupt.Poll(ctx, i); err != nil {
			return err
		}
		old, _, err := ce.IndexEntry(ctx, n, c.Old)
		if err != nil {
			return err
		}
		now, _, err := ce.IndexEntry(ctx, n, c.New)
		if err != nil {
			return err
		}
		before, err := rowID(t, c.Old)
		if err != nil {
			return err
		}
		after, err := rowID(t, c.New)
		if err != nil {
			return err
		}
		if before == after && old == now {
			continue
		}
		if old != "" {
			err = ce.deferCheck(ctx, t, x.OID, txn.DeferredKey{Row: before, Entry: old})
		}
		if now != "" && err == nil {
			err = ce.deferCheck(ctx, t, x.OID, txn.DeferredKey{Row: after})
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

// CheckDeferredRows checks a deferred unique constraint by updating the index entries of the changed rows. It deletes all
// stale entries before it creates new ones.
func (ce *Enforcer) CheckDeferredRows(ctx context.Context, table *catalog.Table, x *catalog.Index, keys txn.DeferredKeys) error {

	n, err := globalindex.New(table, x)
	if err != nil {
		return err
	}
	old, rows := make(map[object.ID]bool), make(map[object.ID]bool)
	for k := range keys {
		if err := interrupt.Poll(ctx, len(rows)); err != nil {
			return err
		}
		// Skip two kinds of rows. A row whose write was rolled back to a savepoint is no longer locked. A row of a
		// table that has since been rewritten already has all its index entries.
		if _, own := ce.Tx.ReadWriteSet().OwnWrite(k.Row); !own || k.Row.Table() != table.ID {
			continue
		}
		if rows[k.Row] = true; k.Entry != "" && k.Entry.Table() == n.EntryTable.ID {
			old[k.Entry] = true
		}
	}
	stale, err := interrupt.Sorted(ctx, maps.Keys(old), cmp.Compare[object.ID])
	if err != nil {
		return err
	}
	for some := range slices.Chunk(stale, scans.BatchRows) {
		if err := ce.dropStale(ctx, n, some); err != nil {
			return err
		}
	}
	written, err := interrupt.Sorted(ctx, maps.Keys(rows), cmp.Compare[object.ID])
	if err != nil {
		return err
	}
	for some := range slices.Chunk(written, scans.RowsPerBatch(table)) {
		existing, err := ce.scanner.ReadByIDs(ctx, table, x.Reads, some, 0)
		if err != nil {
			return err
		}
		var changes []RowChange
		for _, id := range some {
			if existing[id] != nil {
				changes = append(changes, RowChange{New: projection.Expand(table, x.Reads, existing[id])})
			}
		}
		missing, taken, err := ce.RowsWithoutEntries(ctx, table, x, changes)
		if taken != nil {
			return taken
		}
		if err == nil {
			err = ce.MaintainIndexEntries(ctx, table, x, missing)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// dropStale deletes those of the given index entries that no longer match their row. It considers only rows written
// by this transaction; other transactions maintain their own entries.
func (ce *Enforcer) dropStale(ctx context.Context, n *globalindex.Index, ids []object.ID) error {
	existing, err := ce.readEntryOwners(ctx, n, ids)
	if err != nil {
		return err
	}
	of := make(map[object.ID]object.ID, len(existing)) // maps entry id to row id
	for id, read := range existing {
		row, err := n.RowOf(read)
		if err != nil {
			return err
		}
		if _, own := ce.Tx.ReadWriteSet().OwnWrite(row); own {
			of[id] = row
		}
	}
	rows, err := ce.scanner.ReadByIDs(ctx, n.Table, n.Def.Reads, slices.Collect(maps.Values(of)), 0)
	if err != nil {
		return err
	}
	var gone []object.ID
	for id, row := range of {
		has := object.ID("")
		if rows[row] != nil {
			if has, _, err = n.Entry(&ce.Env, projection.Expand(n.Table, n.Def.Reads, rows[row])); err != nil {
				return err
			}
		}
		if has != id {
			gone = append(gone, id)
		}
	}
	return ce.writeEntries(ctx, command.Delete, n, gone, nil)
}

// deferKey records a pending check of one foreign key value.
func (ce *Enforcer) deferKey(ctx context.Context, child *catalog.Table, k *catalog.ForeignKey, key scans.ForeignKeyValue) error {
	tuple, err := datum.AppendTupleCancelable(ctx, nil, key.Values)
	if err != nil {
		return interrupt.Cause(ctx, err)
	}
	return ce.deferCheck(ctx, child, k.OID, txn.DeferredKey{Values: string(tuple), Lost: key.FromParent})
}

// CheckDeferredKeys checks one batch of deferred foreign key values. Usually all have a parent row. For values without one, it
// searches for rows that still reference them.
func (ce *Enforcer) CheckDeferredKeys(ctx context.Context, child *catalog.Table, k *catalog.ForeignKey, keys []txn.DeferredKey) error {

	if err := ce.Held.Add(ctx, int64(len(keys)*len(k.Columns))*datum.SlotBytes); err != nil {
		return err
	}
	var lost, assigned []removedParentKey // kept apart, because a search takes keys of one kind
	for _, key := range keys {
		values, err := datum.DecodeTupleCancelable(ctx, []byte(key.Values), nil)
		if err != nil || len(values) != len(k.Columns) {
			return interrupt.Cause(ctx, fmt.Errorf("constraint: invalid deferred key: %v", err))
		}
		if key.Lost {
			lost = append(lost, removedParentKey{old: values})
		} else {
			assigned = append(assigned, removedParentKey{old: values, neverExisted: true})
		}
	}
	return ce.rejectOrphans(ctx, catalog.ReferencingKey{Table: child, Key: k}, append(assigned, lost...))
}

func (ce *Enforcer) deferCheck(ctx context.Context, t *catalog.Table, constraint object.OID, key txn.DeferredKey) error {
	return ce.Tx.Deferred.Add(ctx, t, constraint, key, ce.writer.DeferredChecker)
}
