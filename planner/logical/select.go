package logical

import (
	"slices"

	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/planner/plan"
)

// Select is a query. Its clauses have an effect in the order of the fields.
type Select struct {
	From  Relation
	Where expr.Expr // nil: none

	// Grouped says that there is one row for each group: the values of Groups, and
	// then the results of Aggregates. Without Groups there is exactly one.
	Grouped    bool
	Groups     []expr.Expr
	Aggregates []*expr.Aggregate
	// Sets are the grouping sets, as places of Groups; nil: all Groups are one. The number of its set
	// stands in a row behind the aggregates.
	Sets   [][]int
	Having expr.Expr // nil: none

	Output []Column
	// Distinct drops rows that are equal in the Output, or in On if there is one: of
	// these the first by Order is kept.
	Distinct bool
	On       []expr.Expr
	Order    []SortKey
	Limit    *plan.Limit // without its input; nil: none
	// Barrier says that it is a view with security_barrier: nothing that could tell of a row is computed of those that it leaves out.
	Barrier bool
}

// Column is a column of a query's result.
type Column struct {
	Expr expr.Expr
	Name string
}

// SortKey is a key of ORDER BY: a column of the Output, or an expression beside them.
type SortKey struct {
	Column     int       // index into Output; -1: Expr
	Expr       expr.Expr // nil with a Column
	Descending bool
	NullsFirst bool
}

// OverColumns returns the query with other numbers for the columns of From.
func (q *Select) OverColumns(stop expr.Interrupter, number func(ColumnID) int) (*Select, error) {
	return q.Rewrite(func(x expr.Expr) (expr.Expr, error) { return expr.MapColumnsWithin(stop, x, number) })
}

// Rewrite returns the query with what change returns for each expression over the columns of From.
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

// Any reports whether something holds for an expression over the columns of From.
func (q *Select) Any(holds func(expr.Expr) bool) bool {
	found := false
	_, _ = q.Rewrite(func(x expr.Expr) (expr.Expr, error) {
		found = found || holds(x)
		return x, nil
	})
	return found
}

// Size is expr.Size of the query's own expressions together.
func (q *Select) Size() int {
	n := expr.Size(q.Where) + expr.Size(q.Having)
	add := func(list []expr.Expr) {
		for _, x := range list {
			n += expr.Size(x)
		}
	}
	add(q.Groups)
	add(q.On)
	for _, a := range q.Aggregates {
		add(a.Exprs())
	}
	for _, c := range q.Output {
		n += expr.Size(c.Expr)
	}
	for _, k := range q.Order {
		n += expr.Size(k.Expr)
	}
	return n
}

// rewriter changes expressions until one fails.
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
