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
	"github.com/ssmr/ssmr/planner/plan"
)

// A deferred constraint is checked when the transaction is committed. Until then the transaction keeps what was touched: of
// a foreign key the keys that were referred to, or were lost; of a unique constraint the rows. What is checked is the state at
// the end: a key is in order if it has a parent, or if no row refers to it; a row, if it has its entry. So what a savepoint has taken back
// need not be forgotten. What was checked behind a savepoint is kept: that may take back what has put it in order.

// deferredConstraint is a constraint with what is to be checked of it.
type deferredConstraint struct {
	table object.OID
	keys  map[deferredKey]struct{}
}

// checkedConstraint is one that was found in order behind so many savepoints.
type checkedConstraint struct {
	*deferredConstraint
	id         object.OID
	savepoints int
}

// deferredKey is a key of a foreign key, or a row of a unique constraint.
type deferredKey struct {
	values string    // an encoded tuple, in the order of the foreign key's columns
	lost   bool      // its parent was deleted or changed
	row    object.ID // of a unique constraint
	entry  object.ID // that the row had; empty: none
}

func (k *deferredKey) size() int64 { return int64(len(k.values)+len(k.row)+len(k.entry)) + 96 }

// constraintModes are what SET CONSTRAINTS has said. A value is not changed once it is in use, as
// savepoints keep it.
type constraintModes struct {
	all   *bool               // of all; nil: each is as it was defined
	named map[object.OID]bool // said later than all
}

// defers reports whether a constraint is checked later than at the end of the statement.
func (t *Transaction) defers(constraint object.OID, deferrable, deferred bool) bool {
	if t.single || !deferrable {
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

// later keeps something of a deferred constraint of table for its check. It takes the memory at once: each of many constraints keeps a copy.
func (e *Execution) later(ctx context.Context, table *catalog.Table, constraint object.OID, key deferredKey) error {
	t := e.tx
	if len(t.deferred) == 0 {
		t.deferred = make(map[object.OID]*deferredConstraint)
		settings := *e.settings // those of the execution end with it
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
	return t.keep(ctx)
}

// deferKey is later of the values of a foreign key.
func (e *Execution) deferKey(ctx context.Context, child *catalog.Table, k *catalog.ForeignKey, key reference) error {
	tuple, err := datum.AppendTupleLong(ctx, nil, key.values)
	if err != nil {
		return interrupted(ctx, err)
	}
	return e.later(ctx, child, k.OID, deferredKey{values: string(tuple), lost: key.lost})
}

// SetConstraints is SET CONSTRAINTS: of some constraints, or of all where keys is nil. Those that are not
// deferred any more are checked now.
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

// checkDeferred checks deferred constraints: all of them, or those that are not deferred any more. The table at the other end of a
// foreign key may have been changed until then.
func (t *Transaction) checkDeferred(ctx context.Context, all bool) error {
	for round := 1; ; round++ {
		table, err := t.checkDeferredOnce(ctx, all)
		if !errors.Is(err, ErrReplan) {
			return err
		}
		if round == t.x.cfg.MaxRounds {
			return t.fail(errTableChanged(table.Name))
		}
		if err := t.x.deps.Catalog.Refresh(ctx); err != nil {
			return t.x.unasked(ctx, err)
		}
	}
}

// checkDeferredOnce returns an error with the table whose constraint it is about.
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

// checkBeforeRefill checks what is deferred of foreign keys whose columns are about to get other values, or types: the keys that
// are kept would mean nothing then. It notes a check also where there are none, so that ROLLBACK TO forgets those of the new types.
func (t *Transaction) checkBeforeRefill(ctx context.Context, keys []object.OID) error {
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

// noteChecked notes that what was deferred of a constraint is in order.
func (t *Transaction) noteChecked(id object.OID, d *deferredConstraint) {
	delete(t.deferred, id)
	t.checked = append(t.checked, checkedConstraint{d, id, t.print.Savepoints()})
	t.releaseChecked(t.print.Savepoints())
}

// forget gives up the memory of what is not to be checked any more.
func (t *Transaction) forget(d *deferredConstraint) {
	for key := range d.keys {
		t.deferredBytes -= key.size()
	}
}

// releaseChecked notes that so many savepoints are left. Without any, what was checked is done with.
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

// deferAgain has what was checked behind the newest of so many savepoints be checked once more. What was deferred behind
// that check has been taken back.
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

// constraint finds a deferred constraint by its number; neither x nor k where it is gone.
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

// checking makes an execution for a check of constraints between tables. The caller closes it.
func (t *Transaction) checking(ctx context.Context, tables ...*catalog.Table) (*Execution, error) {
	e := t.x.execution(ctx, &plan.Plan{Tables: tables}, t.deferredBy, t)
	e.prepare()
	if err := t.install(ctx, tables); err != nil {
		e.Close()
		return nil, err
	}
	return e, nil
}

// checkParents checks the keys of a foreign key.
func (t *Transaction) checkParents(ctx context.Context, child *catalog.Table, k *catalog.ForeignKey, d *deferredConstraint) error {
	keys, err := sorted(ctx, maps.Keys(d.keys), func(a, b deferredKey) int { return cmp.Compare(a.values, b.values) })
	if err != nil {
		return err
	}
	for some := range slices.Chunk(keys, buildAtOnce) {
		if err := t.checkKeys(ctx, child, k, some); err != nil {
			return err
		}
	}
	return nil
}

// checkKeys checks some keys of a foreign key. Most have a parent; for the others rows are looked for that
// refer to them.
func (t *Transaction) checkKeys(ctx context.Context, child *catalog.Table, k *catalog.ForeignKey, keys []deferredKey) error {
	parent := t.Catalog().TableByOID(k.Parent)
	e, err := t.checking(ctx, child, parent)
	if err != nil {
		return err
	}
	defer e.Close()
	if err := e.held.Add(ctx, int64(len(keys)*len(k.Columns))*datum.SlotBytes); err != nil {
		return e.toClient(err)
	}
	list := make([]reference, len(keys))
	for i, key := range keys {
		values, err := datum.DecodeTupleLong(ctx, []byte(key.values), nil)
		if err != nil || len(values) != len(k.Columns) {
			return interrupted(ctx, internalError("a deferred key: %v", err))
		}
		list[i] = reference{values, key.lost}
	}
	orphan, err := e.lockParents(ctx, child, k, len(list), func(i int) reference { return list[i] })
	if orphan < 0 || err != nil {
		return e.toClient(err)
	}
	for _, key := range list {
		if err := e.refuseOrphans(ctx, child, k, key); err != nil {
			return e.toClient(err)
		}
	}
	return nil
}

// refuseOrphans fails if rows refer to a key that no parent has. The parent is looked for first: that is
// cheap, and rows that went with it are gone then.
func (e *Execution) refuseOrphans(ctx context.Context, child *catalog.Table, k *catalog.ForeignKey, key reference) error {
	if has, err := e.hasParent(ctx, child, k, key); has || err != nil {
		return err
	}
	parent := e.catalog().TableByOID(k.Parent)
	return e.followParent(ctx, parent, catalog.Referrer{Table: child, Key: k}, catalog.NoAction, lostKey{old: key.values, never: !key.lost})
}

func withoutParent(err error) bool {
	failed := pgerror.As(err)
	return failed != nil && failed.Code == pgerror.ForeignKeyViolation
}
