package constraint

import (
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
	"github.com/ssmr/ssmr/planner/execute/txn/deferred"
	"github.com/ssmr/ssmr/planner/plans/plan"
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
			err = ce.deferCheck(ctx, t, x.OID, deferred.Key{Row: before, Entry: old})
		}
		if now != "" && err == nil {
			err = ce.deferCheck(ctx, t, x.OID, deferred.Key{Row: after})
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
// stale entries before it creates new ones. It also checks an exclusion constraint.
func (ce *Enforcer) CheckDeferredRows(ctx context.Context, table *catalog.Table, x *catalog.Index, keys *deferred.Keys) error {
	if x.IsExclusion() {
		return ce.checkExclusion(ctx, table, x, keys)
	}
	n, err := globalindex.New(table, x)
	if err != nil {
		return err
	}
	for _, phase := range []func(context.Context, *globalindex.Index, []deferred.Key) error{ce.dropOldEntries, ce.createMissingEntries} {
		err := keys.EachBatch(ctx, scans.RowsPerBatch(table), func(some []deferred.Key) error {
			return ce.InBatch(ctx, func() error { return phase(ctx, n, some) })
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// wroteRow reports whether the transaction has written a row of t. Deferred checks must skip the other rows. A row whose write was
// rolled back to a savepoint is no longer locked. A row of a table that has since been rewritten already has all its index entries.
func (ce *Enforcer) wroteRow(t *catalog.Table, id object.ID) bool {
	_, own := ce.Tx.ReadWriteSet().OwnWrite(id)
	return own && id.Table() == t.ID
}

// dropOldEntries deletes the previous index entries of changed rows, unless they are still needed.
func (ce *Enforcer) dropOldEntries(ctx context.Context, n *globalindex.Index, keys []deferred.Key) error {
	var old []object.ID
	for _, k := range keys {
		if k.Entry != "" && k.Entry.Table() == n.EntryTable.ID && ce.wroteRow(n.Table, k.Row) {
			old = append(old, k.Entry)
		}
	}
	return ce.dropStale(ctx, n, old)
}

// createMissingEntries creates the index entries that changed rows lack, and fails if another row has one of them.
func (ce *Enforcer) createMissingEntries(ctx context.Context, n *globalindex.Index, keys []deferred.Key) error {
	var ids []object.ID
	for _, k := range keys {
		if ce.wroteRow(n.Table, k.Row) {
			ids = append(ids, k.Row)
		}
	}
	slices.Sort(ids)
	ids = slices.Compact(ids)
	existing, err := ce.scanner.ReadByIDs(ctx, n.Table, n.Def.Reads, ids, 0)
	if err != nil {
		return err
	}
	var changes []RowChange
	for _, id := range ids {
		if existing[id] != nil {
			changes = append(changes, RowChange{New: projection.Expand(n.Table, n.Def.Reads, existing[id])})
		}
	}
	missing, taken, err := ce.RowsWithoutEntries(ctx, n.Table, n.Def, changes, 0)
	if taken != nil {
		return taken
	} else if err != nil {
		return err
	}
	return ce.MaintainIndexEntries(ctx, n.Table, n.Def, missing)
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
		if of[id], err = n.RowOf(read); err != nil {
			return err
		}
	}
	maps.DeleteFunc(of, func(_, row object.ID) bool { return !ce.wroteRow(n.Table, row) })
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
	deferred := deferred.Key{Values: string(tuple), Lost: key.FromParent}
	if key.Group != nil {
		if deferred.Entry, err = plan.PlacementGroupID(child, key.Group); err != nil {
			return err
		}
	}
	return ce.deferCheck(ctx, child, k.OID, deferred)
}

// CheckDeferredKeys checks one batch of deferred foreign key values. Usually all have a parent row. For values without one, it
// searches for rows that still reference them. The rows of a following table then join the parents that they have gained.
func (ce *Enforcer) CheckDeferredKeys(ctx context.Context, child *catalog.Table, k *catalog.ForeignKey, keys []deferred.Key) error {
	if err := ce.Held.Add(ctx, int64(len(keys)*len(k.Columns))*datum.SlotBytes); err != nil {
		return err
	}
	var lost, assigned []removedParentKey // kept apart, because a search takes keys of one kind
	for _, key := range keys {
		values, err := decodeKey(ctx, k, key)
		if err != nil {
			return err
		}
		var group []datum.Datum
		if key.Row == "" { // the Entry of orphans is not their current placement group
			if group, err = decodeGroup(child, key.Entry); err != nil {
				return err
			}
		}
		if key.Lost {
			lost = append(lost, removedParentKey{old: values, group: group})
		} else {
			assigned = append(assigned, removedParentKey{old: values, group: group, neverExisted: true})
		}
	}
	err := ce.rejectOrphans(ctx, catalog.ReferencingKey{Table: child, Key: k}, append(assigned, lost...))
	if err != nil || k.OID != child.Placement.Follow {
		return err
	}
	_, err = ce.regroupOrphans(ctx, strayRows{table: child}, keys)
	return err
}

func decodeKey(ctx context.Context, k *catalog.ForeignKey, key deferred.Key) ([]datum.Datum, error) {
	values, err := datum.DecodeTupleCancelable(ctx, []byte(key.Values), nil)
	if err != nil || len(values) != len(k.Columns) {
		return nil, interrupt.Cause(ctx, fmt.Errorf("constraint: invalid deferred key: %v", err))
	}
	return values, nil
}

func (ce *Enforcer) deferCheck(ctx context.Context, t *catalog.Table, constraint object.OID, key deferred.Key) error {
	return ce.Tx.Deferred.Add(ctx, t, constraint, key, ce.writer.DeferredChecker)
}
