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

// EnterBodyStatement parses a statement of a standard body with the current names of its objects, and switches the
// binder to the names and settings that the statement was stored with.
func (b *Binder) EnterBodyStatement(v *catalog.View) (ast.Statement, error) {
	format, err := b.Views.FormatOf(v)
	if err != nil {
		return nil, err
	}
	b.Names.Stored, b.Exprs.Literals = b.Names.NamesOf(v), expr.NewLiteralParser(format)
	b.Names.Stored.InRoutine = true
	return b.Views.Parse(catalog.AsQuery(v.Query(b.Config.Catalog)))
}

// BodyScope returns the scope of the standard body of a routine that is not running. label is the name that qualifies its
// arguments.
func BodyScope(snap *catalog.Snapshot, r *catalog.Routine, label string) *RoutineScope {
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
