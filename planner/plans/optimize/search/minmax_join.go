package search

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/estimate"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/optimize/transform"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// Decorrelation turns (SELECT max(ts) FROM m WHERE m.room = r.id) into a join with m grouped by room. If the
// primary key or an index begins with (room, ts), reading one row per group is enough, at the cost of one request
// per group.

// fewMinMaxRequests is the largest number of per-group requests whose total cost is negligible.
const fewMinMaxRequests = 32

// minMaxJoin is lookUpJoin for per-group min and max values. It returns nil if the values are not at the ends of
// key ranges, or if reading the whole groups is cheaper.
func (j *joinPlanner) minMaxJoin(kind plan.JoinKind, left *subplan, l *transform.Leaf, on []normalize.Condition) (*subplan, error) {
	q, keys, rest := j.minMaxGroupQuery(l, left.relations, on)
	if q == nil || !j.worthMinMaxJoin(left.rows, l) {
		return nil, nil
	}
	rule.MinMaxJoin.Record()
	right := &subplan{planner: j.Planner, relations: l.Self, rows: left.rows}
	var err error
	if right.stage, err = Query(j.Planner, q); err != nil {
		return nil, err
	}
	right.setAllColumns(l.Rel.(*logical.Subquery).Base, len(q.Output), j)
	if err := right.filter(l.Conds); err != nil {
		return nil, err
	}
	params := make([]*expr.Param, len(keys))
	for i, k := range keys {
		params[i] = k.value
	}
	both, err := j.joinBatches(kind, left, right, l, q.From.(*logical.Table), keys, params, rest)
	if err != nil {
		return nil, err
	}
	s := both.stage.(*plan.Join)
	if s.OneByOne = true; s.Fallback != nil {
		s.Fallback.KeyCost = requestCost
	}
	return both, nil
}

// worthMinMaxJoin reports whether the groups of l are large enough to justify one request per outer row. The asking
// argument is the number of outer rows. Without statistics the groups are assumed to be large enough. That is safe
// because the join switches to reading the whole right side after too many requests.
func (j *joinPlanner) worthMinMaxJoin(asking float64, l *transform.Leaf) bool {
	groups := l.Rel.(*logical.Subquery).Query
	t := groups.From.(*logical.Table)
	rows := estimate.TableRows(j.Planner, t.Table)
	if asking > max(estimate.MinTableRows, rows/requestCost) {
		return false
	}
	if estimate.Statistics(j.Planner, t.Table) == nil {
		return true
	}
	columns := make([]int, len(groups.Groups))
	for i, g := range groups.Groups {
		columns[i] = -1
		if c := normalize.UnderlyingColumn(g); c != nil && c.Index-t.Base < len(t.Table.Columns) {
			columns[i] = c.Index - t.Base
		}
	}
	size := rows / j.distinctValues(&transform.Leaf{Rel: t}, columns)
	return size >= requestCost || size >= estimate.IndexLookUpCost && asking <= fewMinMaxRequests
}

// minMaxGroupQuery returns a query that computes the aggregates of a single group of l. The keys result holds the
// join conditions that select the group, by equating l's grouping columns with values from the other relations. The
// remaining conditions are returned in rest. The query is nil unless every aggregate can be read at one end of the
// group's key range.
//
// For a group that does not exist, the query returns a row of NULL aggregates instead of no row. That is correct
// only if l comes from transform.decorrelateAggregate.
func (j *joinPlanner) minMaxGroupQuery(l *transform.Leaf, others normalize.RelationSet, on []normalize.Condition) (q *logical.Select, keys []lookUpKey, rest []normalize.Condition) {
	if !j.Planner.Rules.Enabled(rule.MinMaxJoin) {
		return nil, nil, nil
	}
	r, ok := l.Rel.(*logical.Subquery)
	if !ok || !j.Planner.Decorrelated[r.Query] {
		return nil, nil, nil
	}
	groups := r.Query
	t, ok := groups.From.(*logical.Table)
	if !ok || t.Lock != nil || len(groups.Aggregates) == 0 || len(groups.Aggregates) > maxMinMaxAggregates || normalize.HasSubqueryOrCoordinatorExpr(groups) {
		return nil, nil, nil
	}
	if transform.FiltersOnCoordinator(t.RowSecurityFilter) {
		return nil, nil, nil
	}
	q, rest = &logical.Select{From: t, Grouped: true, Aggregates: groups.Aggregates}, slices.Clone(on)
	var terms []expr.Expr
	if groups.Where != nil {
		terms = append(terms, groups.Where)
	}
	for i, g := range groups.Groups {
		var k lookUpKey
		at := slices.IndexFunc(rest, func(c normalize.Condition) bool {
			k.cond = c
			k.left, k.right = j.equalSides(c, others, l.Self)
			column := normalize.UnderlyingColumn(k.right)
			return column != nil && column.Index == r.Base+i && column.Typ.Kind() == k.right.Type().Kind()
		})
		if at < 0 {
			return nil, nil, nil
		}
		k.value = j.Planner.NewOuterParam(k.right.Type())
		same, err := expr.NewOperator("=", g, k.value)
		if err != nil {
			return nil, nil, nil
		}
		keys, rest, terms = append(keys, k), slices.Delete(rest, at, at+1), append(terms, same)
		q.Output = append(q.Output, logical.Column{Expr: k.value})
	}
	var err error
	if q.Where, err = expr.NewAnd(terms...); err != nil {
		return nil, nil, nil
	}
	for i, a := range q.Aggregates {
		if !j.isKeyRangeEndpoint(t, q.Where, a, keys) {
			return nil, nil, nil
		}
		q.Output = append(q.Output, logical.Column{Expr: expr.NewColumn(i, a.Typ, ""), Name: a.Fn.Name})
	}
	return q, keys, rest
}

// isKeyRangeEndpoint reports whether aggregate a, over the rows that satisfy where, can be read at one end of a key
// range whose prefix includes keys.
func (j *joinPlanner) isKeyRangeEndpoint(t *logical.Table, where expr.Expr, a *expr.Aggregate, keys []lookUpKey) bool {
	if !transform.IsMinOrMax(a) {
		return false
	}
	scan, err := j.scanOf(t, where)
	if err != nil {
		return false
	}
	value, err := expr.MapColumns(a.Args[0], func(id logical.ColumnID) int { return id - t.Base })
	line := &pipelineBuilder{planner: j.Planner, scan: scan}
	if err != nil || !line.optimizeMinMax(&plan.Aggregate{Aggregates: []*expr.Aggregate{a.WithExprs([]expr.Expr{value})}}) {
		return false
	}
	by := scan.Access
	if by.Lookup != nil {
		by = by.Lookup.Keys
	}
	return by != nil && len(by.Alternatives) == 1 && !slices.ContainsFunc(keys, func(k lookUpKey) bool { return k.prefixPosition(by) < 0 })
}

// minMaxLookUpPaths is lookUpPaths for a relation that minMaxJoin can look up.
func (j *joinPlanner) minMaxLookUpPaths(l *transform.Leaf, g *transform.InnerJoin, sets func(normalize.RelationSet) itemSet) []lookUpPath {
	var others normalize.RelationSet
	for r := range g.All.Each {
		if r != l.Number {
			others.Add(r)
		}
	}
	q, keys, _ := j.minMaxGroupQuery(l, others, g.Conds)
	if q == nil || !j.worthMinMaxJoin(1, l) {
		return nil
	}
	var by itemSet
	for _, k := range keys {
		by |= sets(j.Condition(k.left).Relations)
	}
	return []lookUpPath{{keySources: by, cost: estimate.IndexLookUpCost, fullScanCost: estimate.TableRows(j.Planner, q.From.(*logical.Table).Table)}}
}
