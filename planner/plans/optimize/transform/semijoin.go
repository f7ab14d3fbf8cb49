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

// semiJoins converts an EXISTS, NOT EXISTS, IN or = ANY subquery condition into semi-joins or an anti-join. It returns
// nil if the condition must stay as it is. The caller sets the left sides.
func (j *Joins) semiJoins(c normalize.Condition) ([]*OuterJoin, error) {
	x, kind := c.Expr, plan.SemiJoin
	if not, ok := x.(*expr.Not); ok {
		x, kind = not.Arg, plan.AntiJoin
	}
	value, ok := x.(*expr.Subquery)
	if !ok {
		return nil, nil
	}
	e := j.Planner.Subqueries[value.Number]
	joins := e.Kind == plan.ExistsSubquery || e.Kind == plan.AnySubquery && kind == plan.SemiJoin
	if !joins || e.Repeated || len(value.Args) == 0 || c.Relations.Empty() || !j.Planner.Rules.Enabled(rule.SemiJoin) {
		return nil, nil
	}
	if e.HasEffect && len(e.Params) == 0 && !j.selectsKeys(c) { // a join may read its right side although the left one is empty
		return nil, nil
	}
	if e.Kind == plan.ExistsSubquery && LocksRows(e.Query.From) { // a join would lock all matches instead of the first
		return nil, nil
	}
	if locksByRevision(e.Query.From) { // its columns would not reach the stage that locks
		return nil, nil
	}
	q := *e.Query
	if q.Limit == nil && len(q.On) == 0 && !q.Grouped && !LocksRows(q.From) { // DISTINCT and ORDER BY do not affect which rows exist
		q.Distinct, q.Order = false, nil
	}
	if e.Kind == plan.ExistsSubquery && !q.Distinct && !q.Grouped {
		q.Output = nil
	}
	if err := j.Planner.CheckCancelled(); err != nil {
		return nil, err
	}
	// The subquery may refer to the outer row only in its conditions.
	if len(e.Params) > 0 && !(canPullUp(&q, false, func(int) bool { return false }) && correlatedOnlyInInnerJoins(j.Planner, q.From)) {
		return nil, nil
	}
	for i, p := range append(e.Params[:len(e.Params):len(e.Params)], e.Operands...) {
		j.params[p] = value.Args[i]
	}
	before := len(j.Leaves)
	out := &OuterJoin{Kind: kind}
	if err := j.buildSemiJoinRight(out, e, &q); err != nil {
		return nil, err
	}
	out.All.AddAll(out.Right.Relations())
	parts := j.independentParts(out)
	if kind == plan.AntiJoin && len(parts) > 1 { // running it for each row avoids the cross product
		j.truncateLeaves(before)
		return nil, nil
	}
	rule.SemiJoin.Record()
	j.Planner.MarkJoined(e)
	return parts, nil
}

// independentParts splits a semi-join whose right side has relations that only the left row connects. Such a right side would
// be a cross product. A left row has a match in it if the row has a match in each part.
func (j *Joins) independentParts(n *OuterJoin) []*OuterJoin {
	right, ok := n.Right.(*InnerJoin)
	if !ok {
		return []*OuterJoin{n}
	}
	sets, anchor := j.correlatedComponents(right, n.On)
	if len(sets) < 2 {
		return []*OuterJoin{n}
	}
	parts := make([]*OuterJoin, len(sets))
	for i, set := range sets {
		isForeign := func(c normalize.Condition) bool { // the conditions on the left row alone go to the anchor
			return !c.Relations.Overlaps(set) && (c.Relations.Overlaps(right.All) || !set.Overlaps(anchor))
		}
		own := &InnerJoin{Conds: slices.DeleteFunc(slices.Clone(right.Conds), isForeign)}
		for _, item := range right.Items {
			if item.Relations().Overlaps(set) {
				own.Add(item)
			}
		}
		parts[i] = &OuterJoin{Kind: n.Kind, Right: own, On: slices.DeleteFunc(slices.Clone(n.On), isForeign)}
		parts[i].All.AddAll(set)
	}
	return parts
}

// correlatedComponents returns the connected components of a semi-join's right side. The uncorrelated ones are merged with
// anchor, which is the first correlated one. It returns nil if the right side must not be split.
func (j *Joins) correlatedComponents(right *InnerJoin, on []normalize.Condition) (sets []normalize.RelationSet, anchor normalize.RelationSet) {
	if len(right.Items) < 2 || len(right.Items) > MaxReorderedRelations {
		return nil, anchor
	}
	for number := range right.All.Each {
		if len(j.Leaves[number].LateralParams) > 0 {
			return nil, anchor
		}
	}
	conds := slices.Concat(right.Conds, on)
	if slices.ContainsFunc(conds, func(c normalize.Condition) bool { return normalize.ExprMayChange(j.Planner, c.Expr) }) {
		return nil, anchor
	}
	for _, item := range right.Items {
		sets = append(sets, item.Relations())
	}
	for _, c := range conds {
		sets = mergeSets(sets, c.Relations.Overlaps)
	}
	isCorrelated := func(set normalize.RelationSet) bool {
		return slices.ContainsFunc(conds, func(c normalize.Condition) bool { return c.Relations.Overlaps(set) && !c.Relations.SubsetOf(set) })
	}
	first := slices.IndexFunc(sets, isCorrelated)
	if first < 0 {
		return nil, anchor
	}
	anchor = sets[first]
	return mergeSets(sets, func(set normalize.RelationSet) bool { return set.Overlaps(anchor) || !isCorrelated(set) }), anchor
}

// mergeSets replaces the selected sets with their union.
func mergeSets(sets []normalize.RelationSet, selects func(normalize.RelationSet) bool) (out []normalize.RelationSet) {
	var union normalize.RelationSet
	for _, set := range sets {
		if selects(set) {
			union.AddAll(set)
		} else {
			out = append(out, set)
		}
	}
	if !union.Empty() {
		out = append(out, union)
	}
	return out
}

// correlatedOnlyInInnerJoins reports whether r refers to the outer row at most in the conditions of its inner joins, which can be
// pulled up above r. Its views, subqueries and outer joins must have the same rows for each outer row.
func correlatedOnlyInInnerJoins(p *core.Planner, r logical.Relation) bool {
	if join, ok := r.(*logical.Join); ok && join.Kind == plan.InnerJoin {
		return correlatedOnlyInInnerJoins(p, join.Left) && correlatedOnlyInInnerJoins(p, join.Right)
	}
	if _, computed := r.(*logical.ComputedRows); computed { // it is cheap to run for each row
		return false
	}
	return normalize.InnerOnly(r) || len(outerOf(r).Params) == 0 && (&normalize.Invariance{Planner: p}).Relation(r)
}

// buildSemiJoinRight sets the right side and the join conditions of out from the subquery q.
func (j *Joins) buildSemiJoinRight(out *OuterJoin, e *logical.SubqueryExpr, q *logical.Select) error {
	base := j.Planner.NewColumnIDs(len(q.Output))
	var err error
	from := &logical.Subquery{Base: base, Query: q}
	if len(e.Params) == 0 && slices.ContainsFunc(q.Output, func(c logical.Column) bool { return normalize.UnderlyingColumn(c.Expr) == nil }) {
		out.Right, err = j.addLeaf(from, base) // reverseSemiJoin needs the values as columns
	} else {
		out.Right, err = j.pullUpSubquery(from, false)
	}
	if err != nil || e.Test == nil {
		return err
	}
	test, err := expr.MapColumnsInterruptible(j.Planner.Folder.Interrupt, e.Test, func(i int) int { return base + i })
	if err != nil {
		return err
	}
	out.On, err = j.SplitConditions(test)
	return err
}

// extractLeftConditions removes and returns the conditions of a semi-join's right side that refer only to the left
// side. A left row that fails them cannot match, so they can filter the left side first.
func (n *OuterJoin) extractLeftConditions() []normalize.Condition {
	conds := ownConditions(n.Right)
	if conds == nil {
		conds = &n.On
	}
	var out []normalize.Condition
	*conds = slices.DeleteFunc(*conds, func(c normalize.Condition) bool {
		ofLeft := !c.Relations.Empty() && !c.Relations.Overlaps(n.Right.Relations()) && expr.VolatilityOf(c.Expr) != expr.Volatile
		if ofLeft {
			out = append(out, c)
		}
		return ofLeft
	})
	return out
}

// ownConditions returns the filter conditions of an InnerJoin or a leaf, and nil for an OuterJoin.
func ownConditions(n Node) *[]normalize.Condition {
	switch n := n.(type) {
	case *InnerJoin:
		return &n.Conds
	case *Leaf:
		return &n.Conds
	}
	return nil
}

// pushJoin applies a semi-join to a single item of g, and replaces that item with the semi-join. The item must
// supply all the left-side columns that the semi-join uses. It returns false if there is no such item.
func (g *InnerJoin) pushJoin(semi *OuterJoin) bool {
	var left normalize.RelationSet
	for _, c := range semi.On {
		left.AddAll(c.Relations)
	}
	if conds := ownConditions(semi.Right); conds != nil {
		for _, c := range *conds {
			left.AddAll(c.Relations)
		}
	}
	right := semi.Right.Relations()
	for i := range left {
		if i < len(right) {
			left[i] &^= right[i]
		}
	}
	for i, item := range g.Items {
		if left.SubsetOf(item.Relations()) {
			g.Items[i] = semi.applyTo(item, left)
			return true
		}
	}
	return false
}

// applyTo makes input the left side of the semi-join n, and returns the resulting node. If input is a left join whose left side has all the
// needed relations, the semi-join precedes it.
func (n *OuterJoin) applyTo(input Node, needed normalize.RelationSet) Node {
	if join, ok := input.(*OuterJoin); ok && join.Kind == plan.LeftJoin && needed.SubsetOf(join.Left.Relations()) {
		join.Left = n.applyTo(join.Left, needed)
		join.All.AddAll(n.All)
		return join
	}
	n.Left = input
	n.All.AddAll(input.Relations())
	return n
}

// LimitExists gives the query of an EXISTS the limit of one row.
func LimitExists(q *logical.Select) *logical.Select {
	if q.Limit != nil || q.Grouped && len(q.Groups) == 0 {
		return q
	}
	out := *q
	out.Limit = &plan.Limit{Count: normalize.OneRow()}
	return &out
}
