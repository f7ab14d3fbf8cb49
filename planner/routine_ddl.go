package planner

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/planner/plan"
)

// ddlRunsRoutines reports whether a schema change may call user-defined functions for existing rows, while it validates,
// rewrites or indexes them. Like any statement that runs routines, it then needs a transaction that the session can see.
func ddlRunsRoutines(p *plan.Plan) bool {
	switch r := p.Root.(type) {
	case *plan.AlterTable:
		t := r.Spec.Table
		return t != nil && (t.RowRoutines() != nil || t.IndexRoutines() != nil || r.PlanRewrite != nil && requiresExecute(p))
	case *plan.ChangeDefinitions:
		return slices.ContainsFunc(r.Altered, func(t plan.AlteredTable) bool {
			return slices.ContainsFunc(t.Violations, func(v command.ViolationQuery) bool { return expr.HasRoutine(v.Filter) })
		})
	}
	return false
}

// requiresExecute reports whether the statement names a function, for example in USING or in the default of a new column.
func requiresExecute(p *plan.Plan) bool {
	return slices.ContainsFunc(p.RequiredPrivileges, func(n catalog.RequiredPrivilege) bool { return n.Class == catalog.RoutineClass })
}
