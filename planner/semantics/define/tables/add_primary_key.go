package tables

import (
	"fmt"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// inPrimaryKeyIndex reports whether a column belongs to a primary key that is enforced by an index instead of by
// the storage key.
func (a *Alterer) inPrimaryKeyIndex(column int) bool {
	x := a.Table.PrimaryKeyIndex()
	return x != nil && slices.Contains(x.Columns(), column)
}

// replaceHiddenKey makes a table's primary key its storage key in place of the hidden key, and drops the primary
// key's index. It does so only if the primary key is new or the rows are being reinserted anyway. Tables with
// placement groups keep their storage key.
//
// pg_dump and pgbench load a table first and add its primary key later. The replacement gives them the same table as
// if it had been created with that key.
func (a *Alterer) replaceHiddenKey() error {
	t := a.Table
	i := slices.IndexFunc(t.Indexes, func(x catalog.Index) bool {
		return x.Primary && !x.Deferrable && a.canBeStorageKey(x.Columns()) && (x.OID == 0 || a.Plan.Spec.Rekeyed)
	})
	if i >= 0 && t.PrimaryKey == nil { // the statement has dropped the old key, and would add a hidden one
		a.promoteIndexToKey(i)
		return nil
	}
	if i < 0 || len(t.PrimaryKey) != 1 || !t.Columns[t.PrimaryKey[0]].Hidden || !a.Plan.Spec.Rekeyed && hasNotValidChecks(t) {
		return nil
	}
	hidden := t.PrimaryKey[0]
	a.promoteIndexToKey(i)
	a.ScheduleReinsert()
	if slices.Contains(t.PrimaryKey, hidden) {
		return pgerror.NotSupported("a primary key with the hidden column %q", t.Columns[hidden].Name)
	}
	return a.removeColumn(hidden, false)
}

// promoteIndexToKey makes the columns of index i the storage key and removes the index.
func (a *Alterer) promoteIndexToKey(i int) {
	t := a.Table
	t.PrimaryKey, t.KeyName = t.Indexes[i].Columns(), t.Indexes[i].Name
	t.KeyOptions = t.Indexes[i].Options
	if t.ReplicaIdentity == catalog.IndexIdentity && t.Indexes[i].ReplicaIdentity {
		t.ReplicaIdentity = catalog.KeyIndexIdentity
	}
	t.Indexes = slices.Delete(t.Indexes, i, i+1)
}

// hasNotValidChecks reports whether t has a NOT VALID check constraint. Existing rows may violate it, so reinserting them
// could fail.
func hasNotValidChecks(t *catalog.Table) bool {
	return slices.ContainsFunc(t.Checks, func(c catalog.CheckConstraint) bool { return c.NotValid })
}

// addConstraintUsingIndex handles ADD CONSTRAINT ... USING INDEX, which turns an existing unique index into a
// constraint.
func (a *Alterer) addConstraintUsingIndex(con *ast.Constraint) error {
	t := a.Table
	i := slices.IndexFunc(t.Indexes, func(x catalog.Index) bool { return x.Name == con.Index })
	if i < 0 {
		if RelationExists(a.Binder, catalog.QualifiedName{Schema: t.Schema, Name: con.Index}) {
			return pgerror.New(pgerror.ObjectNotInPrerequisiteState, "index %q does not belong to table %q", con.Index, t.Name).At(con.Position())
		}
		return pgerror.New(pgerror.UndefinedObject, "index %q does not exist", con.Index).At(con.Position())
	}
	x := &t.Indexes[i]
	// Use the original descriptor to decide whether the index is still being built. If this statement changes the
	// storage key, the altered descriptor has its indexes marked for a rebuild.
	if err := checkConstraintIndex(x, slices.Contains(a.Base.BuildsInProgress(), x.OID)); err != nil {
		return err.At(con.Position())
	}
	a.dropReferencingKeys(func(k *catalog.ForeignKey) bool { return con.Deferrable && k.Dropped() && a.needsIndex(k, x.OID) }, "")
	for _, r := range a.Binder.Config.Catalog.ReferencingKeys(a.Base) {
		if con.Deferrable && !r.Key.Dropped() && a.needsIndex(r.Key, x.OID) {
			return pgerror.NotSupported("using index %q, which foreign key %q depends on, for a deferrable constraint", x.Name, r.Key.Name).At(con.Position())
		}
	}
	if con.Kind == ast.PrimaryKeyConstraint {
		if a.HasPrimaryKey {
			return pgerror.New(pgerror.InvalidTableDefinition, "multiple primary keys for table %q are not allowed", t.Name).At(con.Position())
		}
		for _, c := range x.Columns() {
			t.Columns[c].NotNull = true
		}
		a.HasPrimaryKey, x.Primary = true, true
	}
	if con.Name != "" && con.Name != x.Name {
		if HasConstraint(t, con.Name) {
			return pgerror.New(pgerror.DuplicateObject, "constraint %q for relation %q already exists", con.Name, t.Name)
		}
		if a.relationExists(con.Name) {
			return pgerror.New(pgerror.DuplicateTable, "relation %q already exists", con.Name)
		}
		a.Plan.Notices = append(a.Plan.Notices, plan.Notice{Code: pgerror.SuccessfulCompletion,
			Message: fmt.Sprintf("ALTER TABLE / ADD CONSTRAINT USING INDEX will rename index %q to %q", x.Name, con.Name)})
		t.RenameIndex(x, con.Name)
	}
	x.Constraint, x.Deferrable, x.Deferred = true, con.Deferrable, con.Deferred
	return nil
}

// checkConstraintIndex fails if x cannot back a primary key or unique constraint.
func checkConstraintIndex(x *catalog.Index, unfinished bool) *pgerror.Error {
	wrong := func(format string, args ...any) *pgerror.Error {
		return pgerror.New(pgerror.WrongObjectType, format, args...).WithDetail("Cannot create a primary key or unique constraint using such an index.")
	}
	switch {
	case x.Constraint:
		return pgerror.New(pgerror.ObjectNotInPrerequisiteState, "index %q is already associated with a constraint", x.Name)
	case unfinished:
		return pgerror.New(pgerror.ObjectNotInPrerequisiteState, "index %q is not valid", x.Name)
	case !x.Unique:
		return wrong("%q is not a unique index", x.Name)
	case x.Columns() == nil:
		return wrong("index %q contains expressions", x.Name)
	case x.Where != nil:
		return wrong("%q is a partial index", x.Name)
	}
	if i := slices.IndexFunc(x.Keys, func(k catalog.IndexKey) bool { return k.Descending || k.NullsFirst }); i >= 0 {
		return wrong("index %q column number %d does not have default sorting behavior", x.Name, i+1)
	}
	return nil
}
