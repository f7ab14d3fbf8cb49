package planner

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/pgcatalog"
)

// setConstraints executes SET CONSTRAINTS.
func (r *statementRun) setConstraints(ctx context.Context, st *ast.SetConstraints) error {
	s := r.s
	alone := s.tx.outsideBlock()
	if alone {
		s.conn.notice("WARNING", pgerror.NoActiveSQLTransaction, "SET CONSTRAINTS can only be used in transaction blocks")
	}
	var keys []object.OID
	for _, n := range st.Names {
		found, err := s.names.constraintsNamed(n)
		if err != nil {
			return err
		}
		for _, k := range found {
			if !k.deferrable && st.Deferred {
				return pgerror.New(pgerror.WrongObjectType, "constraint \"%s\" is not deferrable", n.Name)
			}
			keys = append(keys, k.oid)
		}
	}
	if alone {
		return nil
	}
	return r.trackEffects(func() error { return s.tx.ensure().SetConstraints(ctx, keys, st.Deferred) })
}

// namedConstraint is a constraint that matches a name in SET CONSTRAINTS.
type namedConstraint struct {
	oid        object.OID
	deferrable bool
}

// constraintsNamed returns the constraints with the given name from the first schema in the search path that has
// any.
func (r *nameResolver) constraintsNamed(n ast.TableName) (list []namedConstraint, err error) {
	snap := r.snapshot()
	schemas := r.path.schemas
	if n.Schema != "" {
		schema := snap.Schema(n.Schema)
		if schema == nil {
			return nil, pgerror.New(pgerror.InvalidSchemaName, "schema \"%s\" does not exist", n.Schema)
		}
		if err := r.source().CheckUsage(expr.QuoteIdent(n.Schema) + "." + expr.QuoteIdent(n.Name)); err != nil {
			return nil, err
		}
		schemas = []object.OID{schema.ID}
	}
	for _, schema := range schemas {
		for _, t := range snap.TablesWithConstraint(catalog.QualifiedName{Schema: schema, Name: n.Name}) {
			list = append(list, constraintsOf(t, n.Name)...)
		}
		for _, d := range snap.DefinitionsIn(schema) {
			if d.Domain != nil && slices.ContainsFunc(d.Domain.Checks, func(c catalog.CheckConstraint) bool { return c.Name == n.Name }) {
				list = append(list, namedConstraint{})
			}
		}
		if len(list) > 0 {
			return list, nil
		}
	}
	return nil, pgerror.New(pgerror.UndefinedObject, "constraint \"%s\" does not exist", n.Name)
}

func constraintsOf(t *catalog.Table, name string) (list []namedConstraint) {
	if t.KeyName == name && !t.HiddenKey() {
		list = append(list, namedConstraint{})
	}
	for i := range t.Checks {
		if t.Checks[i].Name == name {
			list = append(list, namedConstraint{})
		}
	}
	for i := range t.Indexes {
		if x := &t.Indexes[i]; x.Constraint && x.Name == name {
			list = append(list, namedConstraint{x.OID, x.Deferrable})
		}
	}
	for _, k := range t.ForeignKeys {
		if k.Name == name {
			list = append(list, namedConstraint{k.OID, k.Deferrable})
		}
	}
	if i, found := t.Trigger(name); found && t.Triggers[i].Constraint {
		list = append(list, namedConstraint{pgcatalog.TriggerOID(t, &t.Triggers[i]), t.Triggers[i].Deferrable})
	}
	return list
}
