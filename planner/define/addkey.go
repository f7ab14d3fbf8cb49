package define

import (
	"fmt"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/plan"
)

// inAddedKey reports whether a column is in a primary key that the table was given later.
func (a *alterer) inAddedKey(column int) bool {
	x := a.table.AddedKey()
	return x != nil && slices.Contains(x.Columns(), column)
}

// keyRows gives rows with hidden keys their primary key, in place of an index for it, where that is new or they are written anew anyway. So
// tables that are filled first, as pg_dump and pgbench do it, are as those that were made with their keys. Rows in groups keep theirs.
func (a *alterer) keyRows() error {
	t := a.table
	i := slices.IndexFunc(t.Indexes, func(x catalog.Index) bool {
		return x.Primary && !x.Deferrable && a.namesRows(x.Columns()) && (x.OID == 0 || a.plan.Spec.Rekeyed)
	})
	if i < 0 || len(t.PrimaryKey) != 1 || !t.Columns[t.PrimaryKey[0]].Hidden || !a.plan.Spec.Rekeyed && hasUnchecked(t) {
		return nil
	}
	hidden := t.PrimaryKey[0]
	a.keyByIndex(i)
	a.reinsert()
	if slices.Contains(t.PrimaryKey, hidden) {
		return pgerror.NotSupported("a primary key with the hidden column %q", t.Columns[hidden].Name)
	}
	return a.removeColumn(hidden, false)
}

// keyByIndex has rows named by the columns of an index, which goes.
func (a *alterer) keyByIndex(i int) {
	t := a.table
	t.PrimaryKey, t.KeyName = t.Indexes[i].Columns(), t.Indexes[i].Name
	t.Indexes = slices.Delete(t.Indexes, i, i+1)
}

// hasUnchecked reports whether rows of a table may break a condition that is NOT VALID: they could not be inserted again.
func hasUnchecked(t *catalog.Table) bool {
	notValid := func(c catalog.Check) bool { return c.NotValid }
	return slices.ContainsFunc(t.Checks, notValid) ||
		slices.ContainsFunc(t.Columns, func(c catalog.Column) bool { return c.Domain != nil && slices.ContainsFunc(c.Domain.Checks, notValid) })
}

// useIndex makes a constraint of a unique index that the table has: ADD CONSTRAINT ... USING INDEX.
func (a *alterer) useIndex(con *ast.Constraint) error {
	t := a.table
	i := slices.IndexFunc(t.Indexes, func(x catalog.Index) bool { return x.Name == con.Index })
	if i < 0 {
		if a.binder.relationExists(catalog.Name{Schema: t.Schema, Name: con.Index}) {
			return pgerror.New(pgerror.ObjectNotInPrerequisiteState, "index %q does not belong to table %q", con.Index, t.Name).At(con.Position())
		}
		return pgerror.New(pgerror.UndefinedObject, "index %q does not exist", con.Index).At(con.Position())
	}
	x := &t.Indexes[i]
	// The entries of all indexes are made anew where this statement gives the rows other keys.
	if err := constrainable(x, slices.Contains(a.base.Unfinished(), x.OID)); err != nil {
		return err.At(con.Position())
	}
	for _, r := range a.binder.Config.Catalog.Referrers(a.base) {
		if con.Deferrable && a.needsIndex(r.Key, x.OID) {
			return pgerror.NotSupported("a deferrable constraint by index %q, which foreign key %q refers to,", x.Name, r.Key.Name).At(con.Position())
		}
	}
	if con.Kind == ast.PrimaryKeyConstraint {
		if a.keyed {
			return pgerror.New(pgerror.InvalidTableDefinition, "multiple primary keys for table %q are not allowed", t.Name).At(con.Position())
		}
		for _, c := range x.Columns() {
			t.Columns[c].NotNull = true
		}
		a.keyed, x.Primary = true, true
	}
	if con.Name != "" && con.Name != x.Name {
		if hasConstraint(t, con.Name) {
			return pgerror.New(pgerror.DuplicateObject, "constraint %q for relation %q already exists", con.Name, t.Name)
		}
		if a.binder.relationExists(catalog.Name{Schema: t.Schema, Name: con.Name}) {
			return pgerror.New(pgerror.DuplicateTable, "relation %q already exists", con.Name)
		}
		a.plan.Notices = append(a.plan.Notices, plan.Notice{Code: pgerror.SuccessfulCompletion,
			Message: fmt.Sprintf("ALTER TABLE / ADD CONSTRAINT USING INDEX will rename index %q to %q", x.Name, con.Name)})
		x.Name = con.Name
	}
	x.Constraint, x.Deferrable, x.Deferred = true, con.Deferrable, con.Deferred
	return nil
}

// constrainable refuses indexes that cannot keep a constraint.
func constrainable(x *catalog.Index, unfinished bool) *pgerror.Error {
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
