package execute

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/plan"
)

// A constraint is added to an existing table in two steps. First it is enforced for all new writes. Then the
// existing rows are validated, a few hundred per transaction, without blocking other sessions. If a row violates
// the constraint, the constraint is removed again. An explicit transaction that alters a table holds it
// exclusively, and does all of this work inside that transaction.

// schemaPollInterval is the time between checks of a table that another session is altering.
const schemaPollInterval = 100 * time.Millisecond

// buildConstraints builds the indexes and foreign keys that a schema change added, and validates those listed in
// a.Validate. t is the table's descriptor after the change. On failure the additions are rolled back.
func (e *Execution) buildConstraints(ctx context.Context, a *plan.AlterTable, t *catalog.Table) error {
	adds := &addedConstraints{table: t.OID, checked: a.Validate}
	if !a.NoOp {
		adds.made = newConstraintOIDs(a.Spec.Table, t)
	}
	own := make(map[object.OID]bool)
	maps.Copy(own, adds.made)
	for _, id := range a.Validate {
		own[id] = true
	}
	if len(own) == 0 {
		return nil
	}
	told := e.startProgress(ctx, t, slices.Min(slices.Collect(maps.Keys(own))))
	defer told.end()
	if e.tx != nil {
		return e.buildIndexesThenKeys(ctx, t, own, told)
	}
	err := e.buildWithRetry(ctx, t, own, told)
	if err != nil {
		e.rollBackBuild(ctx, adds, err)
	}
	return err
}

// buildIndexesThenKeys builds the indexes before the foreign keys, which may reference them.
func (e *Execution) buildIndexesThenKeys(ctx context.Context, t *catalog.Table, own map[object.OID]bool, told *buildProgress) error {
	keys := make(map[object.OID]bool)
	for i := range t.ForeignKeys {
		if id := t.ForeignKeys[i].OID; own[id] {
			keys[id] = true
			delete(own, id)
		}
	}
	for _, some := range []map[object.OID]bool{own, keys} {
		if len(some) == 0 {
			continue
		}
		if err := e.buildWithRetry(ctx, t, some, told); err != nil {
			return err
		}
		t = e.catalog().TableByOID(t.OID)
	}
	return nil
}

// buildWithRetry builds the given indexes and foreign keys and marks them valid. It restarts if the table is
// altered concurrently.
func (e *Execution) buildWithRetry(ctx context.Context, t *catalog.Table, own map[object.OID]bool, told *buildProgress) error {
	for tries := 1; ; tries++ {
		err := e.buildOnce(ctx, t, own, told)
		if !errors.Is(err, routing.ErrReplan) {
			return err
		}
		if e.tx != nil || tries >= e.x.cfg.MaxRounds {
			return routing.ErrSchemaChanged()
		}
		if t, err = e.awaitUnfenced(ctx, t.OID); err != nil {
			return err
		}
		left, gone := unfinishedConstraints(t, own)
		if gone {
			return routing.ErrSchemaChanged()
		}
		if len(left) == 0 { // another session has finished the build
			return nil
		}
	}
}

// awaitUnfenced waits, subject to lock_timeout, until no schema change is in progress on a table, and returns its
// descriptor.
func (e *Execution) awaitUnfenced(ctx context.Context, id object.OID) (*catalog.Table, error) {
	for since := time.Now(); ; {
		if err := interrupt.Sleep(ctx, schemaPollInterval); err != nil {
			return nil, err
		}
		if err := e.x.deps.Catalog.Refresh(ctx); err != nil {
			return nil, e.x.router.OracleError(ctx, err)
		}
		switch t, most := e.catalog().TableByOID(id), e.settings.LockTimeout; {
		case t == nil:
			return nil, routing.ErrSchemaChanged()
		case !t.Fenced:
			return t, nil
		case most > 0 && time.Since(since) > most:
			return nil, routing.ErrLockTimeout
		}
	}
}

// unfinishedConstraints returns the indexes and foreign keys in own that still have to be built. gone is true if
// one of them has been dropped from the table.
func unfinishedConstraints(t *catalog.Table, own map[object.OID]bool) (left []object.OID, gone bool) {
	found := 0
	for i := range t.Indexes {
		if x := &t.Indexes[i]; own[x.OID] {
			if found++; x.Building {
				left = append(left, x.OID)
			}
		}
	}
	for i := range t.ForeignKeys {
		if k := &t.ForeignKeys[i]; own[k.OID] {
			if found++; !k.Valid() {
				left = append(left, k.OID)
			}
		}
	}
	return left, found < len(own)
}

// newConstraintOIDs returns the OIDs that t has assigned to the global indexes and foreign keys that are new in the
// requested descriptor.
func newConstraintOIDs(wanted, t *catalog.Table) map[object.OID]bool {
	own := make(map[object.OID]bool)
	for _, x := range t.Indexes {
		if x.Building && slices.ContainsFunc(wanted.Indexes, func(w catalog.Index) bool { return w.Entries == 0 && w.Name == x.Name }) {
			own[x.OID] = true
		}
	}
	for _, k := range t.ForeignKeys {
		if k.Building && slices.ContainsFunc(wanted.ForeignKeys, func(w catalog.ForeignKey) bool { return w.OID == 0 && w.Name == k.Name }) {
			own[k.OID] = true
		}
	}
	return own
}

// needsBuild reports whether a requested descriptor has a new index or foreign key that must be built from the
// existing rows.
func needsBuild(wanted *catalog.Table) bool {
	return slices.ContainsFunc(wanted.Indexes, func(x catalog.Index) bool { return x.OID == 0 && x.Building }) ||
		slices.ContainsFunc(wanted.ForeignKeys, func(k catalog.ForeignKey) bool { return k.OID == 0 && k.Building })
}

func (e *Execution) buildOnce(ctx context.Context, t *catalog.Table, own map[object.OID]bool, told *buildProgress) error {
	c := &multiRowConstraints{table: t}
	for i := range t.Indexes {
		if x := &t.Indexes[i]; own[x.OID] && !e.tx.hasBulkLoad(x.Entries) { // skip indexes whose entries rewriteTable has bulk loaded
			c.indexes = append(c.indexes, x)
		}
	}
	for i := range t.ForeignKeys {
		if own[t.ForeignKeys[i].OID] {
			c.keys = append(c.keys, &t.ForeignKeys[i])
		}
	}
	if e.tx != nil {
		if err := e.tx.installDescriptors(ctx, []*catalog.Table{t}); err != nil {
			return err
		}
	}
	if err := e.buildRows(ctx, c, told); err != nil {
		return err
	}
	release, err := e.lockTablesExclusive(ctx, []*catalog.Table{t})
	if err != nil {
		return err
	}
	defer release()
	_, err = e.schema().AlterTable(context.WithoutCancel(ctx), descriptorChange(t, markValid(t, own)))
	return e.finishSchemaChange(ctx, err)
}

// markValid returns a copy of t in which the indexes and foreign keys in own are valid.
func markValid(t *catalog.Table, own map[object.OID]bool) *catalog.Table {
	next := *t
	next.Indexes, next.ForeignKeys = slices.Clone(t.Indexes), slices.Clone(t.ForeignKeys)
	for i := range next.Indexes {
		next.Indexes[i].Building = next.Indexes[i].Building && !own[next.Indexes[i].OID]
	}
	for i := range next.ForeignKeys {
		if k := &next.ForeignKeys[i]; own[k.OID] {
			k.Building, k.NotValid = false, false
		}
	}
	return &next
}
