package optimize

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// semiJoins converts an EXISTS, NOT EXISTS, IN or = ANY subquery condition into semi-joins or an anti-join. It returns
// nil if the condition must stay as it is. The caller sets the left sides.
func (j *joinPlanner) semiJoins(c condition) ([]*outerJoin, error) {
	x, kind := c.Expr, plan.SemiJoin
	if not, ok := x.(*expr.Not); ok {
		x, kind = not.Arg, plan.AntiJoin
	}
	value, ok := x.(*expr.Subquery)
	if !ok {
		return nil, nil
	}
	e := j.planner.subqueries[value.Number]
	joins := e.Kind == plan.ExistsSubquery || e.Kind == plan.AnySubquery && kind == plan.SemiJoin
	if !joins || e.Repeated || len(value.Args) == 0 || c.relations.empty() || !j.planner.Rules.Enabled(rule.SemiJoin) {
		return nil, nil
	}
	if e.HasEffect && len(e.Params) == 0 && !j.selectsKeys(c) { // a join may read its right side although the left one is empty
		return nil, nil
	}
	if e.Kind == plan.ExistsSubquery && locksRows(e.Query.From) { // a join would lock all matches instead of the first
		return nil, nil
	}
	if locksByRevision(e.Query.From) { // its columns would not reach the stage that locks
		return nil, nil
	}
	q := *e.Query
	if q.Limit == nil && len(q.On) == 0 && !q.Grouped && !locksRows(q.From) { // DISTINCT and ORDER BY do not affect which rows exist
		q.Distinct, q.Order = false, nil
	}
	if e.Kind == plan.ExistsSubquery && !q.Distinct && !q.Grouped {
		q.Output = nil
	}
	if err := j.planner.checkCancelled(); err != nil {
		return nil, err
	}
	// The subquery may refer to the outer row only in its conditions.
	if len(e.Params) > 0 && !(canPullUp(&q, false, func(int) bool { return false }) && j.planner.correlatedOnlyInInnerJoins(q.From)) {
		return nil, nil
	}
	for i, p := range append(e.Params[:len(e.Params):len(e.Params)], e.Operands...) {
		j.params[p] = value.Args[i]
	}
	before := len(j.leaves)
	out := &outerJoin{kind: kind}
	if err := j.buildSemiJoinRight(out, e, &q); err != nil {
		return nil, err
	}
	out.all.addAll(out.right.relations())
	parts := j.independentParts(out)
	if kind == plan.AntiJoin && len(parts) > 1 { // running it for each row avoids the cross product
		j.truncateLeaves(before)
		return nil, nil
	}
	rule.SemiJoin.Record()
	j.planner.markJoined(e)
	return parts, nil
}

// independentParts splits a semi-join whose right side has relations that only the left row connects. Such a right side would
// be a cross product. A left row has a match in it if the row has a match in each part.
func (j *joinPlanner) independentParts(n *outerJoin) []*outerJoin {
	right, ok := n.right.(*innerJoin)
	if !ok {
		return []*outerJoin{n}
	}
	sets, anchor := j.correlatedComponents(right, n.on)
	if len(sets) < 2 {
		return []*outerJoin{n}
	}
	parts := make([]*outerJoin, len(sets))
	for i, set := range sets {
		isForeign := func(c condition) bool { // the conditions on the left row alone go to the anchor
			return !c.relations.overlaps(set) && (c.relations.overlaps(right.all) || !set.overlaps(anchor))
		}
		own := &innerJoin{conds: slices.DeleteFunc(slices.Clone(right.conds), isForeign)}
		for _, item := range right.items {
			if item.relations().overlaps(set) {
				own.add(item)
			}
		}
		parts[i] = &outerJoin{kind: n.kind, right: own, on: slices.DeleteFunc(slices.Clone(n.on), isForeign)}
		parts[i].all.addAll(set)
	}
	return parts
}

// correlatedComponents returns the connected components of a semi-join's right side. The uncorrelated ones are merged with
// anchor, which is the first correlated one. It returns nil if the right side must not be split.
func (j *joinPlanner) correlatedComponents(right *innerJoin, on []condition) (sets []relationSet, anchor relationSet) {
	if len(right.items) < 2 || len(right.items) > maxReorderedRelations {
		return nil, anchor
	}
	for number := range right.all.each {
		if len(j.leaves[number].lateralParams) > 0 {
			return nil, anchor
		}
	}
	conds := slices.Concat(right.conds, on)
	if slices.ContainsFunc(conds, func(c condition) bool { return j.planner.exprMayChange(c.Expr) }) {
		return nil, anchor
	}
	for _, item := range right.items {
		sets = append(sets, item.relations())
	}
	for _, c := range conds {
		sets = mergeSets(sets, c.relations.overlaps)
	}
	isCorrelated := func(set relationSet) bool {
		return slices.ContainsFunc(conds, func(c condition) bool { return c.relations.overlaps(set) && !c.relations.subsetOf(set) })
	}
	first := slices.IndexFunc(sets, isCorrelated)
	if first < 0 {
		return nil, anchor
	}
	anchor = sets[first]
	return mergeSets(sets, func(set relationSet) bool { return set.overlaps(anchor) || !isCorrelated(set) }), anchor
}

// mergeSets replaces the selected sets with their union.
func mergeSets(sets []relationSet, selects func(relationSet) bool) (out []relationSet) {
	var union relationSet
	for _, set := range sets {
		if selects(set) {
			union.addAll(set)
		} else {
			out = append(out, set)
		}
	}
	if !union.empty() {
		out = append(out, union)
	}
	return out
}

// correlatedOnlyInInnerJoins reports whether r refers to the outer row at most in the conditions of its inner joins, which can be
// pulled up above r. Its views, subqueries and outer joins must have the same rows for each outer row.
func (p *Planner) correlatedOnlyInInnerJoins(r logical.Relation) bool {
	if join, ok := r.(*logical.Join); ok && join.Kind == plan.InnerJoin {
		return p.correlatedOnlyInInnerJoins(join.Left) && p.correlatedOnlyInInnerJoins(join.Right)
	}
	if _, computed := r.(*logical.ComputedRows); computed { // it is cheap to run for each row
		return false
	}
	return innerOnly(r) || len(outerOf(r).Params) == 0 && (&invariance{planner: p}).relation(r)
}

// innerOnly reports whether r consists only of tables, uncorrelated WITH queries and inner joins.
func innerOnly(r logical.Relation) bool {
	switch r := r.(type) {
	case *logical.Join:
		return r.Kind == plan.InnerJoin && innerOnly(r.Left) && innerOnly(r.Right)
	case *logical.Table:
		return true
	case *logical.CTEReference:
		return !r.With.Correlated
	}
	return false
}

// buildSemiJoinRight sets the right side and the join conditions of out from the subquery q.
func (j *joinPlanner) buildSemiJoinRight(out *outerJoin, e *logical.SubqueryExpr, q *logical.Select) error {
	base := j.planner.NewColumnIDs(len(q.Output))
	var err error
	from := &logical.Subquery{Base: base, Query: q}
	if len(e.Params) == 0 && slices.ContainsFunc(q.Output, func(c logical.Column) bool { return underlyingColumn(c.Expr) == nil }) {
		out.right, err = j.addLeaf(from, base) // reverseSemiJoin needs the values as columns
	} else {
		out.right, err = j.pullUpSubquery(from, false)
	}
	if err != nil || e.Test == nil {
		return err
	}
	test, err := expr.MapColumnsInterruptible(j.planner.Folder.Interrupt, e.Test, func(i int) int { return base + i })
	if err != nil {
		return err
	}
	out.on, err = j.splitConditions(test)
	return err
}

// extractLeftConditions removes and returns the conditions of a semi-join's right side that refer only to the left
// side. A left row that fails them cannot match, so they can filter the left side first.
func (n *outerJoin) extractLeftConditions() []condition {
	conds := ownConditions(n.right)
	if conds == nil {
		conds = &n.on
	}
	var out []condition
	*conds = slices.DeleteFunc(*conds, func(c condition) bool {
		ofLeft := !c.relations.empty() && !c.relations.overlaps(n.right.relations()) && expr.VolatilityOf(c.Expr) != expr.Volatile
		if ofLeft {
			out = append(out, c)
		}
		return ofLeft
	})
	return out
}

// ownConditions returns the filter conditions of an innerJoin or a leaf, and nil for an outerJoin.
func ownConditions(n joinNode) *[]condition {
	switch n := n.(type) {
	case *innerJoin:
		return &n.conds
	case *relationLeaf:
		return &n.conds
	}
	return nil
}

// pushJoin applies a semi-join to a single item of g, and replaces that item with the semi-join. The item must
// supply all the left-side columns that the semi-join uses. It returns false if there is no such item.
func (g *innerJoin) pushJoin(semi *outerJoin) bool {
	var left relationSet
	for _, c := range semi.on {
		left.addAll(c.relations)
	}
	if conds := ownConditions(semi.right); conds != nil {
		for _, c := range *conds {
			left.addAll(c.relations)
		}
	}
	right := semi.right.relations()
	for i := range left {
		if i < len(right) {
			left[i] &^= right[i]
		}
	}
	for i, item := range g.items {
		if left.subsetOf(item.relations()) {
			g.items[i] = semi.applyTo(item, left)
			return true
		}
	}
	return false
}

// applyTo makes input the left side of the semi-join n, and returns the resulting node. If input is a left join whose left side has all the
// needed relations, the semi-join precedes it.
func (n *outerJoin) applyTo(input joinNode, needed relationSet) joinNode {
	if join, ok := input.(*outerJoin); ok && join.kind == plan.LeftJoin && needed.subsetOf(join.left.relations()) {
		join.left = n.applyTo(join.left, needed)
		join.all.addAll(n.all)
		return join
	}
	n.left = input
	n.all.addAll(input.relations())
	return n
}

// reverseSemiJoin plans a semi-join by looking up the left rows with the distinct keys of the right side, or with its
// only row. It returns nil if reading the left side first is cheaper.
func (j *joinPlanner) reverseSemiJoin(n *outerJoin) (*subplan, error) {
	if n.kind != plan.SemiJoin || len(n.on) == 0 || semiJoinDepth(n) > maxReversedDepth || !j.planner.Rules.Enabled(rule.ReverseSemiJoin) {
		return nil, nil
	}
	keys := j.semiJoinKeys(n)
	if keys == nil && !j.hasAtMostOneRow(n.right) || j.reversalScatters(n) {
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
	right, err := j.planNode(n.right)
	if err != nil {
		return nil, err
	}
	if keys == nil { // a single row cannot duplicate left rows
		return j.planJoin(plan.InnerJoin, right, n.left, n.on)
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
	return j.planJoin(plan.InnerJoin, right, n.left, n.on)
}

// searchBothOrders returns the search that compares the two orders of a semi-join. It plans the left side on trial, including the
// semi-joins there. Those start no trials of joins for their own reversal, because the work would multiply with each of them.
func (j *joinPlanner) searchBothOrders(n *outerJoin) *joinSearch {
	p := j.planner
	outer, fallback := j.reversing, p.planningFallback
	defer func() { j.reversing, p.planningFallback = outer, fallback }()
	if outer != nil && n.all.subsetOf(outer.left.relations()) {
		p.planningFallback = true
	} else {
		j.reversing = n
	}
	return newJoinSearch(j, &innerJoin{items: []joinNode{n.left, n.right}, conds: n.on, all: n.all}, nil)
}

// maxReversedDepth is the number of semi-joins of one relation that may be reversed. Each plans the ones below it on trial.
const maxReversedDepth = 5

// semiJoinDepth counts the semi-joins in the chain of joins that ends with n.
func semiJoinDepth(n *outerJoin) (depth int) {
	for ; n != nil && depth <= maxReversedDepth; n, _ = n.left.(*outerJoin) {
		if n.kind == plan.SemiJoin {
			depth++
		}
	}
	return depth
}

// semiJoinKeys returns the right side's columns in the conditions of a semi-join, or nil unless all are equalities on such
// columns. A left row then matches at most one distinct combination of their values.
func (j *joinPlanner) semiJoinKeys(n *outerJoin) (keys []*expr.Column) {
	for _, c := range n.on {
		_, right := j.equalSides(c, n.left.relations(), n.right.relations())
		if tid := expr.DecodedRowKey(right); tid != nil { // distinct tids name distinct rows
			right = tid
		}
		column := underlyingColumn(right)
		if column == nil {
			return nil
		}
		if !slices.ContainsFunc(keys, func(k *expr.Column) bool { return k.Index == column.Index }) {
			keys = append(keys, column)
		}
	}
	return keys
}

// limitExists gives the query of an EXISTS the limit of one row.
func limitExists(q *logical.Select) *logical.Select {
	if q.Limit != nil || q.Grouped && len(q.Groups) == 0 {
		return q
	}
	out := *q
	out.Limit = &plan.Limit{Count: oneRow()}
	return &out
}
