package transform

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// A one-time filter is a condition that has the same value for all rows, such as 1 = 0, an uncorrelated EXISTS, or a test
// of an outer query's row. If it is not true, the relations that it filters are not read.

// maxCopiedFilters limits the number of one-time filters that are copied to each relation of a join.
const maxCopiedFilters = 4

// CopyOneTimeFilters copies each one-time filter in the join tree n to all relations whose rows are unneeded if it is
// false. None of them is then read, whatever the join order. inherited lists the filters of the enclosing joins.
func CopyOneTimeFilters(n Node, inherited []normalize.Condition) {
	filters := appendOneTimeFilters(slices.Clip(inherited), requiredFilters(n))
	switch n := n.(type) {
	case *Leaf:
		for _, c := range filters {
			if !normalize.ContainsCondition(n.Conds, c.Expr) {
				n.Conds = append(n.Conds, c)
			}
		}
	case *InnerJoin:
		for _, item := range n.Items {
			CopyOneTimeFilters(item, filters)
		}
	case *OuterJoin:
		CopyOneTimeFilters(n.Left, filters)
		if n.Kind != plan.FullJoin {
			filters = appendOneTimeFilters(slices.Clip(filters), n.On)
		}
		CopyOneTimeFilters(n.Right, filters)
	}
}

// requiredFilters returns one-time filters that must be true for n to produce a row.
func requiredFilters(n Node) (filters []normalize.Condition) {
	switch n := n.(type) {
	case *Leaf:
		filters = appendOneTimeFilters(nil, n.Conds)
	case *InnerJoin:
		filters = appendOneTimeFilters(nil, n.Conds)
		for _, item := range n.Items {
			filters = appendOneTimeFilters(filters, requiredFilters(item))
		}
	case *OuterJoin:
		if n.Kind != plan.FullJoin {
			filters = requiredFilters(n.Left)
		}
		if n.Kind == plan.SemiJoin {
			filters = appendOneTimeFilters(appendOneTimeFilters(filters, n.On), requiredFilters(n.Right))
		}
	}
	return filters
}

// appendOneTimeFilters appends the conditions that are one-time filters and can be copied.
func appendOneTimeFilters(filters, conds []normalize.Condition) []normalize.Condition {
	for _, c := range conds {
		if len(filters) < maxCopiedFilters && normalize.IsRuntimeConstant(c.Expr) && !expr.HasSubquery(c.Expr) && normalize.CanPushDown(c.Expr) && !normalize.ContainsCondition(filters, c.Expr) {
			filters = append(filters, c)
		}
	}
	return filters
}
