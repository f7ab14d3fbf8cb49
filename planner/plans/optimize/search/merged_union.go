package search

import (
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/optimize/estimate"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/optimize/transform"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// If a join or a filter may discard rows of a UNION ALL, its branches cannot get a limit (limit_pushdown.go). They get the
// row goal instead, and their rows are merged in order.

// isMergeable reports whether r is a UNION ALL that can be read lazily, and whose branches are not already limited. The rows of
// subtables are locked above their union, so that does not matter.
func isMergeable(p *core.Planner, r logical.Relation) bool {
	set, ok := r.(*logical.SetOperation)
	return ok && p.Rules.Enabled(rule.MergeUnion) && transform.IsUnionAll(set) && (set.Left.Limit == nil || set.Right.Limit == nil) &&
		!normalize.CallsVolatile(p, set) && !transform.LocksRows(set.Left.From) && !transform.LocksRows(set.Right.From)
}

// unionAsDriver returns how to read the union l lazily. It returns nil if the joins are likely to need most of its rows.
func (j *joinPlanner) unionAsDriver(l *transform.Leaf, tree transform.Node, d *demand, order []logical.SortKey) *transform.TopNLimit {
	j.Planner.UsesStatistics = true
	rows, goal := j.estimateRows(l), d.goal
	factor := max(rows/j.estimateRows(tree), 1)
	if factor > maxBlindFactor {
		return nil
	}
	if d.groups != nil {
		r := l.Rel.(*logical.SetOperation)
		factor *= j.rowsPerKeyValue(r, order[0].Expr.(*expr.Column).Index-r.Base)
	}
	goal.Factor, goal.Extra = factor*goal.Factor, factor*goal.Extra+extraBatchRows(j.Planner)
	needed := estimate.GoalRows(j.Planner, &goal)
	if needed*estimate.LookUpCost > rows {
		return nil
	}
	return &transform.TopNLimit{Order: order, Goal: &goal, Rows: needed}
}

// rowsPerKeyValue estimates how many rows of r have the same value in a column. A branch counts with all its rows unless
// the column leads a key of its table.
func (j *joinPlanner) rowsPerKeyValue(r *logical.SetOperation, column int) (rows float64) {
	for _, q := range []*logical.Select{r.Left, r.Right} {
		c := normalize.UnderlyingColumn(q.Output[column].Expr)
		if c != nil && !q.Grouped {
			if set, ok := q.From.(*logical.SetOperation); ok {
				rows += j.rowsPerKeyValue(set, c.Index-set.Base)
				continue
			}
			if t, ok := q.From.(*logical.Table); ok {
				if l, key := (&transform.Leaf{Rel: t}), []int{transform.StoredColumn(t, c)}; key[0] >= 0 && groupingOrder(l, key) != nil {
					rows += estimate.TableRows(j.Planner, t.Table) / j.distinctValues(l, key)
					continue
				}
			}
		}
		rows += j.queryRows(q)
	}
	return rows
}

// mergeUnion plans a UNION ALL whose rows are wanted in the given order. It returns them so, unless both branches would need a full
// sort. The goal may be nil.
func mergeUnion(p *core.Planner, r *logical.SetOperation, keys []logical.SortKey, goal *logical.Goal) (plan.Stage, error) {
	left, err := Query(p, withGoal(p, r.Left, goal))
	if err != nil {
		return nil, err
	}
	right, err := Query(p, withGoal(p, r.Right, goal))
	if err != nil {
		return nil, err
	}
	var order []command.SortKey
	for _, k := range keys {
		order = append(order, command.SortKey{Column: k.Column, Descending: k.Descending, NullsFirst: k.NullsFirst})
	}
	s := &plan.SetOperation{Op: plan.Union, All: true, Left: left, Right: right}
	if len(order) == 0 {
		return s, nil
	}
	s.Sequential = r.Ascending != nil && *r.Ascending == order[0].Column
	if s.Sequential && order[0].Descending {
		left, right = right, left
	}
	if s.Sequential || orderingOf(left).presorted(order) > 0 || orderingOf(right).presorted(order) > 0 {
		rule.MergeUnion.Record()
		s.Left, s.Right, s.Order = sorted(p, left, order, nil), sorted(p, right, order, nil), order
	}
	return s, nil
}

// sequentialOrder returns the order that pushLimit has given to both branches of r, if it starts with r.Ascending. Otherwise it
// returns nil.
func sequentialOrder(r *logical.SetOperation) []logical.SortKey {
	order := r.Left.Order
	isExpr := func(k logical.SortKey) bool { return k.Column < 0 }
	if r.Ascending == nil || len(order) == 0 || order[0].Column != *r.Ascending || slices.ContainsFunc(order, isExpr) || !slices.Equal(order, r.Right.Order) {
		return nil
	}
	return order
}
