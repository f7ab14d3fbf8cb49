package execute

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/plan"
)

// A deferred constraint is checked at commit. Until then the transaction keeps records for it: the keys that were
// referenced or removed (for a foreign key), or the rows that were written (for a unique constraint).
//
// The check looks only at the final state. A key is valid if it has a parent row or if no row references it. A row
// is valid if it owns its index entry. It is therefore harmless to keep the record of a write that was rolled back
// to a savepoint. A record that passes its check while a savepoint exists must be kept, because a rollback may undo
// the write that made it valid.

// deferredChecks holds the constraint checks that a transaction has deferred.
type deferredChecks struct {
	tx         *Transaction
	pending    map[object.OID]*deferredConstraint // checks pending until COMMIT
	checked    []checkedConstraint                // checks that passed after a savepoint, oldest first
	bytes      int64                              // memory size of pending and checked
	settings   *Settings                          // settings of the first statement that deferred a check
	modes      constraintModes
	savedModes []constraintModes // value of modes at each savepoint
}

// deferredConstraint holds the pending checks of one deferred constraint.
type deferredConstraint struct {
	table object.OID
	keys  map[deferredKey]struct{}
}

// checkedConstraint is a deferred constraint that has passed its check. The field savepoints is the number of
// savepoints that existed at that time.
type checkedConstraint struct {
	*deferredConstraint
	id         object.OID
	savepoints int
}

// deferredKey identifies one pending check: a foreign key value, or a row of a unique constraint.
type deferredKey struct {
	values string    // an encoded tuple, in the order of the foreign key's columns
	lost   bool      // the parent row was deleted or its key changed
	row    object.ID // set only for a unique constraint
	entry  object.ID // the row's previous index entry; empty if it had none
}

func (k *deferredKey) size() int64 { return int64(len(k.values)+len(k.row)+len(k.entry)) + 96 }

// constraintModes holds the effect of SET CONSTRAINTS. A value is immutable once in use, because savepoints keep
// copies of it.
type constraintModes struct {
	all   *bool               // set by SET CONSTRAINTS ALL; nil means each constraint's default
	named map[object.OID]bool // per-constraint settings, which override all
}

// defers reports whether a constraint is currently deferred beyond the end of the statement.
func (dc *deferredChecks) defers(constraint object.OID, deferrable, deferred bool) bool {
	if dc.tx.singleStatement || !deferrable {
		return false
	}
	if now, ok := dc.modes.named[constraint]; ok {
		return now
	}
	if dc.modes.all != nil {
		return *dc.modes.all
	}
	return deferred
}

// deferCheck records a pending check of a deferred constraint. It charges the memory immediately, because each of
// many constraints keeps its own copy of the key.
func (ce *constraintEnforcer) deferCheck(ctx context.Context, table *catalog.Table, constraint object.OID, key deferredKey) error {
	t := ce.e.tx
	if len(t.deferred.pending) == 0 {
		t.deferred.pending = make(map[object.OID]*deferredConstraint)
		settings := *ce.e.settings // copied, because e.settings is valid only until e is closed
		t.deferred.settings = &settings
	}
	d := t.deferred.pending[constraint]
	if d == nil {
		d = &deferredConstraint{table: table.OID, keys: make(map[deferredKey]struct{})}
		t.deferred.pending[constraint] = d
	}
	if _, ok := d.keys[key]; !ok {
		d.keys[key] = struct{}{}
		t.deferred.bytes += key.size()
	}
	return t.chargeMemory(ctx)
}

// deferKey records a pending check of one foreign key value.
func (ce *constraintEnforcer) deferKey(ctx context.Context, child *catalog.Table, k *catalog.ForeignKey, key foreignKeyValue) error {
	tuple, err := datum.AppendTupleCancelable(ctx, nil, key.values)
	if err != nil {
		return interrupt.Cause(ctx, err)
	}
	return ce.deferCheck(ctx, child, k.OID, deferredKey{values: string(tuple), lost: key.fromParent})
}

// SetConstraints implements SET CONSTRAINTS for the given constraints, or for all if keys is nil. Constraints that
// become immediate are checked now.
func (t *Transaction) SetConstraints(ctx context.Context, keys []object.OID, deferred bool) error {
	if t.failed != nil {
		return t.failed
	}
	if keys == nil {
		t.deferred.modes = constraintModes{all: &deferred}
	} else {
		named := maps.Clone(t.deferred.modes.named)
		if named == nil {
			named = make(map[object.OID]bool)
		}
		for _, k := range keys {
			named[k] = deferred
		}
		t.deferred.modes.named = named
	}
	if err := t.triggers.fireDeferred(ctx, false); err != nil {
		return err
	}
	return t.deferred.check(ctx, false)
}

// check runs the pending checks of deferred constraints. If all is false, it runs only the checks of constraints
// that are no longer deferred. It retries if the table at the other end of a foreign key has been altered.
func (dc *deferredChecks) check(ctx context.Context, all bool) error {
	t := dc.tx
	for round := 1; ; round++ {
		table, err := dc.checkOnce(ctx, all)
		if !errors.Is(err, routing.ErrReplan) {
			return err
		}
		if round == t.x.cfg.MaxRounds {
			return t.fail(errTableChanged(table.Name))
		}
		if err := t.x.deps.Catalog.Refresh(ctx); err != nil {
			return t.x.router.OracleError(ctx, err)
		}
	}
}

// checkOnce makes one attempt for dc.check. On error it also returns the table of the failing constraint.
func (dc *deferredChecks) checkOnce(ctx context.Context, all bool) (*catalog.Table, error) {
	for _, id := range slices.Sorted(maps.Keys(dc.pending)) {
		d := dc.pending[id]
		table, x, k := dc.constraint(id, d.table)
		var err error
		switch {
		case x != nil && (all || !dc.defers(id, x.Deferrable, x.Deferred)):
			err = dc.checkRows(ctx, table, x, d)
		case k != nil && (all || !dc.defers(id, k.Deferrable, k.Deferred)):
			err = dc.checkParents(ctx, table, k, d)
		case x != nil || k != nil:
			continue
		}
		if err != nil {
			return table, err
		}
		dc.noteChecked(id, d)
	}
	return nil, nil
}

// checkBeforeRewrite runs the pending checks of foreign keys whose columns are about to get new values or types,
// because the recorded key values would be meaningless afterwards. It marks each foreign key as checked even if
// nothing was pending for it. That mark makes a ROLLBACK TO an earlier savepoint discard the key values that are
// recorded after the rewrite, which have the new types.
func (dc *deferredChecks) checkBeforeRewrite(ctx context.Context, keys []object.OID) error {
	for _, id := range keys {
		d := cmp.Or(dc.pending[id], &deferredConstraint{})
		if table, _, k := dc.constraint(id, d.table); k != nil {
			if err := dc.checkParents(ctx, table, k, d); err != nil {
				return err
			}
		}
		dc.noteChecked(id, d)
	}
	return nil
}

// noteChecked records that the pending checks of a constraint have passed.
func (dc *deferredChecks) noteChecked(id object.OID, d *deferredConstraint) {
	delete(dc.pending, id)
	dc.checked = append(dc.checked, checkedConstraint{d, id, dc.tx.readWriteSet.Savepoints()})
	dc.releaseChecked(dc.tx.readWriteSet.Savepoints())
}

// forget stops counting the memory of checks that are no longer needed.
func (dc *deferredChecks) forget(d *deferredConstraint) {
	for key := range d.keys {
		dc.bytes -= key.size()
	}
}

// releaseChecked updates dc.checked after savepoints were released, so that no entry counts more savepoints than
// remain. If no savepoint remains, it discards all entries.
func (dc *deferredChecks) releaseChecked(savepoints int) {
	if savepoints > 0 {
		for i := len(dc.checked) - 1; i >= 0 && dc.checked[i].savepoints > savepoints; i-- {
			dc.checked[i].savepoints = savepoints
		}
		return
	}
	for _, c := range dc.checked {
		dc.forget(c.deferredConstraint)
	}
	dc.checked = nil
}

// savepoint records the constraint modes for a new savepoint.
func (dc *deferredChecks) savepoint() { dc.savedModes = append(dc.savedModes, dc.modes) }

// release is called after RELEASE SAVEPOINT, with the number of savepoints that remain. It discards the state that
// was kept for the released savepoints.
func (dc *deferredChecks) release(savepoints int) {
	dc.releaseChecked(savepoints)
	dc.savedModes = dc.savedModes[:savepoints]
}

// rollbackTo handles a rollback to the savepoint with the given number, counting from 1. Checks that passed after
// the savepoint become pending again. If the same constraint has collected new pending checks since it passed, the
// new ones are discarded, because the writes that caused them were rolled back.
func (dc *deferredChecks) rollbackTo(savepoints int) {
	dc.savedModes = dc.savedModes[:savepoints]
	dc.modes = dc.savedModes[savepoints-1]
	for n := len(dc.checked); n > 0 && dc.checked[n-1].savepoints >= savepoints; n-- {
		c := dc.checked[n-1]
		dc.checked = dc.checked[:n-1]
		if later := dc.pending[c.id]; later != nil {
			dc.forget(later)
			delete(dc.pending, c.id)
		}
		if len(c.keys) > 0 {
			dc.pending[c.id] = c.deferredConstraint
		}
	}
}

// constraint looks up a deferred constraint by OID. Both x and k are nil if it has been dropped.
func (dc *deferredChecks) constraint(id, table object.OID) (_ *catalog.Table, x *catalog.Index, k *catalog.ForeignKey) {
	in := dc.tx.Catalog().TableByOID(table)
	if in == nil {
		return nil, nil, nil
	}
	for i := range in.Indexes {
		if in.Indexes[i].OID == id {
			return in, &in.Indexes[i], nil
		}
	}
	for i := range in.ForeignKeys {
		if k := &in.ForeignKeys[i]; k.OID == id {
			return in, nil, k
		}
	}
	return in, nil, nil
}

// newCheckExecution returns an execution for checking constraints on the given tables. The caller must close it.
func (dc *deferredChecks) newCheckExecution(ctx context.Context, tables ...*catalog.Table) (*Execution, error) {
	e := dc.tx.x.execution(ctx, &plan.Plan{Tables: tables}, dc.settings, dc.tx)
	e.prepare()
	e.recordDeferredCheck()
	if err := dc.tx.schema.installDescriptors(ctx, tables); err != nil {
		e.Close()
		return nil, err
	}
	return e, nil
}

// checkParents runs the pending checks of a foreign key, in batches.
func (dc *deferredChecks) checkParents(ctx context.Context, child *catalog.Table, k *catalog.ForeignKey, d *deferredConstraint) error {
	keys, err := interrupt.Sorted(ctx, maps.Keys(d.keys), func(a, b deferredKey) int { return cmp.Compare(a.values, b.values) })
	if err != nil {
		return err
	}
	for some := range slices.Chunk(keys, buildBatchRows) {
		if err := dc.checkKeys(ctx, child, k, some); err != nil {
			return err
		}
	}
	return nil
}

// checkKeys checks one batch of foreign key values. Usually all have a parent row. For values without one, it
// searches for rows that still reference them.
func (dc *deferredChecks) checkKeys(ctx context.Context, child *catalog.Table, k *catalog.ForeignKey, keys []deferredKey) error {
	parent := dc.tx.Catalog().TableByOID(k.Parent)
	e, err := dc.newCheckExecution(ctx, child, parent)
	if err != nil {
		return err
	}
	defer e.Close()
	if err := e.held.Add(ctx, int64(len(keys)*len(k.Columns))*datum.SlotBytes); err != nil {
		return e.toClient(err)
	}
	list := make([]foreignKeyValue, len(keys))
	for i, key := range keys {
		values, err := datum.DecodeTupleCancelable(ctx, []byte(key.values), nil)
		if err != nil || len(values) != len(k.Columns) {
			return interrupt.Cause(ctx, internalError("invalid deferred key: %v", err))
		}
		list[i] = foreignKeyValue{values, key.lost}
	}
	orphan, err := e.constraints.lockParents(ctx, child, k, len(list), func(i int) foreignKeyValue { return list[i] })
	if orphan < 0 || err != nil {
		return e.toClient(err)
	}
	for _, key := range list {
		if err := e.constraints.rejectOrphans(ctx, child, k, key); err != nil {
			return e.toClient(err)
		}
	}
	return nil
}

// rejectOrphans fails if key has no parent row and some row references it. It looks up the parent before it searches
// for referencing rows, for two reasons. The lookup is cheaper than the search. And if the lookup finds that the
// parent was deleted, a search that runs afterwards cannot find child rows that were deleted together with the
// parent.
func (ce *constraintEnforcer) rejectOrphans(ctx context.Context, child *catalog.Table, k *catalog.ForeignKey, key foreignKeyValue) error {
	if has, err := ce.hasParent(ctx, child, k, key); has || err != nil {
		return err
	}
	parent := ce.e.catalog().TableByOID(k.Parent)
	return ce.applyReferentialAction(ctx, parent, catalog.ReferencingKey{Table: child, Key: k}, catalog.NoAction, removedParentKey{old: key.values, neverExisted: !key.fromParent})
}

func isForeignKeyViolation(err error) bool {
	failed := pgerror.As(err)
	return failed != nil && failed.Code == pgerror.ForeignKeyViolation
}
