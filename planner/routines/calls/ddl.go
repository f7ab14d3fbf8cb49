package calls

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// MayRunInDDL reports whether a schema change may call user-defined functions for existing rows, while it validates,
// rewrites or indexes them. Like any statement that runs routines, it then needs a transaction that the session can see.
func MayRunInDDL(snap *catalog.Snapshot, p *plan.Plan) bool {
	hasRoutines := func(a *plan.AlterTable) bool { return altersTableWithRoutines(snap, a) }
	switch r := p.Root.(type) {
	case *plan.AlterTable:
		if r.InTransaction != nil && readsNoRows(r) { // a transaction would force a rewrite
			return false
		}
		return hasRoutines(r) || r.PlanRewrite != nil && (requiresExecute(p) || domainDefaultsMayCall(r))
	case *plan.ChangeSchema:
		return slices.ContainsFunc(r.Tables, hasRoutines)
	case *plan.Drop:
		return slices.ContainsFunc(r.Reduced, hasRoutines)
	case *plan.ChangeDefinitions:
		if r.TypeRewrite != nil {
			return slices.ContainsFunc(r.TypeRewrite.Tables, hasRoutines)
		}
		return slices.ContainsFunc(r.Altered, func(t plan.AlteredTable) bool {
			return slices.ContainsFunc(t.Violations, func(v command.ViolationQuery) bool { return expr.HasRoutine(v.Filter) })
		})
	}
	return false
}

// readsNoRows reports whether a change is one step that neither validates nor indexes rows.
func readsNoRows(a *plan.AlterTable) bool {
	return a.TransactionMode() == plan.SingleStepDDL && !a.Spec.NeedsValidation() &&
		!slices.ContainsFunc(a.Spec.Table.Indexes, func(x catalog.Index) bool { return x.OID == 0 || x.Building })
}

func altersTableWithRoutines(snap *catalog.Snapshot, a *plan.AlterTable) bool {
	t := a.Spec.Table
	if t != nil && snap.WritesCallRoutines(t) {
		return true
	}
	return slices.ContainsFunc(a.Following, func(f *plan.AlterTable) bool { return altersTableWithRoutines(snap, f) })
}

// domainDefaultsMayCall reports whether a rewrite may evaluate the default of a domain, which may call a function.
func domainDefaultsMayCall(a *plan.AlterTable) bool {
	return slices.ContainsFunc(a.Spec.Table.Columns, func(c catalog.Column) bool { return c.Domain != nil })
}

// requiresExecute reports whether the statement names a function, for example in USING or in the default of a new column.
func requiresExecute(p *plan.Plan) bool {
	return slices.ContainsFunc(p.RequiredPrivileges, func(n catalog.RequiredPrivilege) bool { return n.Class == catalog.RoutineClass })
}
