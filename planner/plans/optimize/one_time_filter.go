package optimize

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// A one-time filter is a condition that has the same value for all rows, such as 1 = 0, an uncorrelated EXISTS, or a test
// of an outer query's row. If it is not true, the relations that it filters are not read.

// maxCopiedFilters limits the number of one-time filters that are copied to each relation of a join.
const maxCopiedFilters = 4

func (p *Planner) isOneTimeFilter(x expr.Expr) bool {
	return isRuntimeConstant(x) && p.noVolatileSubquery(x)
}

// falseIfNeverTrue returns the constant false for a condition such as x = NULL, and otherwise the condition itself.
func falseIfNeverTrue(x expr.Expr) expr.Expr {
	if rejectsNulls(x, func(int) bool { return false }) {
		return expr.NewBool(false)
	}
	return x
}

// addOneTimeFilters makes a scan of key ranges select nothing unless the one-time filters among terms are true.
func addOneTimeFilters(a *plan.Access, terms []expr.Expr) {
	for _, x := range terms {
		if x = falseIfNeverTrue(x); isRuntimeConstant(x) && CanPushDown(x) && !expr.HasRoutine(x) && !a.IsPointLookup() {
			a.Optional = append(a.Optional, plan.OptionalCondition{Unless: x, Keys: &plan.Access{Table: a.Table}})
		}
	}
}

// copyOneTimeFilters copies each one-time filter in the join tree n to all relations whose rows are unneeded if it is
// false. None of them is then read, whatever the join order. inherited lists the filters of the enclosing joins.
func copyOneTimeFilters(n joinNode, inherited []condition) {
	filters := appendOneTimeFilters(slices.Clip(inherited), requiredFilters(n))
	switch n := n.(type) {
	case *relationLeaf:
		for _, c := range filters {
			if !containsCondition(n.conds, c.Expr) {
				n.conds = append(n.conds, c)
			}
		}
	case *innerJoin:
		for _, item := range n.items {
			copyOneTimeFilters(item, filters)
		}
	case *outerJoin:
		copyOneTimeFilters(n.left, filters)
		if n.kind != plan.FullJoin {
			filters = appendOneTimeFilters(slices.Clip(filters), n.on)
		}
		copyOneTimeFilters(n.right, filters)
	}
}

// requiredFilters returns one-time filters that must be true for n to produce a row.
func requiredFilters(n joinNode) (filters []condition) {
	switch n := n.(type) {
	case *relationLeaf:
		filters = appendOneTimeFilters(nil, n.conds)
	case *innerJoin:
		filters = appendOneTimeFilters(nil, n.conds)
		for _, item := range n.items {
			filters = appendOneTimeFilters(filters, requiredFilters(item))
		}
	case *outerJoin:
		if n.kind != plan.FullJoin {
			filters = requiredFilters(n.left)
		}
		if n.kind == plan.SemiJoin {
			filters = appendOneTimeFilters(appendOneTimeFilters(filters, n.on), requiredFilters(n.right))
		}
	}
	return filters
}

// appendOneTimeFilters appends the conditions that are one-time filters and can be copied.
func appendOneTimeFilters(filters, conds []condition) []condition {
	for _, c := range conds {
		if len(filters) < maxCopiedFilters && isRuntimeConstant(c.Expr) && !expr.HasSubquery(c.Expr) && CanPushDown(c.Expr) && !containsCondition(filters, c.Expr) {
			filters = append(filters, c)
		}
	}
	return filters
}
