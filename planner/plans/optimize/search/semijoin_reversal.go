package search

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/optimize/transform"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// reverseSemiJoin plans a semi-join by looking up the left rows with the distinct keys of the right side, or with its
// only row. It returns nil if reading the left side first is cheaper.
func (j *joinPlanner) reverseSemiJoin(n *transform.OuterJoin) (*subplan, error) {
	if n.Kind != plan.SemiJoin || len(n.On) == 0 || semiJoinDepth(n) > maxReversedDepth || !j.Planner.Rules.Enabled(rule.ReverseSemiJoin) {
		return nil, nil
	}
	keys := j.semiJoinKeys(n)
	if keys == nil && !j.hasAtMostOneRow(n.Right) || j.reversalScatters(n) {
		return nil, nil
	}
	s := j.searchBothOrders(n)
	for i := range s.lookUps[1] {
		s.lookUps[1][i].moreRows = 0 // the first match decides
	}
	if len(s.lookUps[0])+len(s.parameterized[0]) == 0 || s.bestOrder()[0] == 0 {
		return nil, nil
	}
	rule.ReverseSemiJoin.Record()
	right, err := j.planNode(n.Right)
	if err != nil {
		return nil, err
	}
	if keys == nil { // a single row cannot duplicate left rows
		return j.planJoin(plan.InnerJoin, right, n.Left, n.On)
	}
	list := make([]expr.Expr, len(keys))
	for i, k := range keys {
		list[i] = k.At(right.position(k.Index))
	}
	if !isIdentityProjection(list, right.stage.Width()) {
		right.stage = &plan.Project{Input: right.stage, Exprs: list}
	}
	right.stage = &plan.Distinct{Input: right.stage, Columns: len(keys)}
	right.columns, right.positions = keys, nil
	return j.planJoin(plan.InnerJoin, right, n.Left, n.On)
}

// searchBothOrders returns the search that compares the two orders of a semi-join. It plans the left side on trial, including the
// semi-joins there. Those start no trials of joins for their own reversal, because the work would multiply with each of them.
func (j *joinPlanner) searchBothOrders(n *transform.OuterJoin) *joinSearch {
	p := j.Planner
	outer, fallback := j.reversing, p.PlanningFallback
	defer func() { j.reversing, p.PlanningFallback = outer, fallback }()
	if outer != nil && n.All.SubsetOf(outer.Left.Relations()) {
		p.PlanningFallback = true
	} else {
		j.reversing = n
	}
	return newJoinSearch(j, &transform.InnerJoin{Items: []transform.Node{n.Left, n.Right}, Conds: n.On, All: n.All}, nil)
}

// maxReversedDepth is the number of semi-joins of one relation that may be reversed. Each plans the ones below it on trial.
const maxReversedDepth = 5

// semiJoinDepth counts the semi-joins in the chain of joins that ends with n.
func semiJoinDepth(n *transform.OuterJoin) (depth int) {
	for ; n != nil && depth <= maxReversedDepth; n, _ = n.Left.(*transform.OuterJoin) {
		if n.Kind == plan.SemiJoin {
			depth++
		}
	}
	return depth
}

// semiJoinKeys returns the right side's columns in the conditions of a semi-join, or nil unless all are equalities on such
// columns. A left row then matches at most one distinct combination of their values.
func (j *joinPlanner) semiJoinKeys(n *transform.OuterJoin) (keys []*expr.Column) {
	for _, c := range n.On {
		_, right := j.equalSides(c, n.Left.Relations(), n.Right.Relations())
		if tid := expr.DecodedRowKey(right); tid != nil { // distinct tids name distinct rows
			right = tid
		}
		column := normalize.UnderlyingColumn(right)
		if column == nil {
			return nil
		}
		if !slices.ContainsFunc(keys, func(k *expr.Column) bool { return k.Index == column.Index }) {
			keys = append(keys, column)
		}
	}
	return keys
}
