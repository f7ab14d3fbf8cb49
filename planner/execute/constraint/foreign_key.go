package constraint

import (
	"cmp"
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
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
	orphan, err := ce.lockParents(ctx, t, k, len(changes), func(i int) scans.ForeignKeyValue { return ReferenceOf(changes[i], k) })
	if orphan < 0 || err != nil {
		return err
	}
	return ce.ErrNoParent(t, k, ReferenceOf(changes[orphan], k).Values)
}

// hasParent calls lockParents for a single key.
func (ce *Enforcer) hasParent(ctx context.Context, t *catalog.Table, k *catalog.ForeignKey, key scans.ForeignKeyValue) (bool, error) {
	orphan, err := ce.lockParents(ctx, t, k, 1, func(int) scans.ForeignKeyValue { return key })
	return orphan < 0, err
}

// lockParents locks the parent rows of n keys, and returns the index of the first key without a parent, or -1. Until
// this transaction ends, others can update the parents but cannot delete them, change their keys or give them another
// placement group.
func (ce *Enforcer) lockParents(ctx context.Context, t *catalog.Table, k *catalog.ForeignKey, n int, key func(int) scans.ForeignKeyValue) (orphan int, err error) {
	defer ce.Stats.Recording().ForForeignKey(k)()
	p, err := ce.scanner.NewParentKeyResolver(t, k)
	if p == nil || err != nil {
		return -1, err
	}
	if err := ce.Tx.UseRelatedTable(ctx, p.Table); err != nil {
		return -1, err
	}
	ids, wanted := make([]object.ID, n), make([]object.ID, 0, n)
	for i := range n {
		if err := interrupt.Poll(ctx, i); err != nil {
			return -1, err
		}
		r := key(i)
		if r.Values == nil {
			continue
		}
		if ids[i], err = p.ID(r); ids[i] == "" || err != nil {
			return i, err
		}
		wanted = append(wanted, ids[i])
	}
	if len(wanted) > 0 {
		ce.Tx.Locks.RelyForForeignKey()
	}
	existing, err := ce.scanner.LockParentObjects(ctx, p, wanted)
	if err != nil {
		return -1, err
	}
	return slices.IndexFunc(ids, func(id object.ID) bool { return id != "" && existing[id] == nil }), nil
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
	return failed
}

// errForeignKey returns a foreign key violation error without a detail.
func (ce *Enforcer) errForeignKey(t *catalog.Table, k *catalog.ForeignKey, format string, args ...any) *pgerror.Error {
	failed := command.ConstraintError(pgerror.ForeignKeyViolation, t, k.Name, format, args...)
	failed.Schema = ce.Catalog().SchemaName(t.Schema)
	if parent := ce.Catalog().TableByOID(k.Parent); k.OID == t.Placement.Follow && (ce.Settings.NoTriggers || t.TriggersDisabled || parent != nil && parent.TriggersDisabled) {
		failed.Hint = "The key is checked even if triggers are disabled, because option \"" + catalog.FollowOption + "\" names it."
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

// RejectOrphans fails if key has no parent row and some row references it. It looks up the parent before it searches
// for referencing rows, for two reasons. The lookup is cheaper than the search. And if the lookup finds that the
// parent was deleted, a search that runs afterwards cannot find child rows that were deleted together with the
// parent.
func (ce *Enforcer) RejectOrphans(ctx context.Context, child *catalog.Table, k *catalog.ForeignKey, key scans.ForeignKeyValue) error {
	if has, err := ce.hasParent(ctx, child, k, key); has || err != nil {
		return err
	}
	parent := ce.Catalog().TableByOID(k.Parent)
	return ce.applyReferentialAction(ctx, parent, catalog.ReferencingKey{Table: child, Key: k}, catalog.NoAction, removedParentKey{old: key.Values, neverExisted: !key.FromParent})
}

// IsForeignKeyViolation reports whether err has SQLSTATE 23503.
func IsForeignKeyViolation(err error) bool {
	failed := pgerror.As(err)
	return failed != nil && failed.Code == pgerror.ForeignKeyViolation
}
