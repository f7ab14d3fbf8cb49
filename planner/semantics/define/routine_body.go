package define

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/semantics/deparse"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// bindStandardBody stores the standard body of a new routine, and makes the routine depend on the objects that it
// names. As in PostgreSQL, check_function_bodies does not turn this off.
func (b *binder) bindStandardBody(d *catalog.Definition, body *ast.StandardBody) error {
	r := d.Routine
	r.Body = &catalog.StandardBody{Atomic: body.Atomic}
	for _, text := range body.Statements {
		m, err := b.BodyStatement(r, text)
		if err != nil {
			return err
		}
		stored, err := deparse.Store(m, catalog.StoredText{Routine: r}, b.Binder)
		if err != nil {
			return err
		}
		r.Body.Statements = append(r.Body.Statements, stored)
	}
	b.setBodyDependencies(d)
	return checkRoutineSize(r)
}

// setBodyDependencies lists the objects that a routine with a standard body uses.
func (b *binder) setBodyDependencies(d *catalog.Definition) {
	uses := b.usedByRoutine(d.Routine)
	for _, v := range d.Routine.Body.Statements {
		uses = append(uses, b.usesOf(v.References())...)
		for _, n := range v.Names[1:] {
			uses = append(uses, objectUse{oid: n.Table})
		}
	}
	d.Routine.Dependencies = slices.DeleteFunc(b.dependencyOIDs(uses), func(id object.OID) bool { return id == d.OID })
}

// checkNotUsedByRoutine fails if a standard body uses the column, which prevents changing its type.
func (a *tableAlterer) checkNotUsedByRoutine(column int) error {
	if list := a.binder.Config.Catalog.RoutinesUsing(a.base.OID, column); len(list) > 0 {
		return pgerror.New(pgerror.FeatureNotSupported, "cannot alter type of a column used by a function or procedure").
			WithDetail("%s depends on column %q", a.binder.describeDefinition(list[0]), a.table.Columns[column].Name)
	}
	return nil
}

// routine relabels the renamed enum value in the defaults of d, if d is a routine. If the value
// occurs there, it adds the updated definition to change.Set.
func (r *enumRenamer) routine(d catalog.Definition, change *catalog.DefinitionChange) error {
	if d.Routine == nil || r.Config.Catalog.SchemaByID(d.Schema) == nil {
		return nil
	}
	next := *d.Routine
	r.found, next.Args = false, slices.Clone(next.Args)
	for i := range next.Args {
		if _, err := r.inExpression(&next.Args[i].Default, &next.Args[i].DefaultExpr); err != nil {
			return err
		}
	}
	d.Routine = &next
	converted, err := r.convertBody(&d, r.usesEnum)
	if converted || r.found {
		change.Set = append(change.Set, d)
	}
	return err
}
