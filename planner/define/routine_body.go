package define

import (
	"slices"
	"strconv"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/bind"
	"github.com/ssmr/ssmr/planner/routine"
)

// bindStandardBody stores the standard body of a new routine, and makes the routine depend on the objects that it
// names. As in PostgreSQL, check_function_bodies does not turn this off.
func (b *binder) bindStandardBody(d *catalog.Definition, body *ast.StandardBody) error {
	r := d.Routine
	r.Body = &catalog.StandardBody{Atomic: body.Atomic}
	uses := b.usedByRoutine(r)
	for _, text := range body.Statements {
		v, err := b.BodyStatement(r.Name, text, b.argumentsOf(r, r.Name))
		if err != nil {
			return err
		}
		r.Body.Statements, uses = append(r.Body.Statements, v), append(uses, namedObjects(v.Uses)...)
		for _, n := range v.Names[1:] {
			uses = append(uses, objectUse{oid: n.Table})
		}
	}
	r.Dependencies = slices.DeleteFunc(b.dependencyOIDs(uses), func(id object.OID) bool { return id == d.OID })
	return checkRoutineSize(r)
}

// checkNotUsedByRoutine fails if a standard body uses the column, which prevents changing its type.
func (a *tableAlterer) checkNotUsedByRoutine(column int) error {
	if list := a.binder.Config.Catalog.RoutinesUsing(a.base.OID, column); len(list) > 0 {
		return pgerror.New(pgerror.FeatureNotSupported, "cannot alter type of a column used by a function or procedure").
			WithDetail("%s depends on column %q", a.binder.describeDefinition(list[0]), a.table.Columns[column].Name)
	}
	return nil
}

// checkColumnRename fails if a standard body could not follow a new name of a column.
func (b *binder) checkColumnRename(t *catalog.Table, column int) error {
	for _, d := range b.Config.Catalog.RoutinesUsing(t.OID, column) {
		if d.Routine.Body.NeedsColumnName(t.OID, column) {
			return b.Privileges.ErrorOr(pgerror.NotSupported("renaming a column that a BEGIN ATOMIC body uses in a write to its table").
				WithDetail("%s depends on column %q", b.describeDefinition(d), t.Columns[column].Name).
				WithHint("Replace the body with a string, rename the column, and create the routine again."))
		}
	}
	return nil
}

// routine relabels the renamed enum value in the defaults and the standard body of d, if d is a routine. If the value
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
	if next.Body != nil {
		next.Body = &catalog.StandardBody{Atomic: next.Body.Atomic, Statements: slices.Clone(next.Body.Statements)}
	}
	for i, v := range next.Body.Each() {
		relabeled, err := bind.RelabelStatement(r.Context, r.Config, &next, v, r.argumentsOf(&next, v.Names[0].Name), r.enum)
		if err != nil {
			return err
		}
		if relabeled != nil {
			next.Body.Statements[i], r.found = relabeled, true
		}
	}
	if d.Routine = &next; r.found {
		change.Set = append(change.Set, d)
	}
	return nil
}

// argumentsOf returns the variables of a standard body. label is the name that qualifies them.
func (b *binder) argumentsOf(r *catalog.Routine, label string) routine.Variables {
	return &declaredArguments{b.Config.Catalog, label, argsWith(r, catalog.ArgMode.IsInput)}
}

// declaredArguments implements routine.Variables for the input arguments of a routine that is not running.
type declaredArguments struct {
	snap    *catalog.Snapshot
	routine string
	inputs  []catalog.RoutineArg
}

// Lookup implements routine.Variables.
func (a *declaredArguments) Lookup(name []string) (slot, used int, ok bool) {
	if len(name) > 1 && name[0] == a.routine {
		if slot = slices.IndexFunc(a.inputs, func(arg catalog.RoutineArg) bool { return arg.Name == name[1] }); slot >= 0 {
			return slot, 2, true
		}
	}
	for slot, arg := range a.inputs {
		if name[0] == arg.Name || name[0] == "$"+strconv.Itoa(slot+1) {
			return slot, 1, true
		}
	}
	return 0, 0, false
}

// Value implements routine.Variables.
func (a *declaredArguments) Value(slot int) routine.Value {
	v := routine.ValueOf(datum.Null, a.inputs[slot].Type.Type)
	if row := a.snap.Composite(v.Type.Type); row != nil {
		v.Type.Fields = &row.RowType
	}
	return v
}
