package routines

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
	"github.com/ssmr/ssmr/planner/semantics/define/depend"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// bindStandardBody stores the standard body of a new routine, and makes the routine depend on the objects that it
// names. As in PostgreSQL, check_function_bodies does not turn this off.
func bindStandardBody(b *core.Binder, d *catalog.Definition, body *ast.StandardBody) error {
	r := d.Routine
	r.Body = &catalog.StandardBody{Atomic: body.Atomic}
	for _, text := range body.Statements {
		m, err := b.BodyStatement(r, text)
		if err != nil {
			return err
		}
		stored, err := b.Store(m, catalog.StoredText{Routine: r})
		if err != nil {
			return err
		}
		r.Body.Statements = append(r.Body.Statements, stored)
	}
	setBodyDependencies(b, d)
	return checkRoutineSize(r)
}

// setBodyDependencies lists the objects that a routine with a standard body uses.
func setBodyDependencies(b *core.Binder, d *catalog.Definition) {
	uses := depend.UsedByRoutine(b, d.Routine)
	for _, v := range d.Routine.Body.Statements {
		uses = append(uses, depend.UsesOf(b, v.References())...)
		for _, n := range v.Names[1:] {
			uses = append(uses, depend.Use{OID: n.Table})
		}
	}
	d.Routine.Dependencies = slices.DeleteFunc(depend.DependencyOIDs(b, uses), func(id object.OID) bool { return id == d.OID })
}

// ConvertBody converts the statements of a routine. They share the name that qualifies the arguments, so it converts
// all of them or none.
func ConvertBody(b *core.Binder, d *catalog.Definition, wanted func(*bind.Bindings) bool) (converted bool, _ error) {
	stored, err := b.ConvertTogether(wanted, d.Routine.Texts()...)
	if stored == nil {
		return false, err
	}
	next := *d.Routine
	next.Body = &catalog.StandardBody{Atomic: next.Body.Atomic, Statements: stored}
	d.Routine = &next
	setBodyDependencies(b, d)
	return true, nil
}
