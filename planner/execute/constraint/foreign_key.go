package constraint

import (
	"cmp"
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/lockmode"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/scans"
	"github.com/ssmr/ssmr/planner/execute/txn"
)

// ReferenceOf returns the foreign key value that must be checked after a row change. An unchanged key needs no
// check. Neither does a key with NULLs, unless MATCH FULL forbids mixing them with other values.
func ReferenceOf(c RowChange, k *catalog.ForeignKey) scans.ForeignKeyValue {
	if values, whole := valuesOf(c.New, k.Columns); whole && !c.hadValues(k.Columns, values) {
		return scans.ForeignKeyValue{Values: values}
	} else if whole || c.New == nil || !k.MatchFull || !slices.ContainsFunc(k.Columns, func(i int) bool { return !c.New[i].IsNull() }) {
		return scans.ForeignKeyValue{}
	}
	values := make([]datum.Datum, len(k.Columns))
	for i, column := range k.Columns {
		values[i] = c.New[column]
	}
	return scans.ForeignKeyValue{Values: values}
}

func hasNull(values []datum.Datum) bool {
	return slices.ContainsFunc(values, func(v datum.Datum) bool { return v.IsNull() })
}

// FindParents checks that the changed rows have parent rows, and locks the parents.
func (ce *Enforcer) FindParents(ctx context.Context, t *catalog.Table, k *catalog.ForeignKey, changes []RowChange) error {
	orphans, err := ce.lockParents(ctx, t, k, len(changes), func(i int) scans.ForeignKeyValue { return watchedReference(t, k, changes[i]) })
	if len(orphans) == 0 || err != nil {
		return err
	}
	return ce.ErrNoParent(t, k, ReferenceOf(changes[orphans[0]], k).Values)
}

// withoutParents returns the keys that no parent row has, and locks the parents of the others.
func (ce *Enforcer) withoutParents(ctx context.Context, r catalog.ReferencingKey, keys []removedParentKey) ([]removedParentKey, error) {
	orphans, err := ce.lockParents(ctx, r.Table, r.Key, len(keys), func(i int) scans.ForeignKeyValue { return keys[i].value() })
	missing := make([]removedParentKey, len(orphans))
	for n, i := range orphans {
		missing[n] = keys[i]
	}
	return missing, err
}

// lockParents locks the parent rows of n keys, and returns the indexes of the keys without a parent. Until
// this transaction ends, others can update the parents but cannot delete them, change their keys or give them another
// placement group.
func (ce *Enforcer) lockParents(ctx context.Context, t *catalog.Table, k *catalog.ForeignKey, n int, key func(int) scans.ForeignKeyValue) (orphans []int, err error) {
	defer ce.Stats.Recording().ForForeignKey(k)()
	p, err := ce.scanner.NewParentKeyResolver(t, k)
	if p == nil || err != nil {
		return nil, err
	}
	if err := ce.Tx.Tables().UseRelatedTable(ctx, p.Table, lockmode.RowShare); err != nil {
		return nil, err
	}
	if p.Table.Division != nil {
		return ce.lockRoutedParents(ctx, t, p, n, key)
	}
	return ce.lockStoredParents(ctx, t, p, n, key)
}

// lockStoredParents is lockParents for the rows that p.Table stores itself.
func (ce *Enforcer) lockStoredParents(ctx context.Context, t *catalog.Table, p *scans.ParentKeyResolver, n int, key func(int) scans.ForeignKeyValue) (orphans []int, err error) {
	k := p.Key
	ids, wanted := make([]object.ID, n), make([]object.ID, 0, n)
	for i := range n {
		if err := interrupt.Poll(ctx, i); err != nil {
			return nil, err
		}
		r := key(i)
		if r.Values == nil {
			continue
		}
		if ids[i], err = p.ID(r); err != nil {
			return nil, err
		}
		if orphans = append(orphans, i); ids[i] != "" {
			wanted = append(wanted, ids[i])
		}
	}
	existing, err := ce.scanner.LockParentObjects(ctx, p, wanted)
	if err != nil {
		return nil, err
	}
	if k.Colocated && t.CanColocate(k, p.Table) {
		for _, i := range orphans {
			if v, parent := key(i), existing[ids[i]]; v.Group != nil && parent != nil && !SameGroup(v.Group, p.GroupOf(parent)) {
				if err := ce.noteSeparation(ctx, catalog.ReferencingKey{Table: t, Key: k}, v); err != nil {
					return nil, err
				}
			}
		}
	}
	return slices.DeleteFunc(orphans, func(i int) bool { return existing[ids[i]] != nil }), nil
}

// valuesOf returns the values of the given columns. It returns false if row is nil or one of the values is NULL.
func valuesOf(row []datum.Datum, columns []int) ([]datum.Datum, bool) {
	if row == nil {
		return nil, false
	}
	values := make([]datum.Datum, len(columns))
	for i, c := range columns {
		if values[i] = row[c]; values[i].IsNull() {
			return nil, false
		}
	}
	return values, true
}

// ErrNoParent returns the error for a row of t whose foreign key k has values without a parent row.
func (ce *Enforcer) ErrNoParent(t *catalog.Table, k *catalog.ForeignKey, values []datum.Datum) error {
	failed := ce.errForeignKey(t, k, "insert or update on table %q violates foreign key constraint %q", t.Name, k.Name)
	if hasNull(values) {
		return failed.WithDetail("MATCH FULL does not allow mixing of null and nonnull key values.")
	}
	parent := cmp.Or(ce.Catalog().TableByOID(k.Parent), t)
	failed.Detail = ce.keyDetail(t, k.Columns, values) + " is not present in table \"" + parent.Name + "\"."
	if k.OID == t.Placement.Follow && t.Rules.RegionKey != 0 && ce.Tx.Deferred.Defers(k.OID, k.Deferrable, k.Deferred) {
		failed.Hint = "Insert the parent first, because it determines the region of the row."
	}
	return failed
}

// errForeignKey returns a foreign key violation error without a detail.
func (ce *Enforcer) errForeignKey(t *catalog.Table, k *catalog.ForeignKey, format string, args ...any) *pgerror.Error {
	failed := command.ConstraintError(pgerror.ForeignKeyViolation, t, k.Name, format, args...)
	failed.Schema = ce.Catalog().SchemaName(t.Schema)
	if parent := ce.Catalog().TableByOID(k.Parent); k.OID == t.Placement.Follow && t.Rules.RegionKey != 0 &&
		(ce.Settings.NoTriggers || t.TriggersDisabled || parent != nil && parent.TriggersDisabled) {
		failed.Hint = "The key is checked even if triggers are disabled, because the parent determines the region of the row."
	}
	return failed
}

// keyDetail formats a key for an error detail. The values are omitted if the role may not read them.
func (ce *Enforcer) keyDetail(t *catalog.Table, columns []int, values []datum.Datum) string {
	if !txn.MayRead(ce.Settings.Actor, t, columns) {
		return "Key"
	}
	names, texts := make([]string, len(columns)), make([]string, len(columns))
	for i, c := range columns {
		names[i], texts[i] = t.Columns[c].Name, string(datum.AppendTextMetered(nil, &values[i], t.Columns[c].Type, ce.Env.Format, &ce.Env))
	}
	return command.KeyText(names, texts)
}

// RejectOrphans fails if a changed row had a key that has no parent row and that some row still references. Unlike
// FindParents, it allows for rows that have been updated or deleted since. It does not compare placement groups.
func (ce *Enforcer) RejectOrphans(ctx context.Context, child *catalog.Table, k *catalog.ForeignKey, changes []RowChange) error {
	return ce.rejectOrphansOf(ctx, child, k, changes, func(c RowChange) scans.ForeignKeyValue { return ReferenceOf(c, k) })
}

func (ce *Enforcer) rejectOrphansOf(ctx context.Context, child *catalog.Table, k *catalog.ForeignKey, changes []RowChange, reference func(RowChange) scans.ForeignKeyValue) error {
	for some := range slices.Chunk(changes, scans.BatchRows) {
		keys := make([]removedParentKey, len(some))
		for i, c := range some {
			v := reference(c)
			keys[i] = removedParentKey{old: v.Values, group: v.Group, neverExisted: true}
		}
		if err := ce.rejectOrphans(ctx, catalog.ReferencingKey{Table: child, Key: k}, keys); err != nil {
			return err
		}
	}
	return nil
}

// rejectOrphans fails if one of keys has no parent row and some row references it. It looks up the parents before it
// searches for referencing rows, for two reasons. The lookup is cheaper than the search. And if the lookup finds that a
// parent was deleted, a search that runs afterwards cannot find child rows that were deleted together with the
// parent.
func (ce *Enforcer) rejectOrphans(ctx context.Context, r catalog.ReferencingKey, keys []removedParentKey) error {
	missing, err := ce.withoutParents(ctx, r, keys)
	if err != nil {
		return err
	}
	for b := range ce.keyBatches(ce.Catalog().TableByOID(r.Key.Parent), r, missing) {
		if err := ce.rejectReferencingRows(ctx, b, catalog.NoAction); err != nil {
			return err
		}
	}
	return nil
}
