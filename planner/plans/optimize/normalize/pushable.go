package normalize

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
)

// CanPushDown reports whether a partition should evaluate x. The coordinator computes subqueries and session-dependent
// values before it sends x, so a subquery must be uncorrelated and have no effect. x must not need the session or a
// user-defined function for each row. A subquery inside a CASE, COALESCE, AND or OR also stays on the coordinator, because
// the rows may not need it and it can be costly (but see isColumnEquality).
func CanPushDown(x expr.Expr) bool {
	ok := !expr.NeedsSessionByRow(x) && !expr.HasVolatileSessionCall(x) && !expr.HasOnDemandSubquery(x)
	expr.Walk(x, func(e expr.Expr) bool {
		switch e := e.(type) {
		case *expr.Subquery:
			ok = ok && len(e.Args) == 0
			return false
		case *expr.Or:
			ok = ok && (!hasLazySubquery(e) || !slices.ContainsFunc(e.Args, func(x expr.Expr) bool { return !isColumnEquality(x) }))
		case *expr.Case, *expr.Coalesce, *expr.And:
			ok = ok && !hasLazySubquery(e)
			return false
		}
		return ok && expr.HasSubquery(e)
	})
	return ok
}

// hasLazySubquery reports whether x has a subquery that must not run unless its value is needed.
func hasLazySubquery(x expr.Expr) bool {
	return expr.AnySubquery(x, func(s *expr.Subquery) bool { return !s.Harmless })
}

// isColumnEquality reports whether x equates a column with a value that is the same for all rows. An OR of such terms can
// use indexes. Its subqueries then run in advance, as they do for a bitmap scan in PostgreSQL.
func isColumnEquality(x expr.Expr) bool {
	call, ok := x.(*expr.Call)
	return ok && call.Op == "=" && len(call.Args) == 2 && UnderlyingColumn(call.Args[0]) != nil && IsRuntimeConstant(call.Args[1])
}

// HasSubqueryOrCoordinatorExpr reports whether the per-row expressions of q contain a subquery or need the session
// for each row.
func HasSubqueryOrCoordinatorExpr(q *logical.Select) bool {
	return q.AnyExpr(func(x expr.Expr) bool { return expr.HasSubquery(x) || !CanPushDown(x) })
}

// HasCoordinatorExpr reports whether q has per-row expressions that only the coordinator can evaluate.
func HasCoordinatorExpr(q *logical.Select) bool {
	return q.AnyExpr(func(x expr.Expr) bool { return !CanPushDown(x) })
}
