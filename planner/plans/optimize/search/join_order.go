package search

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/optimize/transform"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// planInnerJoin joins the items of g. Each condition is evaluated by the first join that has all its columns.
func (j *joinPlanner) planInnerJoin(g *transform.InnerJoin) (*subplan, error) {
	order := make([]int, len(g.Items))
	for i := range order {
		order[i] = i
	}
	shortcuts := j.TransitiveEqualities(g)
	if len(order) > 1 && len(order) <= transform.MaxReorderedRelations && j.Planner.Rules.Apply(rule.ReorderJoins) {
		order = j.chooseJoinOrder(g, shortcuts)
	}
	place := make(map[int]int, len(j.Leaves)) // position of each relation in the join order
	for at, item := range order {
		for l := range g.Items[item].Relations().Each {
			place[l] = at
		}
	}
	lastOf := func(of normalize.RelationSet) (last int) {
		for l := range of.Each {
			last = max(last, place[l])
		}
		return last
	}
	all := slices.Clone(g.Conds)
	for _, s := range shortcuts {
		if lastOf(s.Relations) < lastOf(s.Via) {
			rule.TransitiveEquality.Record()
			all[s.Second] = s.Condition
		}
	}
	conds := make([][]normalize.Condition, len(order))
	for _, c := range all {
		if err := j.Planner.CheckCancelled(); err != nil {
			return nil, err
		}
		last := lastOf(c.Relations)
		if expr.VolatilityOf(c.Expr) == expr.Volatile {
			last = len(order) - 1
		}
		conds[last] = append(conds[last], c)
	}
	current, err := j.planNode(g.Items[order[0]])
	if err != nil {
		return nil, err
	}
	if err := current.filter(conds[0]); err != nil {
		return nil, err
	}
	for at, item := range order[1:] {
		if err := j.Planner.CheckCancelled(); err != nil {
			return nil, err
		}
		if current, err = j.planJoin(plan.InnerJoin, current, g.Items[item], conds[at+1]); err != nil {
			return nil, err
		}
	}
	current.skipIfEmpty()
	return current, nil
}

// greedyOrder starts with the smallest item and repeatedly adds the item that yields the fewest rows. Items with no
// condition connecting them to earlier items come last. A LATERAL item follows the relations that it references.
func (j *joinPlanner) greedyOrder(g *transform.InnerJoin) []int {
	sizes := make([]float64, len(g.Items))
	needs := make([]normalize.RelationSet, len(g.Items))
	for i, item := range g.Items {
		sizes[i], needs[i] = j.estimateRows(item), j.lateralDependencies(item, g.All)
	}
	var order []int
	var joined normalize.RelationSet
	rows := 1.0
	taken := make([]bool, len(g.Items))
	for len(order) < len(g.Items) {
		best, bestRows, bestTied := -1, 0.0, false
		for i, item := range g.Items {
			if taken[i] || !needs[i].SubsetOf(joined) {
				continue
			}
			on := connectingConditions(g, joined, item.Relations())
			after, tied := sizes[i], len(on) > 0
			if len(order) > 0 {
				after = j.joinedRows(plan.InnerJoin, rows, sizes[i], on)
			}
			if best < 0 || tied && !bestTied || tied == bestTied && after < bestRows {
				best, bestRows, bestTied = i, after, tied
			}
		}
		if best < 0 { // unreachable: the first item in the query has no dependencies
			for i := range g.Items {
				if !taken[i] {
					best = i
					break
				}
			}
		}
		taken[best], rows = true, bestRows
		order = append(order, best)
		joined.AddAll(g.Items[best].Relations())
	}
	return order
}

// connectingConditions returns the conditions that connect an item to the relations already joined.
func connectingConditions(g *transform.InnerJoin, joined, item normalize.RelationSet) []normalize.Condition {
	if joined.Empty() {
		return nil
	}
	var both normalize.RelationSet
	both.AddAll(joined)
	both.AddAll(item)
	var out []normalize.Condition
	for _, c := range g.Conds {
		if c.Relations.Overlaps(item) && c.Relations.Overlaps(joined) && c.Relations.SubsetOf(both) {
			out = append(out, c)
		}
	}
	return out
}

// lateralDependencies returns the relations in all that must be joined before n.
func (j *joinPlanner) lateralDependencies(n transform.Node, all normalize.RelationSet) normalize.RelationSet {
	var out normalize.RelationSet
	own := n.Relations()
	if j.leads(all) && !j.leads(own) && n != transform.Node(j.singleRow) {
		out.Add(j.driver.Number)
	}
	for l := range own.Each {
		for _, w := range j.Leaves[l].LateralParams {
			for r := range w.Value.Relations.Each {
				if all.Has(r) && !own.Has(r) {
					out.Add(r)
				}
			}
		}
	}
	return out
}
