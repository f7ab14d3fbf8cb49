package logical

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// Select is a query. Its clauses take effect in the order of the fields.
type Select struct {
	From  Relation
	Where expr.Expr // nil if there is no WHERE clause

	// Grouped means that the query has one row for each group: the values of Groups followed by the results of
	// Aggregates. If Groups is empty, there is exactly one row.
	Grouped    bool
	Groups     []expr.Expr
	Aggregates []*expr.Aggregate
	// Sets lists the grouping sets, each as indexes into Groups. It is nil for a plain GROUP BY. The set's number
	// follows the aggregates in each row.
	Sets   [][]int
	Having expr.Expr // nil if there is no HAVING clause

	Output []Column
	// Distinct removes rows that are equal in Output, or in On for DISTINCT ON. Among equal rows, it keeps the
	// first by Order.
	Distinct bool
	On       []expr.Expr
	Order    []SortKey
	Limit    *plan.Limit // Input is unset; nil without LIMIT or OFFSET
	// SecurityBarrier marks a security_barrier view. No expression that could leak data is evaluated on the rows
	// that the view filters out.
	SecurityBarrier bool
	// Precomputed is set by the optimizer. It lists values that are evaluated before any row is read, so that their errors
	// reveal nothing about the rows behind a security barrier.
	Precomputed []expr.Expr
	// Goal is set by the optimizer if the consumer of a query without a Limit is likely to fetch only the first rows.
	Goal *Goal
}

// Goal tells a query how its rows will be used. It affects only the choice of a plan, and the query need not honour it.
type Goal struct {
	Rows  plan.RowGoal
	Order []SortKey // the order that the consumer needs, by Output columns
}

// Column is a column of a query's result.
type Column struct {
	Expr expr.Expr
	Name string
}

// SortKey is an ORDER BY key: either an Output column or a separate expression.
type SortKey struct {
	Column     int       // index into Output, or -1 if Expr is used
	Expr       expr.Expr // nil if Column is used
	Descending bool
	NullsFirst bool
}

// RenumberColumns returns a copy of the query in which each reference to a column of q.From has a new id. The number
// callback maps an old id to the new one.
func (q *Select) RenumberColumns(stop expr.Interrupter, number func(ColumnID) int) (*Select, error) {
	return q.Rewrite(func(x expr.Expr) (expr.Expr, error) { return expr.MapColumnsInterruptible(stop, x, number) })
}

// Rewrite returns a copy of the query. Each expression that is evaluated on the rows of q.From is replaced with the
// result of passing it to the change callback.
func (q *Select) Rewrite(change func(expr.Expr) (expr.Expr, error)) (*Select, error) {
	out := *q
	r := rewriter{change: change}
	r.one(&out.Where)
	r.list(&out.Groups)
	out.Aggregates = slices.Clone(q.Aggregates)
	for i, a := range out.Aggregates {
		args := a.Exprs()
		r.list(&args)
		out.Aggregates[i] = a.WithExprs(args)
	}
	if !q.Grouped {
		r.list(&out.On)
		out.Output = slices.Clone(q.Output)
		for i := range out.Output {
			r.one(&out.Output[i].Expr)
		}
		out.Order = slices.Clone(q.Order)
		for i := range out.Order {
			r.one(&out.Order[i].Expr)
		}
	}
	return &out, r.err
}

// AnyExpr reports whether the holds callback returns true for any expression that is evaluated on the rows of
// q.From.
func (q *Select) AnyExpr(holds func(expr.Expr) bool) bool {
	found := false
	_, _ = q.Rewrite(func(x expr.Expr) (expr.Expr, error) {
		found = found || holds(x)
		return x, nil
	})
	return found
}

// Exprs returns the expressions of all clauses but FROM.
func (q *Select) Exprs() []expr.Expr {
	list := slices.Concat([]expr.Expr{q.Where, q.Having}, q.Groups, q.On, q.LimitExprs())
	for _, a := range q.Aggregates {
		list = append(list, a.Exprs()...)
	}
	for _, c := range q.Output {
		list = append(list, c.Expr)
	}
	for _, k := range q.Order {
		list = append(list, k.Expr)
	}
	return slices.DeleteFunc(list, isNil)
}

// LimitExprs returns the expressions of LIMIT and OFFSET that q has.
func (q *Select) LimitExprs() []expr.Expr {
	if q.Limit == nil {
		return nil
	}
	return slices.DeleteFunc([]expr.Expr{q.Limit.Offset, q.Limit.Count}, isNil)
}

func isNil(x expr.Expr) bool { return x == nil }

// Size returns the total expr.Size of q.Exprs.
func (q *Select) Size() (n int) {
	for _, x := range q.Exprs() {
		n += expr.Size(x)
	}
	return n
}

// rewriter applies change to expressions and stops at the first error.
type rewriter struct {
	change func(expr.Expr) (expr.Expr, error)
	err    error
}

func (r *rewriter) one(x *expr.Expr) {
	if r.err == nil && *x != nil {
		*x, r.err = r.change(*x)
	}
}

func (r *rewriter) list(list *[]expr.Expr) {
	*list = slices.Clone(*list)
	for i := range *list {
		r.one(&(*list)[i])
	}
}
