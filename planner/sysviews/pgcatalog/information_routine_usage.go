package pgcatalog

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
)

// The usage views list dependencies between routines and other objects. As in PostgreSQL, the current role must own
// the object that is used.

// usedRoutines returns the routines among the given dependencies that the current role owns.
func (s *Source) usedRoutines(dependencies []dependency) (list []*catalog.Definition) {
	for _, x := range dependencies {
		if d := s.overload(catalog.RoutineClass, x.on); x.onClass == procRelation && d != nil && s.ownsRoutine(d) {
			list = append(list, d)
		}
	}
	return list
}

// infoRoutineRoutineUsage computes information_schema.routine_routine_usage.
func infoRoutineRoutineUsage(r *rowEmitter) {
	for _, d := range r.overloads(catalog.RoutineClass) {
		for _, used := range r.usedRoutines(r.overloadDependencies(d)) {
			if d.Routine.Aggregate != nil || used.Routine.Aggregate != nil {
				continue
			}
			r.setSpecificNameOf(d)
			r.setQualifiedName("routine", r.SchemaName(used.Schema), specificNameOf(used))
			if !r.emit() {
				return
			}
		}
	}
}

// infoViewRoutineUsage computes information_schema.view_routine_usage.
func infoViewRoutineUsage(r *rowEmitter) {
	for _, c := range r.views(viewKind) {
		for _, used := range r.usedRoutines(r.viewDependencies(c.table)) {
			r.setRelationName("table", c)
			if r.setSpecificNameOf(used); !r.emit() {
				return
			}
		}
	}
}

// infoCheckRoutineUsage computes information_schema.check_constraint_routine_usage.
func infoCheckRoutineUsage(r *rowEmitter) {
	emit := func(schema string, checks []catalog.CheckConstraint) {
		for _, c := range checks {
			for _, used := range r.usedRoutines(r.exprDependencies(constraintRelation, 0, c.Expr)) {
				r.setQualifiedName("constraint", schema, c.Name)
				r.setSpecificNameOf(used)
				r.emit()
			}
		}
	}
	for _, t := range r.tablesAndViews() {
		if emit(r.SchemaName(t.Schema), t.DeclaredChecks()); r.ended {
			return
		}
	}
	for _, d := range r.domains() {
		if emit(r.SchemaName(d.Schema), d.Domain.Checks); r.ended {
			return
		}
	}
}

// eachRelationUse calls emit for each dependency of a routine on a relation of the given kinds, until it returns false.
// column is 0 for the relation as a whole.
func (r *rowEmitter) eachRelationUse(kinds []byte, emit func(d *catalog.Definition, c *classRow, column int) bool) {
	for _, d := range r.overloads(catalog.RoutineClass) {
		for _, x := range r.overloadDependencies(d) {
			c := r.class(x.on)
			if x.onClass != classRelation || c == nil || c.system != nil || !slices.Contains(kinds, c.kind) || r.Actor != nil && !r.Actor.Owns(r.entryOf(c)) {
				continue
			}
			if !emit(d, c, x.onColumn) {
				return
			}
		}
	}
}

func (r *rowEmitter) setRoutineNames(d *catalog.Definition) {
	r.setSpecificNameOf(d)
	r.setQualifiedName("routine", r.SchemaName(d.Schema), d.Routine.Name)
}

// infoRoutineRelationUsage returns the generator of information_schema.routine_table_usage or routine_sequence_usage.
func infoRoutineRelationUsage(what string, kinds ...byte) func(*rowEmitter) {
	return func(r *rowEmitter) {
		listed := make(map[[2]uint32]bool)
		r.eachRelationUse(kinds, func(d *catalog.Definition, c *classRow, _ int) bool {
			pair := [2]uint32{uint32(d.OID), c.oid}
			if listed[pair] {
				return true
			}
			listed[pair] = true
			r.setRoutineNames(d)
			r.setRelationName(what, c)
			return r.emit()
		})
	}
}

// infoRoutineColumnUsage computes information_schema.routine_column_usage.
func infoRoutineColumnUsage(r *rowEmitter) {
	r.eachRelationUse([]byte{tableKind, viewKind}, func(d *catalog.Definition, c *classRow, column int) bool {
		if column == 0 {
			return true
		}
		r.setRoutineNames(d)
		r.setRelationName("table", c)
		r.set("column_name", text(c.table.Columns[column-1].Name))
		return r.emit()
	})
}
