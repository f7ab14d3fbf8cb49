package search

import (
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/access"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/optimize/estimate"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/optimize/transform"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// A join inside the partitions needs one request and sends only its result, but it uses no index of its inner tables and
// cannot stop early in a sort order. The ordinary plan is therefore always made, and the two are compared by the rows that
// they read.

// A pushed-down join may read pushdownFactor times as many rows as the ordinary plan, plus pushdownSlack.
const pushdownFactor, pushdownSlack = 2, 50

// pushedJoin is a plan whose joins the partitions execute.
type pushedJoin struct {
	stage    plan.Stage
	scan     *plan.Scan
	rowsRead float64
}

// planJoins creates the stages of a query over a join tree. It pushes the joins down if that is possible and cheap.
func (j *joinPlanner) planJoins(tree transform.Node, q *logical.Select) (plan.Stage, error) {
	p := j.Planner
	pushed, err := j.planColocated(tree, q)
	if err != nil {
		return nil, err
	}
	if pushed == nil {
		return j.planJoinQuery(tree, q)
	}
	if p.Estimates == nil { // the cost model needs them
		p.Estimates = map[plan.Stage]float64{}
		defer func() { p.Estimates = nil }()
	}
	separate, err := j.planJoinQuery(tree, q)
	if err != nil {
		return nil, err
	}
	p.UsesStatistics = true
	if ordinary := (costModel{planner: p, countsRows: true}).of(separate); estimate.DistortCost(p, pushed.rowsRead) > pushdownFactor*ordinary.total()+pushdownSlack {
		return separate, nil
	}
	return &plan.Colocated{Joined: pushed.stage, Separate: separate}, nil
}

// rowsRead estimates the rows that the partitions read for the pushed-down join of a tree, which starts with the given scan.
func (c *colocatedJoin) rowsRead(first *plan.Scan, tree transform.Node, q *logical.Select) float64 {
	p, a := c.Planner, first.Access
	total := rowsRead(p, a)
	outer := min(c.leafRows(c.tables[0].Leaf), total)
	if q.Limit != nil && q.Limit.Count != nil && len(q.Order) == 0 && !q.Grouped && !q.Distinct && len(q.On) == 0 && c.driver != nil {
		needed := min(estimate.LimitRows(p, q.Limit)/min(c.estimateRows(tree), outer), 1)
		total, outer = total*needed, outer*needed
	}
	groups := max(outer, 1)
	for _, t := range c.tables[1:] {
		e := access.NewEstimator(p, t.table)
		whole := e.Rows
		switch {
		case t.table.Placement.Replicated:
		case a.InOneGroup():
			whole *= e.GroupShare(a)
		default:
			whole *= min(groups*e.GroupShare(nil), 1)
		}
		if t.join.Keys == 0 {
			total += whole
			if !t.join.Kind.LeftOnly() {
				outer = max(outer, min(whole, c.leafRows(t.Leaf)))
			}
			continue
		}
		key := t.table.PrimaryKey[:t.table.Placement.Group.Columns+t.join.Keys]
		found := outer * e.Rows / max(c.distinctValues(t.Leaf, key), 1)
		if total += min(found, whole); !t.join.Kind.LeftOnly() {
			outer = found
		}
	}
	return total
}

// rowsRead estimates the rows that one execution of an access path reads.
func rowsRead(p *core.Planner, a *plan.Access) float64 {
	e := access.NewEstimator(p, a.Table)
	rows := e.Rows
	if a.InOneGroup() {
		rows *= e.GroupShare(a)
	}
	if listsGroups(a) {
		return rows * e.GroupShare(nil) * access.KeyCount(&a.Alternatives[0])
	}
	if a.Lookup != nil || a.Entries != nil || !access.ReadsWholeGroups(a) {
		e.Optimistic = e.Stats == nil
		rows = min(rows, e.Access(a))
	}
	return max(rows, 1)
}

// listsGroups reports whether an access reads all rows of several placement groups, as a lookup join on their columns does.
func listsGroups(a *plan.Access) bool {
	if len(a.Alternatives) != 1 || a.Lookup != nil || a.InOneGroup() || a.IsPointLookup() {
		return false
	}
	alt := &a.Alternatives[0]
	return len(alt.Prefix) > 0 && len(alt.Prefix) == a.Table.Placement.Group.Columns && len(alt.Range.Lower)+len(alt.Range.Upper) == 0
}

// rowsOfScan is costModel.scan if only rows count. It assumes that a scan that can stop early finds its rows at once.
func (m costModel) rowsOfScan(s *plan.Scan) stageCost {
	p := m.planner
	read := rowsRead(p, s.Access)
	switch stopsEarly := s.Order == nil || s.Presorted() || access.StartsWithKey(s, s.Order); {
	case s.KeyLimit != nil:
		read = min(read, normalize.DefaultArrayKeys*estimate.LimitRows(p, s.KeyLimit))
	case stopsEarly && s.Goal != nil:
		read = min(read, estimate.GoalRows(p, s.Goal))
	case stopsEarly && s.Limit != nil && s.Limit.Count != nil:
		read = min(read, estimate.LimitRows(p, s.Limit))
	}
	c := stageCost{rows: read, largest: s.Table}
	if rows, ok := p.Estimates[s]; ok {
		c.rows = max(min(read, rows), 1)
	}
	if m.keyCost(s.Access) > 0 && (s.Access.ParentKeys == nil || s.Access.Lookup != nil) {
		c.keyed = read
	} else {
		c.fixed = read
	}
	return c
}
