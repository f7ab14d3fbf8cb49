package transform

import (
	"math"
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// firstRows asks a relation for only its first rows. The enclosing query still sorts and limits them.
type firstRows struct {
	base  logical.ColumnID  // the id of the relation's first column
	order []logical.SortKey // expressions over the relation's columns; empty if any rows will do
	count expr.Expr
}

// pushLimit passes the ORDER BY and LIMIT of q to a subquery or to the branches of a UNION. The relation must supply all
// sort keys, and each of its rows must reach the result.
func (j *Joins) pushLimit(tree Node, q *logical.Select) error {
	if _, union := j.Leaves[tree.Relations().First()].Rel.(*logical.SetOperation); union && IsSingleRelation(tree) {
		q = extremeRowQuery(q)
	}
	if q.Limit == nil || q.Limit.Count == nil || q.Limit.WithTies || q.Grouped || q.Distinct || len(q.On) > 0 {
		return nil
	}
	var first firstRows
	var keys normalize.RelationSet
	for _, k := range q.Order {
		if k.Column >= 0 {
			k.Column, k.Expr = -1, q.Output[k.Column].Expr
		}
		if !CanEvaluateTwice(k.Expr) {
			return nil
		}
		keys.AddAll(j.Condition(k.Expr).Relations)
		first.order = append(first.order, k)
	}
	number := keys.First()
	if number < 0 {
		number = tree.Relations().First()
	}
	l := j.Leaves[number]
	if _, table := l.Rel.(*logical.Table); table || !keys.SubsetOf(l.Self) || len(l.Conds) > 0 || !j.PreservesRows(tree, l) {
		return nil
	}
	if slices.ContainsFunc(j.Leaves, func(l *Leaf) bool { return hasSideEffects(j.Planner, l.Rel) }) || !j.Planner.Rules.Enabled(rule.LimitSubquery) {
		return nil
	}
	var err error
	if first.count, err = RowsToRead(j.Planner, q.Limit); first.count == nil {
		return err
	}
	l.RowsStamp = 0
	switch r := l.Rel.(type) {
	case *logical.Subquery:
		limited := *r
		l.Rel, first.base = &limited, r.Base
		limited.Query, err = withFirstRows(j.Planner, r.Query, first)
	case *logical.SetOperation:
		first.base = r.Base
		l.Rel, err = unionOfFirstRows(j.Planner, r, first)
	}
	return err
}

// extremeRowQuery returns a query for the only row that q needs, if q computes nothing but one min or max. Otherwise it
// returns q.
func extremeRowQuery(q *logical.Select) *logical.Select {
	if len(q.Groups) > 0 || q.Sets != nil || len(q.Aggregates) != 1 || !IsMinOrMax(q.Aggregates[0]) {
		return q
	}
	a := q.Aggregates[0]
	if t := a.Args[0].Type(); !t.IsNumeric() && !t.IsDateTime() { // strings may have a collation
		return q
	}
	order := []logical.SortKey{{Column: -1, Expr: a.Args[0], Descending: a.Fn.Name == "max"}}
	return &logical.Select{Order: order, Limit: &plan.Limit{Count: normalize.OneRow()}}
}

// CanEvaluateTwice reports whether a second evaluation of x is cheap and gives the same value.
func CanEvaluateTwice(x expr.Expr) bool {
	return expr.VolatilityOf(x) != expr.Volatile && !expr.HasSubquery(x)
}

// RowsToRead returns the sum of a limit's count and offset, or nil if they cannot be evaluated again. The sum is NULL,
// which means no limit, if it would overflow or a value is invalid.
func RowsToRead(p *core.Planner, l *plan.Limit) (expr.Expr, error) {
	if !CanEvaluateTwice(l.Count) || !CanEvaluateTwice(l.Offset) {
		return nil, nil
	}
	if l.Offset == nil {
		return l.Count, nil
	}
	var valid []expr.Expr
	for _, x := range []expr.Expr{l.Count, l.Offset} {
		for _, bound := range []struct {
			op    string
			value int64
		}{{">=", 0}, {"<=", math.MaxInt64 / 2}} {
			test, err := expr.NewOperator(bound.op, x, expr.NewConst(datum.NewInt(bound.value), datum.Int8))
			if err != nil {
				return nil, err
			}
			valid = append(valid, test)
		}
	}
	cond, err := expr.NewAnd(valid...)
	if err != nil {
		return nil, err
	}
	sum, err := expr.NewOperator("+", l.Count, l.Offset)
	if err == nil {
		sum, err = expr.NewCase(nil, []expr.When{{Cond: cond, Then: sum}}, nil)
	}
	if err != nil {
		return nil, err
	}
	return p.Folder.Fold(sum)
}

// unionOfFirstRows returns a copy of a UNION whose branches return only their first rows. It returns other set
// operations unchanged.
func unionOfFirstRows(p *core.Planner, r *logical.SetOperation, first firstRows) (*logical.SetOperation, error) {
	if r.Op != plan.Union {
		return r, nil
	}
	out := *r
	for _, branch := range []**logical.Select{&out.Left, &out.Right} {
		q := *branch
		if !r.All && !hasDistinctRows(q) { // duplicates must not count toward the limit
			if q.Limit != nil || len(q.On) > 0 || len(q.Order) > 0 {
				continue
			}
			q = new(*q)
			q.Distinct = true
		}
		limited, err := withFirstRows(p, q, first)
		if err != nil {
			return nil, err
		}
		if limited != q {
			*branch = limited
		}
	}
	return &out, nil
}

// hasDistinctRows reports whether q is known to return no duplicates.
func hasDistinctRows(q *logical.Select) bool {
	t, ok := q.From.(*logical.Table)
	if !ok || q.Grouped {
		return isUniqueIn(q, func(int) bool { return true })
	}
	return isUniqueIn(q, func(i int) bool { // a unique index allows several NULLs
		c := normalize.UnderlyingColumn(q.Output[i].Expr)
		return c != nil && c.Index-t.Base < len(t.Table.Columns) && t.Table.Columns[c.Index-t.Base].NotNull
	})
}

// withFirstRows returns a copy of q that returns only its first rows, or q itself if that is not possible.
func withFirstRows(p *core.Planner, q *logical.Select, first firstRows) (*logical.Select, error) {
	if q.Limit != nil {
		return q, nil
	}
	var order []logical.SortKey
	for _, k := range first.order {
		if c, plain := k.Expr.(*expr.Column); plain {
			if k.Column, k.Expr = c.Index-first.base, nil; normalize.IsRuntimeConstant(q.Output[k.Column].Expr) {
				continue
			}
		} else {
			var err error
			if k.Expr, err = Substitute(p, k.Expr, func(id int) expr.Expr { return q.Output[id-first.base].Expr }); k.Expr == nil || q.Distinct {
				return q, err
			}
		}
		order = append(order, k)
	}
	rule.LimitSubquery.Record()
	out := *q
	out.Limit = &plan.Limit{Count: first.count}
	switch {
	case startsWithOrder(q, order):
	case len(q.On) > 0: // its own order decides which rows it keeps
		return q, nil
	default:
		out.Order = order
	}
	return &out, nil
}

// startsWithOrder reports whether the ORDER BY of q begins with the given keys.
func startsWithOrder(q *logical.Select, order []logical.SortKey) bool {
	value := func(k logical.SortKey) expr.Expr {
		if k.Column >= 0 {
			return q.Output[k.Column].Expr
		}
		return k.Expr
	}
	return len(order) <= len(q.Order) && slices.EqualFunc(order, q.Order[:len(order)], func(a, b logical.SortKey) bool {
		return a.Descending == b.Descending && a.NullsFirst == b.NullsFirst && expr.Same(value(a), value(b))
	})
}

// IsMinOrMax reports whether a is a call of min or max.
func IsMinOrMax(a *expr.Aggregate) bool {
	return (a.Fn.Name == "min" || a.Fn.Name == "max") && !a.IsUserDefined() && a.Filter == nil && len(a.OrderBy) == 0
}
