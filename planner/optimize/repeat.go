package optimize

import (
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/planner/logical"
)

// Repeatable reports whether q is known to return the same rows for the same parameters and to have no side
// effects.
func (p *Planner) Repeatable(q *logical.Select) bool {
	if q.Any(p.changes) || q.Having != nil && p.changes(q.Having) {
		return false
	}
	return p.repeats(q.From) &&
		!slices.ContainsFunc(q.Output, func(c logical.Column) bool { return p.changes(c.Expr) }) &&
		!slices.ContainsFunc(q.Order, func(k logical.SortKey) bool { return k.Expr != nil && p.changes(k.Expr) })
}

// DependsOnRowOrder reports whether the result of a repeatable query may depend on the order in which partitions
// answer. That is the case with LIMIT, DISTINCT ON and aggregates that collect values in a list.
func Chooses(q *logical.Select) bool {
	return q.Limit != nil || q.On != nil || choosesFrom(q.From) ||
		slices.ContainsFunc(q.Aggregates, func(a *expr.Aggregate) bool { return strings.HasSuffix(a.Fn.Name, "_agg") })
}

func choosesFrom(r logical.Relation) bool {
	switch r := r.(type) {
	case *logical.Subquery:
		return Chooses(r.Query)
	case *logical.SetOperation:
		return Chooses(r.Left) || Chooses(r.Right)
	case *logical.Join:
		return choosesFrom(r.Left) || choosesFrom(r.Right)
	}
	return false
}

// exprMayChange reports whether x may have a different value when it is evaluated again.
func (p *Planner) changes(x expr.Expr) bool {
	found := expr.VolatilityOf(x) == expr.Volatile
	expr.Walk(x, func(x expr.Expr) bool {
		if s, ok := x.(*expr.Subquery); ok && !found {
			found = !p.Repeatable(p.expressions[s.Number].Query)
		}
		return !found
	})
	return found
}

func (p *Planner) repeats(r logical.Relation) bool {
	switch r := r.(type) {
	case nil:
		return true
	case *logical.Table:
		return r.Lock == nil && (r.Secure == nil || !p.changes(r.Secure))
	case *logical.Subquery:
		return p.Repeatable(r.Query)
	case *logical.SetOperation:
		return p.Repeatable(r.Left) && p.Repeatable(r.Right)
	case *logical.Join:
		return p.repeats(r.Left) && p.repeats(r.Right) && (r.On == nil || !p.changes(r.On))
	}
	return false
}
