package optimize

import (
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// Repeatable reports whether q is known to return the same rows for the same parameters and to have no side
// effects.
func (p *Planner) Repeatable(q *logical.Select) bool {
	return !clauseMayChange(q, p.exprMayChange) && p.relationRepeatable(q.From)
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

// exprMayChange reports whether x may have a different value when it is evaluated again.
func (p *Planner) exprMayChange(x expr.Expr) bool {
	return expr.VolatilityOf(x) == expr.Volatile || p.ReadsChangingSetting(x) ||
		expr.AnySubquery(x, func(s *expr.Subquery) bool { return !p.Repeatable(p.subqueries[s.Number].Query) })
}

// ReadsChangingSetting reports whether x, apart from its subqueries, may read a setting that the statement changes.
func (p *Planner) ReadsChangingSetting(x expr.Expr) bool {
	if !p.ChangesSettings {
		return false
	}
	return expr.CallsSessionFunction(x, "current_setting") || expr.HasRoutine(x) && expr.VolatilityOf(x) != expr.Immutable
}

func (p *Planner) relationRepeatable(r logical.Relation) bool {
	switch r := r.(type) {
	case nil:
		return true
	case *logical.Table:
		return r.Lock == nil && (r.RowSecurityFilter == nil || !p.exprMayChange(r.RowSecurityFilter))
	case *logical.ComputedRows:
		values, ok := r.Stage.(*plan.Values)
		return ok && values.Columns == 0 || catalogOf(r) != nil // a query without FROM has a row without columns
	case *logical.Subquery:
		return r.Locks == nil && p.Repeatable(r.Query)
	case *logical.SetOperation:
		return p.Repeatable(r.Left) && p.Repeatable(r.Right)
	case *logical.Join:
		return p.relationRepeatable(r.Left) && p.relationRepeatable(r.Right) && (r.On == nil || !p.exprMayChange(r.On))
	}
	return false
}
