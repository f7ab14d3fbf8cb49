package define

import (
	"slices"
	"strconv"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/planner/routine"
)

// bindStandardBody qualifies the names in the standard body of a new routine, and adds the objects that they refer to
// to its dependencies. As in PostgreSQL, check_function_bodies does not turn this off.
func (b *binder) bindStandardBody(d *catalog.Definition) error {
	r := d.Routine
	source, used, err := b.BindStandardBody(r.Source, &declaredArguments{b.Config.Catalog, r.Name, argsWith(r, catalog.ArgMode.IsInput)})
	if err != nil {
		return err
	}
	uses := b.usedByRoutine(r)
	for _, id := range used {
		if id != d.OID {
			uses = append(uses, objectUse{oid: id})
		}
	}
	r.Source, r.Dependencies = source, b.dependencyOIDs(uses)
	return nil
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
