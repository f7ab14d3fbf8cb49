package constraint

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/globalindex"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// MaintainIndexEntries deletes and creates entries of a global index to match the changed rows.
func (ce *Enforcer) MaintainIndexEntries(ctx context.Context, t *catalog.Table, x *catalog.Index, changes []RowChange) error {
	return ce.maintainEntries(ctx, t, x, changes, false)
}

// maintainAcrossBatches is MaintainIndexEntries for one batch of an UPDATE. If a new key is taken, it leaves the batch's new
// entries to createBlockedEntries, because a later batch may free the key.
func (ce *Enforcer) maintainAcrossBatches(ctx context.Context, t *catalog.Table, x *catalog.Index, changes []RowChange) error {
	return ce.maintainEntries(ctx, t, x, changes, true)
}

// entriesCanWait reports whether rows may lack their entries in x until the last batch has been written. Nothing else may use
// the index in the meantime. ON UPDATE CASCADE relies on each key being free when a batch takes it (see orderCascades).
func (ce *Enforcer) entriesCanWait(c *Set, x *catalog.Index) bool {
	cascades := func(r catalog.ReferencingKey) bool {
		return r.Key.OnUpdate == catalog.Cascade && slices.ContainsFunc(r.Key.ParentColumns, func(i int) bool { return slices.Contains(x.Reads, i) })
	}
	t := c.Table
	if ce.Plan.HasModifyingCTE() || ce.Catalog().WritesCallRoutines(t) || slices.ContainsFunc(c.Referrers, cascades) {
		return false
	}
	switch ce.Plan.ExecutedPlan().Root.(type) {
	case *plan.Modify:
		return true
	case *plan.ModifyRows:
		return !ce.Plan.Routines.MayWrite()
	}
	return ce.step != nil && ce.step.cascades && !t.HasRowTriggers(catalog.BeforeTrigger, catalog.UpdateEvent)
}

// createBlockedEntries creates the index entries that maintainAcrossBatches has left out.
func (ce *Enforcer) createBlockedEntries(ctx context.Context) error {
	if ce.blocked.Len() == 0 {
		return nil
	}
	defer ce.blocked.Clear()
	return ce.eachPending(ctx, ce.blocked, func(p pending) error {
		t, x := p.of.Table, p.of.Indexes[0]
		return ce.NoteError(t, ce.MaintainIndexEntries(ctx, t, x, p.changes))
	})
}

func (ce *Enforcer) maintainEntries(ctx context.Context, t *catalog.Table, x *catalog.Index, changes []RowChange, canWait bool) error {
	n, err := globalindex.New(t, x)
	if err != nil {
		return err
	}
	var gone []removedIndexEntry
	var entering []RowChange // the rows of made, if canWait is true
	var claims []object.ID   // the keys of made that can be written before the commit
	made := make(map[object.ID][]datum.Datum)
	left := make(map[object.ID]bool) // the entries of deleted rows that stay as claims
	for i, c := range changes {
		if err := interrupt.Poll(ctx, i); err != nil {
			return err
		}
		old, before, err := ce.IndexEntry(ctx, n, c.Old)
		if err != nil {
			return err
		}
		id, values, err := ce.IndexEntry(ctx, n, c.New)
		if err != nil {
			return err
		}
		if old == id && slices.EqualFunc(before, values, datum.Equal) {
			continue
		}
		if old != "" && c.New == nil && ce.leavesClaim(n, old, before) {
			left[old] = true
		} else if old != "" {
			gone = append(gone, removedIndexEntry{old, before})
		}
		if id == "" || x.IsIn(catalog.DeleteOnly) {
			continue
		}
		if made[id] != nil {
			return n.Duplicate(values, ce.Env.Format)
		}
		if made[id] = values; canWait {
			entering = append(entering, RowChange{New: c.New})
		} else if c.Old == nil && ce.makesClaim(n, id, values) {
			claims = append(claims, id)
		}
		ce.scanner.RememberGroup(n, id, values)
	}
	ce.forgetEntries(left)
	if err := ce.deleteEntries(ctx, n, gone); err != nil {
		return err
	}
	for _, id := range ce.writer.WriteClaims(ctx, n, claims, made) {
		delete(made, id)
	}
	err = ce.CreateEntries(ctx, n, made)
	if canWait && IsUniqueViolation(err) {
		return ce.enqueue(ctx, &ce.blocked, pending{&Set{Table: t, Indexes: []*catalog.Index{x}}, entering})
	} else if err != nil {
		return err
	}
	return ce.rejectOrphanDuplicates(ctx, t, x, changes)
}

// removedIndexEntry is the entry for the old version of a row. It may not exist if the index is still being built.
type removedIndexEntry struct {
	id     object.ID
	values []datum.Datum
}

// deleteEntries deletes index entries that their rows no longer need. While a unique index is being built, an entry
// may belong to another row with the same key. Such an entry is kept.
func (ce *Enforcer) deleteEntries(ctx context.Context, n *globalindex.Index, gone []removedIndexEntry) error {
	ids := make([]object.ID, len(gone))
	for i := range gone {
		ids[i] = gone[i].id
	}
	if n.Def.Building && n.Def.Unique {
		existing, err := ce.readEntryOwners(ctx, n, ids)
		if err != nil {
			return err
		}
		ids = ids[:0]
		for _, g := range gone {
			if have := existing[g.id]; have == nil || n.SameRow(have, g.values) {
				ids = append(ids, g.id)
			}
		}
	}
	return ce.writeEntries(ctx, command.Delete, n, ids, nil)
}

// readEntryOwners reads unique index entries that may have to be deleted. While the index is being built, it also
// locks them, even absent ones, so that the build cannot create an entry for an outdated row.
func (ce *Enforcer) readEntryOwners(ctx context.Context, n *globalindex.Index, ids []object.ID) (map[object.ID][]datum.Datum, error) {
	var mode command.RowLockMode
	if n.Def.Building {
		mode = command.ForUpdate
	}
	return ce.scanner.ReadByIDs(ctx, n.EntryTable, n.RowColumns(), ids, mode)
}

// CreateEntries creates index entries for rows that the caller writes by other means. It fails on a unique violation.
func (ce *Enforcer) CreateEntries(ctx context.Context, n *globalindex.Index, values map[object.ID][]datum.Datum) error {
	return ce.writeEntries(ctx, command.Create, n, slices.Collect(maps.Keys(values)), values)
}

// writeEntries creates or deletes index entries. If an entry to be created exists, it waits for the transaction
// that is writing its row, and fails if the entry remains.
func (ce *Enforcer) writeEntries(ctx context.Context, kind command.WriteKind, n *globalindex.Index, ids []object.ID, values map[object.ID][]datum.Datum) error {
	if len(ids) == 0 {
		return nil
	}
	slices.Sort(ids)
	ids = slices.Compact(ids) // rows that a unique index build has not reached may share keys
	for {
		locked := ce.Tx.Locks.Count()
		err := ce.writer.WriteEntries(ctx, kind, n, ids, values)
		if !IsUniqueViolation(err) {
			return err
		}
		if n.HasClaims() {
			if err := ce.clearClaims(ctx, n, ids, values, locked); err != nil {
				return err
			}
			continue
		}
		existing, failure := ce.scanner.ReadByIDs(ctx, n.EntryTable, n.RowColumns(), ids, 0)
		i := slices.IndexFunc(ids, func(id object.ID) bool { return existing[id] != nil })
		if failure != nil || i < 0 {
			return cmp.Or(failure, err)
		}
		if freed, err := ce.awaitOwner(ctx, n, ids[i], existing[ids[i]], locked); err != nil {
			return err
		} else if !freed {
			return n.Duplicate(values[ids[i]], ce.Env.Format)
		}
	}
}

// awaitOwner waits for a transaction that is writing the row of an index entry, and reports whether the entry is then gone.
// It first releases the locks taken after Count returned since, because that transaction may need them.
func (ce *Enforcer) awaitOwner(ctx context.Context, n *globalindex.Index, id object.ID, values []datum.Datum, since int) (freed bool, _ error) {
	if n.Def.Building || ce.Tx.ChangesSchema() {
		return false, nil
	}
	row, err := n.RowOf(values)
	if err != nil {
		return false, err
	}
	if err := ce.Tx.Locks.UnlockOthers(ctx, since, nil); err != nil {
		return false, err
	}
	if _, err := ce.scanner.CheckKeys(ctx, n.Table, nil, []object.ID{row}, command.LockWaits); err != nil {
		return false, err
	}
	existing, err := ce.scanner.ReadByIDs(ctx, n.EntryTable, nil, []object.ID{id}, 0)
	return len(existing) == 0, err
}

// IsUniqueViolation reports whether err is a duplicate key error.
func IsUniqueViolation(err error) bool {
	failed := pgerror.As(err)
	return failed != nil && failed.Code == pgerror.UniqueViolation
}

// RowsWithoutEntries returns the rows that have no entry in an index yet. If the entry that a row needs belongs to
// another row, it returns no rows, and its second result is the unique violation. Unless lock is 0, it locks the entries.
func (ce *Enforcer) RowsWithoutEntries(ctx context.Context, t *catalog.Table, x *catalog.Index, rows []RowChange, lock command.RowLockMode) (missing []RowChange, taken *pgerror.Error, err error) {
	n, err := globalindex.New(t, x)
	if err != nil {
		return nil, nil, err
	}
	ids, values := make([]object.ID, len(rows)), make([][]datum.Datum, len(rows))
	var wanted []object.ID
	for i, c := range rows {
		if ids[i], values[i], err = ce.IndexEntry(ctx, n, c.New); err != nil {
			return nil, nil, err
		}
		if ids[i] != "" {
			wanted = append(wanted, ids[i])
		}
	}
	existing, err := ce.scanner.ReadByIDs(ctx, n.EntryTable, n.RowColumns(), wanted, lock)
	if err != nil {
		return nil, nil, err
	}
	for i, c := range rows {
		switch have := existing[ids[i]]; {
		case ids[i] == "":
		case have == nil || n.HasClaims() && !x.Building: // writeEntries checks the row of a claim
			existing[ids[i]] = values[i]
			missing = append(missing, c)
		case !n.SameRow(have, values[i]):
			return nil, n.Duplicate(values[i], ce.Env.Format), nil
		}
	}
	return missing, nil, nil
}
