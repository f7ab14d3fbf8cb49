package normalize

import (
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// Repeatable reports whether q is known to return the same rows for the same parameters and to have no side
// effects.
func Repeatable(p *core.Planner, q *logical.Select) bool {
	return !clauseMayChange(q, func(x expr.Expr) bool { return ExprMayChange(p, x) }) && RelationRepeatable(p, q.From)
}

// clauseMayChange reports whether q has a volatile aggregate, or changes is true of an expression in a clause other than FROM.
func clauseMayChange(q *logical.Select, changes func(expr.Expr) bool) bool {
	return slices.ContainsFunc(q.Aggregates, (*expr.Aggregate).CallsVolatile) || slices.ContainsFunc(q.Exprs(), changes)
}

// DependsOnRowOrder reports whether the result of a repeatable query may depend on the order in which partitions
// answer. That is the case with LIMIT, DISTINCT ON and aggregates that collect values in a list.
func DependsOnRowOrder(q *logical.Select) bool {
	return q.Limit != nil || q.On != nil || relationDependsOnRowOrder(q.From) ||
		slices.ContainsFunc(q.Aggregates, func(a *expr.Aggregate) bool { return a.IsUserDefined() || strings.HasSuffix(a.Fn.Name, "_agg") })
}

func relationDependsOnRowOrder(r logical.Relation) bool {
	switch r := r.(type) {
	case *logical.Subquery:
		return DependsOnRowOrder(r.Query)
	case *logical.SetOperation:
		return DependsOnRowOrder(r.Left) || DependsOnRowOrder(r.Right)
	case *logical.Join:
		return relationDependsOnRowOrder(r.Left) || relationDependsOnRowOrder(r.Right)
	}
	return false
}

// ExprMayChange reports whether x may have a different value when it is evaluated again.
func ExprMayChange(p *core.Planner, x expr.Expr) bool {
	return expr.VolatilityOf(x) == expr.Volatile || ReadsChangingSetting(p, x) ||
		expr.AnySubquery(x, func(s *expr.Subquery) bool { return !Repeatable(p, p.Subqueries[s.Number].Query) })
}

// ReadsChangingSetting reports whether x, apart from its subqueries, may read a setting that the statement changes.
func ReadsChangingSetting(p *core.Planner, x expr.Expr) bool {
	if !p.ChangesSettings {
		return false
	}
	return expr.CallsSessionFunction(x, "current_setting") || expr.HasRoutine(x) && expr.VolatilityOf(x) != expr.Immutable
}

// RelationRepeatable is like Repeatable, for a relation.
func RelationRepeatable(p *core.Planner, r logical.Relation) bool {
	switch r := r.(type) {
	case nil:
		return true
	case *logical.Table:
		return r.Lock == nil && (r.RowSecurityFilter == nil || !ExprMayChange(p, r.RowSecurityFilter))
	case *logical.ComputedRows:
		values, ok := r.Stage.(*plan.Values)
		return ok && values.Columns == 0 || CatalogOf(r) != nil // a query without FROM has a row without columns
	case *logical.Subquery:
		return r.Locks == nil && Repeatable(p, r.Query)
	case *logical.SetOperation:
		return Repeatable(p, r.Left) && Repeatable(p, r.Right)
	case *logical.Join:
		return RelationRepeatable(p, r.Left) && RelationRepeatable(p, r.Right) && (r.On == nil || !ExprMayChange(p, r.On))
	}
	return false
}
