package sessionenv

import (
	"cmp"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/semantics/subtable"
	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/sysviews/pgcatalog"
)

// NamedConstraint is a constraint that matches a name in SET CONSTRAINTS.
type NamedConstraint struct {
	OID        object.OID
	Deferrable bool
}

// ConstraintsNamed returns the constraints with the given name from the first schema in the search path that has
// any.
func (r *Names) ConstraintsNamed(n ast.TableName) (list []NamedConstraint, err error) {
	snap := r.Snapshot()
	schemas := r.Path.Schemas
	if n.Schema != "" {
		schema := snap.Schema(n.Schema)
		if schema == nil {
			return nil, pgerror.New(pgerror.InvalidSchemaName, "schema \"%s\" does not exist", n.Schema)
		}
		if err := r.Source().CheckUsage(expr.QuoteIdent(n.Schema) + "." + expr.QuoteIdent(n.Name)); err != nil {
			return nil, err
		}
		schemas = []object.OID{schema.ID}
	}
	for _, schema := range schemas {
		for _, t := range snap.TablesWithConstraint(catalog.QualifiedName{Schema: schema, Name: n.Name}) {
			list = append(list, constraintsBelow(snap, t, n.Name)...)
		}
		for _, d := range snap.DefinitionsIn(schema) {
			if d.Domain != nil && slices.ContainsFunc(d.Domain.Checks, func(c catalog.CheckConstraint) bool { return c.Name == n.Name }) {
				list = append(list, NamedConstraint{})
			}
		}
		if len(list) > 0 {
			return list, nil
		}
	}
	return nil, pgerror.New(pgerror.UndefinedObject, "constraint \"%s\" does not exist", n.Name)
}

// constraintsBelow is like constraintsOf, but includes the constraints that implement the named one in the subtables.
func constraintsBelow(snap *catalog.Snapshot, t *catalog.Table, name string) []NamedConstraint {
	list := constraintsOf(t, name)
	if t.Division == nil {
		return list
	}
	for _, sub := range snap.Subtables(t) {
		match := cmp.Or(subtable.MatchIndexes(t, sub)[name], subtable.MatchForeignKeys(t, sub)[name])
		if subtable.InheritedTrigger(t, name) != nil {
			match = name
		}
		if match != "" {
			list = append(list, constraintsBelow(snap, sub, match)...)
		}
	}
	return list
}

func constraintsOf(t *catalog.Table, name string) (list []NamedConstraint) {
	if t.KeyName == name && !t.HiddenKey() {
		list = append(list, NamedConstraint{})
	}
	for i := range t.Checks {
		if t.Checks[i].Name == name {
			list = append(list, NamedConstraint{})
		}
	}
	for i := range t.Indexes {
		if x := &t.Indexes[i]; x.Constraint && x.Name == name {
			list = append(list, NamedConstraint{x.OID, x.Deferrable})
		}
	}
	for _, k := range t.ForeignKeys {
		if k.Name == name {
			list = append(list, NamedConstraint{k.OID, k.Deferrable})
		}
	}
	if i, found := t.Trigger(name); found && t.Triggers[i].Constraint {
		list = append(list, NamedConstraint{pgcatalog.TriggerOID(t, &t.Triggers[i]), t.Triggers[i].Deferrable})
	}
	return list
}
