package optimize

import (
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/logical"
)

// Repeatable reports whether q is known to return the same rows for the same parameters and to have no side
// effects.
func (p *Planner) Repeatable(q *logical.Select) bool {
	if q.AnyExpr(p.exprMayChange) || q.Having != nil && p.exprMayChange(q.Having) {
		return false
	}
	if slices.ContainsFunc(limitExprs(q), p.exprMayChange) || slices.ContainsFunc(q.Aggregates, (*expr.Aggregate).CallsVolatile) {
		return false
	}
	return p.relationRepeatable(q.From) &&
		!slices.ContainsFunc(q.Output, func(c logical.Column) bool { return p.exprMayChange(c.Expr) }) &&
		!slices.ContainsFunc(q.Order, func(k logical.SortKey) bool { return k.Expr != nil && p.exprMayChange(k.Expr) })
}

// limitExprs returns the expressions of LIMIT and OFFSET that q has.
func limitExprs(q *logical.Select) []expr.Expr {
	if q.Limit == nil {
		return nil
	}
	return slices.DeleteFunc([]expr.Expr{q.Limit.Offset, q.Limit.Count}, func(x expr.Expr) bool { return x == nil })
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
	found := expr.VolatilityOf(x) == expr.Volatile
	expr.Walk(x, func(x expr.Expr) bool {
		if s, ok := x.(*expr.Subquery); ok && !found {
			found = !p.Repeatable(p.subqueries[s.Number].Query)
		}
		return !found
	})
	return found
}

func (p *Planner) relationRepeatable(r logical.Relation) bool {
	switch r := r.(type) {
	case nil:
		return true
	case *logical.Table:
		return r.Lock == nil && (r.RowSecurityFilter == nil || !p.exprMayChange(r.RowSecurityFilter))
	case *logical.ComputedRows:
		return catalogOf(r) != nil
	case *logical.Subquery:
		return p.Repeatable(r.Query)
	case *logical.SetOperation:
		return p.Repeatable(r.Left) && p.Repeatable(r.Right)
	case *logical.Join:
		return p.relationRepeatable(r.Left) && p.relationRepeatable(r.Right) && (r.On == nil || !p.exprMayChange(r.On))
	}
	return false
}
