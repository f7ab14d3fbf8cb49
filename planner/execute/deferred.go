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

// A deferred constraint is checked at commit. Until then the transaction records the keys that were referenced or
// removed (for a foreign key) or the rows that were written (for a unique constraint). The check looks only at the
// final state. A key is valid if it has a parent row or no row references it, and a row is valid if it owns its
// index entry. Records for writes that were rolled back to a savepoint are therefore harmless. Records that were
// checked after a savepoint are kept, because a rollback may undo the write that made them valid.

// deferredConstraint holds the pending checks of one deferred constraint.
type deferredConstraint struct {
	table object.OID
	keys  map[deferredKey]struct{}
}

// checkedConstraint is a deferred constraint that passed its check while the given number of savepoints existed.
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
func (t *Transaction) defers(constraint object.OID, deferrable, deferred bool) bool {
	if t.singleStatement || !deferrable {
		return false
	}
	if now, ok := t.modes.named[constraint]; ok {
		return now
	}
	if t.modes.all != nil {
		return *t.modes.all
	}
	return deferred
}

// deferCheck records a pending check of a deferred constraint. It charges the memory immediately, because each of
// many constraints keeps its own copy of the key.
func (e *Execution) deferCheck(ctx context.Context, table *catalog.Table, constraint object.OID, key deferredKey) error {
	t := e.tx
	if len(t.deferred) == 0 {
		t.deferred = make(map[object.OID]*deferredConstraint)
		settings := *e.settings // copied, because e.settings is valid only until e is closed
		t.deferredBy = &settings
	}
	d := t.deferred[constraint]
	if d == nil {
		d = &deferredConstraint{table: table.OID, keys: make(map[deferredKey]struct{})}
		t.deferred[constraint] = d
	}
	if _, ok := d.keys[key]; !ok {
		d.keys[key] = struct{}{}
		t.deferredBytes += key.size()
	}
	return t.chargeMemory(ctx)
}

// deferKey records a pending check of one foreign key value.
func (e *Execution) deferKey(ctx context.Context, child *catalog.Table, k *catalog.ForeignKey, key foreignKeyValue) error {
	tuple, err := datum.AppendTupleCancelable(ctx, nil, key.values)
	if err != nil {
		return interrupt.Cause(ctx, err)
	}
	return e.deferCheck(ctx, child, k.OID, deferredKey{values: string(tuple), lost: key.fromParent})
}

// SetConstraints implements SET CONSTRAINTS for the given constraints, or for all if keys is nil. Constraints that
// become immediate are checked now.
func (t *Transaction) SetConstraints(ctx context.Context, keys []object.OID, deferred bool) error {
	if t.failed != nil {
		return t.failed
	}
	if keys == nil {
		t.modes = constraintModes{all: &deferred}
	} else {
		named := maps.Clone(t.modes.named)
		if named == nil {
			named = make(map[object.OID]bool)
		}
		for _, k := range keys {
			named[k] = deferred
		}
		t.modes.named = named
	}
	return t.checkDeferred(ctx, false)
}

// checkDeferred runs the pending checks of all deferred constraints, or, if all is false, of those that are no
// longer deferred. It retries if the table at the other end of a foreign key has been altered.
func (t *Transaction) checkDeferred(ctx context.Context, all bool) error {
	for round := 1; ; round++ {
		table, err := t.checkDeferredOnce(ctx, all)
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

// checkDeferredOnce is one attempt of checkDeferred. On error it also returns the table of the failing constraint.
func (t *Transaction) checkDeferredOnce(ctx context.Context, all bool) (*catalog.Table, error) {
	for _, id := range slices.Sorted(maps.Keys(t.deferred)) {
		d := t.deferred[id]
		table, x, k := t.constraint(id, d.table)
		var err error
		switch {
		case x != nil && (all || !t.defers(id, x.Deferrable, x.Deferred)):
			err = t.checkRows(ctx, table, x, d)
		case k != nil && (all || !t.defers(id, k.Deferrable, k.Deferred)):
			err = t.checkParents(ctx, table, k, d)
		case x != nil || k != nil:
			continue
		}
		if err != nil {
			return table, err
		}
		t.noteChecked(id, d)
	}
	return nil, nil
}

// checkBeforeRewrite runs the pending checks of foreign keys whose columns are about to get new values or types,
// which would make the recorded keys meaningless. It records a check even if no key is pending, so that ROLLBACK TO
// discards keys recorded with the new types.
func (t *Transaction) checkBeforeRewrite(ctx context.Context, keys []object.OID) error {
	for _, id := range keys {
		d := cmp.Or(t.deferred[id], &deferredConstraint{})
		if table, _, k := t.constraint(id, d.table); k != nil {
			if err := t.checkParents(ctx, table, k, d); err != nil {
				return err
			}
		}
		t.noteChecked(id, d)
	}
	return nil
}

// noteChecked records that the pending checks of a constraint have passed.
func (t *Transaction) noteChecked(id object.OID, d *deferredConstraint) {
	delete(t.deferred, id)
	t.checked = append(t.checked, checkedConstraint{d, id, t.readWriteSet.Savepoints()})
	t.releaseChecked(t.readWriteSet.Savepoints())
}

// forget stops counting the memory of checks that are no longer needed.
func (t *Transaction) forget(d *deferredConstraint) {
	for key := range d.keys {
		t.deferredBytes -= key.size()
	}
}

// releaseChecked adjusts the passed checks to the number of remaining savepoints. If none remains, it discards
// them.
func (t *Transaction) releaseChecked(savepoints int) {
	if savepoints > 0 {
		for i := len(t.checked) - 1; i >= 0 && t.checked[i].savepoints > savepoints; i-- {
			t.checked[i].savepoints = savepoints
		}
		return
	}
	for _, c := range t.checked {
		t.forget(c.deferredConstraint)
	}
	t.checked = nil
}

// deferAgain handles a rollback to the given savepoint: checks that passed after the savepoint become pending
// again. Checks recorded after those are discarded, because their writes were rolled back.
func (t *Transaction) deferAgain(savepoints int) {
	for n := len(t.checked); n > 0 && t.checked[n-1].savepoints >= savepoints; n-- {
		c := t.checked[n-1]
		t.checked = t.checked[:n-1]
		if later := t.deferred[c.id]; later != nil {
			t.forget(later)
			delete(t.deferred, c.id)
		}
		if len(c.keys) > 0 {
			t.deferred[c.id] = c.deferredConstraint
		}
	}
}

// constraint looks up a deferred constraint by OID. Both x and k are nil if it has been dropped.
func (t *Transaction) constraint(id, table object.OID) (_ *catalog.Table, x *catalog.Index, k *catalog.ForeignKey) {
	in := t.Catalog().TableByOID(table)
	if in == nil {
		return nil, nil, nil
	}
	for i := range in.Indexes {
		if in.Indexes[i].OID == id {
			return in, &in.Indexes[i], nil
		}
	}
	for i := range in.ForeignKeys {
		if k := &in.ForeignKeys[i]; k.OID == id && t.Catalog().TableByOID(k.Parent) != nil {
			return in, nil, k
		}
	}
	return in, nil, nil
}

// newCheckExecution returns an execution for checking constraints on the given tables. The caller must close it.
func (t *Transaction) newCheckExecution(ctx context.Context, tables ...*catalog.Table) (*Execution, error) {
	e := t.x.execution(ctx, &plan.Plan{Tables: tables}, t.deferredBy, t)
	e.prepare()
	if err := t.installDescriptors(ctx, tables); err != nil {
		e.Close()
		return nil, err
	}
	return e, nil
}

// checkParents runs the pending checks of a foreign key, in batches.
func (t *Transaction) checkParents(ctx context.Context, child *catalog.Table, k *catalog.ForeignKey, d *deferredConstraint) error {
	keys, err := interrupt.Sorted(ctx, maps.Keys(d.keys), func(a, b deferredKey) int { return cmp.Compare(a.values, b.values) })
	if err != nil {
		return err
	}
	for some := range slices.Chunk(keys, buildBatchRows) {
		if err := t.checkKeys(ctx, child, k, some); err != nil {
			return err
		}
	}
	return nil
}

// checkKeys checks one batch of foreign key values. Usually all have a parent row. For values without one, it
// searches for rows that still reference them.
func (t *Transaction) checkKeys(ctx context.Context, child *catalog.Table, k *catalog.ForeignKey, keys []deferredKey) error {
	parent := t.Catalog().TableByOID(k.Parent)
	e, err := t.newCheckExecution(ctx, child, parent)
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
	orphan, err := e.lockParents(ctx, child, k, len(list), func(i int) foreignKeyValue { return list[i] })
	if orphan < 0 || err != nil {
		return e.toClient(err)
	}
	for _, key := range list {
		if err := e.rejectOrphans(ctx, child, k, key); err != nil {
			return e.toClient(err)
		}
	}
	return nil
}

// rejectOrphans fails if any row references a key that has no parent row. It looks for the parent first, because
// that is cheap, and because rows deleted together with the parent are gone by then.
func (e *Execution) rejectOrphans(ctx context.Context, child *catalog.Table, k *catalog.ForeignKey, key foreignKeyValue) error {
	if has, err := e.hasParent(ctx, child, k, key); has || err != nil {
		return err
	}
	parent := e.catalog().TableByOID(k.Parent)
	return e.applyReferentialAction(ctx, parent, catalog.ReferencingKey{Table: child, Key: k}, catalog.NoAction, removedParentKey{old: key.values, neverExisted: !key.fromParent})
}

func isForeignKeyViolation(err error) bool {
	failed := pgerror.As(err)
	return failed != nil && failed.Code == pgerror.ForeignKeyViolation
}
