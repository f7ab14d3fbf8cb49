package transform

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// Narrow restricts the subqueries and set operations of a join tree to the rows and columns that q needs, and removes
// the joins that q does not need. It returns the new tree.
func (j *Joins) Narrow(tree Node, q *logical.Select) (Node, error) {
	for _, l := range j.Leaves {
		if err := j.absorbConditions(l); err != nil {
			return nil, err
		}
	}
	tree, err := j.removeUnused(tree, q)
	if err != nil {
		return nil, err
	}
	return tree, j.pushLimit(tree, q)
}

// absorbConditions moves the conditions of a subquery or set operation into it, where they also inform the estimates.
func (j *Joins) absorbConditions(l *Leaf) (err error) {
	p := j.Planner
	switch r := l.Rel.(type) {
	case *logical.SetOperation:
		l.Rel, l.Conds, err = PushConditions(r, l.Conds, func(r *logical.SetOperation, cond expr.Expr) (*logical.SetOperation, error) {
			return PushIntoSetOperation(p, r, cond)
		})
	case *logical.Subquery:
		if p.Decorrelated[r.Query] { // minMaxJoin looks for this very query
			return nil
		}
		narrowed := *r
		l.Rel = &narrowed
		narrowed.Query, l.Conds, err = PushConditions(r.Query, l.Conds, func(q *logical.Select, x expr.Expr) (*logical.Select, error) {
			return PushIntoQuery(p, q, r.Base, x)
		})
	default:
		return nil
	}
	l.RowsStamp = 0
	return err
}

// PushConditions offers each condition to push, which returns a copy of its first argument that applies the condition,
// or nil. PushConditions returns the last copy and the conditions that were not pushed down.
func PushConditions[T any](into *T, conds []normalize.Condition, push func(*T, expr.Expr) (*T, error)) (_ *T, rest []normalize.Condition, err error) {
	for _, c := range slices.SortedStableFunc(slices.Values(conds), func(a, b normalize.Condition) int { return a.Rank - b.Rank }) {
		pushed, err := push(into, c.Expr)
		switch {
		case err != nil:
			return nil, nil, err
		case pushed == nil:
			rest = append(rest, c)
		default:
			into = pushed
		}
	}
	return into, rest, nil
}

// maxPushdownGrowth limits the nodes that a condition may gain when a subquery's output expressions are substituted
// for its columns. Without a limit, the condition could double at each nesting level.
const maxPushdownGrowth = 1024

// Substitute replaces each column of x with the expression that the callback returns for its index. It returns nil if
// the callback returns nil or an expression that must not be evaluated twice, or if x would grow too much.
func Substitute(p *core.Planner, x expr.Expr, meaning func(column int) expr.Expr) (expr.Expr, error) {
	possible, added := true, 0
	out, err := expr.RewriteInterruptible(p.Folder.Interrupt, x, func(e expr.Expr) (expr.Expr, error) {
		c, ok := e.(*expr.Column)
		if !ok || !possible {
			return e, nil
		}
		meant := meaning(c.Index)
		added += expr.Size(meant) - 1
		if possible = meant != nil && added <= maxPushdownGrowth && expr.VolatilityOf(meant) != expr.Volatile && !expr.HasSubquery(meant); !possible {
			return e, nil
		}
		return meant, nil
	})
	if err != nil || !possible {
		return nil, err
	}
	return out, nil
}

// PushIntoQuery returns a copy of q that also applies cond, a condition on q's output columns, whose ids start at
// base. It returns nil if pushing the condition down could change the result.
func PushIntoQuery(p *core.Planner, q *logical.Select, base logical.ColumnID, cond expr.Expr) (*logical.Select, error) {
	if err := p.CountNodes(expr.Size(cond)); err != nil {
		return nil, err
	}
	if q.Limit != nil || !normalize.IsMovable(cond) || len(q.On) > 0 && !normalize.RespectsEquality(cond) || !p.Rules.Enabled(rule.PushIntoSubquery) {
		return nil, nil
	}
	inner, err := Substitute(p, cond, func(column int) expr.Expr {
		x := q.Output[column-base].Expr
		if len(q.On) > 0 && expr.HasColumns(x) && !slices.ContainsFunc(q.On, func(on expr.Expr) bool { return groupsLike(on, x) }) {
			return nil // the condition could change which row DISTINCT ON keeps
		}
		return x
	})
	if inner != nil && q.Grouped {
		inner, err = beforeGrouping(p, q, inner)
	}
	if inner == nil {
		return nil, err
	}
	rule.PushIntoSubquery.Record()
	out := *q
	if q.SecurityBarrier {
		values, ok := crossesBarrier(p, inner)
		if !ok || !onlyTables(q.From) {
			return nil, nil
		}
		out.Precomputed = slices.Concat(q.Precomputed, values)
	}
	if set, ok := q.From.(*logical.SetOperation); ok && q.Where == nil {
		if set, err = PushIntoSetOperation(p, set, inner); set != nil || err != nil {
			out.From = set
			return &out, err
		}
	}
	if q.Where != nil {
		inner, err = expr.NewAnd(q.Where, inner)
	}
	out.Where = inner
	return &out, err
}

// groupsLike reports whether a key of DISTINCT ON is x or its sort key. All collations are deterministic, so equal sort
// keys mean equal strings.
func groupsLike(key, x expr.Expr) bool {
	call, ok := key.(*expr.Call)
	return expr.Same(key, x) || ok && call.Fn.Name == "collation_key" && normalize.Equivalent(call.Args[0], x)
}

// beforeGrouping converts a condition on the groups of q into a condition on the rows that are grouped. It returns nil
// unless the condition uses only GROUP BY values that every grouping set has.
func beforeGrouping(p *core.Planner, q *logical.Select, cond expr.Expr) (expr.Expr, error) {
	if len(q.Groups) == 0 || slices.ContainsFunc(q.Sets, func(set []int) bool { return len(set) == 0 }) {
		return nil, nil // there is a group even if there are no rows
	}
	return Substitute(p, cond, func(column int) expr.Expr {
		if column >= len(q.Groups) || slices.ContainsFunc(q.Sets, func(set []int) bool { return !slices.Contains(set, column) }) {
			return nil
		}
		return q.Groups[column]
	})
}

// WithFilterAsWhere returns q with a copy of its aggregates' FILTER as WHERE, if that clause alone selects the rows that belong to
// an outer row. The subquery can then look them up, instead of computing all rows of FROM for each outer row. Without GROUP BY,
// the result does not depend on the rows that every aggregate ignores.
func WithFilterAsWhere(p *core.Planner, q *logical.Select) *logical.Select {
	if q.Where != nil || len(q.Aggregates) == 0 || len(q.Groups) > 0 || q.Sets != nil {
		return q
	}
	filter := q.Aggregates[0].Filter
	if filter == nil || !normalize.HasOuterParam(filter) || expr.HasSubquery(filter) || normalize.MayFailOrChange(p, filter) {
		return q
	}
	differs := func(a *expr.Aggregate) bool { return a.Filter == nil || !expr.Equal(a.Filter, filter) }
	if slices.ContainsFunc(q.Aggregates[1:], differs) || !(&normalize.Invariance{Planner: p}).Relation(q.From) || !p.Rules.Apply(rule.FilterToWhere) {
		return q
	}
	out := *q
	out.Where = filter
	return &out
}

// MoveHavingToWhere returns q with the terms of HAVING that use no aggregate moved to WHERE.
func MoveHavingToWhere(p *core.Planner, q *logical.Select) (*logical.Select, error) {
	if q.Having == nil {
		return q, nil
	}
	var where, having []expr.Expr
	for _, term := range normalize.Conjuncts(q.Having) {
		var early expr.Expr
		if normalize.IsMovable(term) && normalize.RespectsEquality(term) {
			var err error
			if early, err = beforeGrouping(p, q, term); err != nil {
				return nil, err
			}
		}
		if early != nil {
			where = append(where, early)
		} else {
			having = append(having, term)
		}
	}
	if where == nil || !p.Rules.Apply(rule.HavingToWhere) {
		return q, nil
	}
	if q.Where != nil {
		where = slices.Insert(where, 0, q.Where)
	}
	out := *q
	var err error
	if out.Where, err = expr.NewAnd(where...); err != nil {
		return nil, err
	}
	if out.Having = nil; having != nil {
		out.Having, err = expr.NewAnd(having...)
	}
	return &out, err
}

// PushIntoSetOperation returns a copy of r whose branches apply cond, a condition on r's columns. It returns nil if that
// could change the result.
func PushIntoSetOperation(p *core.Planner, r *logical.SetOperation, cond expr.Expr) (*logical.SetOperation, error) {
	switch {
	case !normalize.IsMovable(cond), !p.Rules.Enabled(rule.PushIntoSubquery):
		return nil, nil
	case !IsUnionAll(r) && !normalize.RespectsEquality(cond):
		return nil, nil
	case r.Op != plan.Union && !normalize.CannotFail(p, cond, nil): // the branches have rows that are not in the result
		return nil, nil
	}
	out := *r
	for _, branch := range []**logical.Select{&out.Left, &out.Right} {
		q, err := PushIntoQuery(p, *branch, r.Base, cond)
		if err != nil {
			return nil, err
		}
		if q == nil {
			q = &logical.Select{From: &logical.Subquery{Base: r.Base, Query: *branch}, Where: cond}
			for i, c := range (*branch).Output {
				q.Output = append(q.Output, logical.Column{Expr: expr.NewColumn(r.Base+i, c.Expr.Type(), c.Name), Name: c.Name})
			}
		}
		*branch = q
	}
	return &out, nil
}

// IsUnionAll reports whether r is a UNION ALL.
func IsUnionAll(r *logical.SetOperation) bool { return r.Op == plan.Union && r.All }
