package bind

import (
	"slices"
	"strconv"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/routines/routine"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// BodyStatement binds a statement of the standard body of a new routine.
func (b *Binder) BodyStatement(r *catalog.Routine, text string) (*Bindings, error) {
	stmt, err := b.views.parse(catalog.AsQuery(text))
	if err != nil {
		return nil, WithoutPosition(err)
	}
	c := b.Config
	c.Params, c.NoRowSecurity, c.Routine = nil, false, bodyScope(c.Catalog, r, r.Name)
	separate := New(b.Context, c)
	n := newRecordingNames(&catalog.Table{Name: r.Name})
	n.inRoutine, separate.Names.stored = true, n
	m := separate.record(stmt, n)
	m.Returns = catalog.AsQuery(text) != text
	if _, err := separate.Statement(b.Context, stmt); err != nil {
		return nil, WithoutPosition(err)
	}
	n.noteColumns(separate.Privileges.required)
	m.omitUnnamedKeys()
	b.Privileges.requireSchemasOf(separate.Privileges.required)
	return m, nil
}

// enterBodyStatement parses a statement of a standard body with the current names of its objects, and switches the
// binder to the names and settings that the statement was stored with.
func (b *Binder) enterBodyStatement(v *catalog.View) (ast.Statement, error) {
	format, err := b.views.formatOf(v)
	if err != nil {
		return nil, err
	}
	b.Names.stored, b.Exprs.literals = b.Names.namesOf(v), expr.NewLiteralParser(format)
	b.Names.stored.inRoutine = true
	return b.views.parse(catalog.AsQuery(v.Query(b.Config.Catalog)))
}

// bodyScope returns the scope of the standard body of a routine that is not running. label is the name that qualifies its
// arguments.
func bodyScope(snap *catalog.Snapshot, r *catalog.Routine, label string) *RoutineScope {
	inputs := slices.DeleteFunc(slices.Clone(r.Args), func(a catalog.RoutineArg) bool { return !a.Mode.IsInput() })
	return &RoutineScope{Variables: &declaredArguments{snap, label, inputs}, Conflict: routine.UseColumn}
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
