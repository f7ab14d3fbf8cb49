package normalize

import (
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// IsOneTimeFilter reports whether x has the same value for all rows, so that it can be evaluated before any is read.
func IsOneTimeFilter(p *core.Planner, x expr.Expr) bool {
	return IsRuntimeConstant(x) && NoVolatileSubquery(p, x)
}

// FalseIfNeverTrue returns the constant false for a condition such as x = NULL, and otherwise the condition itself.
func FalseIfNeverTrue(x expr.Expr) expr.Expr {
	if RejectsNulls(x, func(int) bool { return false }) {
		return expr.NewBool(false)
	}
	return x
}

// AddOneTimeFilters makes a scan of key ranges select nothing unless the one-time filters among terms are true.
func AddOneTimeFilters(a *plan.Access, terms []expr.Expr) {
	for _, x := range terms {
		if x = FalseIfNeverTrue(x); IsRuntimeConstant(x) && CanPushDown(x) && !expr.HasRoutine(x) && !a.IsPointLookup() {
			a.Optional = append(a.Optional, plan.OptionalCondition{Unless: x, Keys: &plan.Access{Table: a.Table}})
		}
	}
}
