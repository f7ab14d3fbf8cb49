package optimize

import (
	"slices"

	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/planner/logical"
	"github.com/ssmr/ssmr/planner/plan"
)

// A correlated (SELECT max(ts) FROM m WHERE m.room = r.id) has become a join with the groups by room. Where the key, or an
// index, begins with room and ts, one row of each group is enough, at the price of a request for each.

const (
	// endCost is how many rows of a scan such a request costs.
	endCost = 512
	// fewEnds are so few requests that their price does not matter.
	fewEnds = 32
)

// endsJoin is lookUpJoin for the least and greatest values of groups. It returns nil where they are not at ends of keys, or
// where it is cheaper to read the groups whole.
func (j *joining) endsJoin(kind plan.JoinKind, left *part, l *leaf, on []condition) (*part, error) {
	q, keys, rest := j.groupEnds(l, left.of, on)
	if q == nil || !j.worthEnds(left.rows, l) {
		return nil, nil
	}
	right := &part{planner: j.planner, of: l.self, rows: left.rows}
	var err error
	if right.stage, err = j.planner.Query(q); err != nil {
		return nil, err
	}
	right.own(l.rel.(*logical.Subquery).Base, len(q.Output), j)
	if err := right.filter(l.conds); err != nil {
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
	if s.OneByOne = true; s.Whole != nil {
		s.Whole.KeyCost = endCost
	}
	return both, nil
}

// worthEnds reports whether the groups of a relation are large enough to be asked for one by one by so many rows. Without
// statistics it is tried: the join goes over to its whole side when it has asked too often.
func (j *joining) worthEnds(asking float64, l *leaf) bool {
	groups := l.rel.(*logical.Subquery).Query
	t := groups.From.(*logical.Table)
	rows := j.planner.tableRows(t.Table)
	if asking > max(leastRows, rows/endCost) {
		return false
	}
	if j.planner.statistics(t.Table) == nil {
		return true
	}
	columns := make([]int, len(groups.Groups))
	for i, g := range groups.Groups {
		columns[i] = -1
		if c := keptColumn(g); c != nil && c.Index-t.Base < len(t.Table.Columns) {
			columns[i] = c.Index - t.Base
		}
	}
	size := rows / j.values(&leaf{rel: t}, columns)
	return size >= endCost || size >= indexLookUpCost && asking <= fewEnds
}

// groupEnds is the query for one group of a relation: the one that the keys name, which are among the conditions of a join with
// some other relations. It is nil unless each of its aggregates is found at an end of the group's keys.
//
// The query has a row of NULL aggregates where there is no group. So the relation has to be one of groupsOf.
func (j *joining) groupEnds(l *leaf, others leaves, on []condition) (q *logical.Select, keys []lookUpKey, rest []condition) {
	r, ok := l.rel.(*logical.Subquery)
	if !ok || !j.planner.correlated[r.Query] {
		return nil, nil, nil
	}
	groups := r.Query
	t, ok := groups.From.(*logical.Table)
	if !ok || t.Lock != nil || len(groups.Aggregates) == 0 || len(groups.Aggregates) > maxEnds || asks(groups) {
		return nil, nil, nil
	}
	q, rest = &logical.Select{From: t, Grouped: true, Aggregates: groups.Aggregates}, slices.Clone(on)
	var terms []expr.Expr
	if groups.Where != nil {
		terms = append(terms, groups.Where)
	}
	for i, g := range groups.Groups {
		var k lookUpKey
		at := slices.IndexFunc(rest, func(c condition) bool {
			k.cond = c
			k.left, k.right = j.equalSides(c, others, l.self)
			column := keptColumn(k.right)
			return column != nil && column.Index == r.Base+i && column.Typ.Kind() == k.right.Type().Kind()
		})
		if at < 0 {
			return nil, nil, nil
		}
		k.value = j.planner.Outer(k.right.Type())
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
		if !j.atEnd(t, q.Where, a, keys) {
			return nil, nil, nil
		}
		q.Output = append(q.Output, logical.Column{Expr: expr.NewColumn(i, a.Typ, ""), Name: a.Fn.Name})
	}
	return q, keys, rest
}

// atEnd reports whether an aggregate of the rows for which a condition holds is at an end of keys that begin with some values.
func (j *joining) atEnd(t *logical.Table, where expr.Expr, a *expr.Aggregate, keys []lookUpKey) bool {
	if !leastOrGreatest(a) {
		return false
	}
	scan, err := j.scanOf(t, where)
	if err != nil {
		return false
	}
	value, err := expr.MapColumns(a.Args[0], func(id logical.ColumnID) int { return id - t.Base })
	line := &pipeline{planner: j.planner, scan: scan}
	if err != nil || !line.end(&plan.Aggregate{Aggregates: []*expr.Aggregate{a.WithExprs([]expr.Expr{value})}}) {
		return false
	}
	by := scan.Access
	if by.Lookup != nil {
		by = by.Lookup.Keys
	}
	return by != nil && len(by.Alternatives) == 1 && !slices.ContainsFunc(keys, func(k lookUpKey) bool { return k.place(by) < 0 })
}

// endsOf is keysOf for a relation that endsJoin can look up.
func (j *joining) endsOf(l *leaf, g *group, sets func(leaves) items) []keyedJoin {
	var others leaves
	for r := range g.all.each {
		if r != l.number {
			others.add(r)
		}
	}
	q, keys, _ := j.groupEnds(l, others, g.conds)
	if q == nil || !j.worthEnds(1, l) {
		return nil
	}
	var by items
	for _, k := range keys {
		by |= sets(j.condition(k.left).of)
	}
	return []keyedJoin{{by, indexLookUpCost, j.planner.tableRows(q.From.(*logical.Table).Table)}}
}
