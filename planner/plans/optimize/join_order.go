package optimize

import (
	"math/bits"
	"slices"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// maxReorderedRelations is the maximum number of relations that are reordered by size. Larger joins keep the order
// of the query text.
const maxReorderedRelations = 64

// planInnerJoin joins the items of g. Each condition is evaluated by the first join that has all its columns.
func (j *joinPlanner) planInnerJoin(g *innerJoin) (*subplan, error) {
	order := make([]int, len(g.items))
	for i := range order {
		order[i] = i
	}
	shortcuts := j.transitiveEqualities(g)
	if len(order) > 1 && len(order) <= maxReorderedRelations && j.planner.Rules.Apply(rule.ReorderJoins) {
		order = j.chooseJoinOrder(g, shortcuts)
	}
	place := make(map[int]int, len(j.leaves)) // position of each relation in the join order
	for at, item := range order {
		for l := range g.items[item].relations().each {
			place[l] = at
		}
	}
	lastOf := func(of relationSet) (last int) {
		for l := range of.each {
			last = max(last, place[l])
		}
		return last
	}
	all := slices.Clone(g.conds)
	for _, s := range shortcuts {
		if lastOf(s.relations) < lastOf(s.via) {
			rule.TransitiveEquality.Record()
			all[s.second] = s.condition
		}
	}
	conds := make([][]condition, len(order))
	for _, c := range all {
		if err := j.planner.checkCancelled(); err != nil {
			return nil, err
		}
		last := lastOf(c.relations)
		if expr.VolatilityOf(c.Expr) == expr.Volatile {
			last = len(order) - 1
		}
		conds[last] = append(conds[last], c)
	}
	current, err := j.planNode(g.items[order[0]])
	if err != nil {
		return nil, err
	}
	if err := current.filter(conds[0]); err != nil {
		return nil, err
	}
	for at, item := range order[1:] {
		if err := j.planner.checkCancelled(); err != nil {
			return nil, err
		}
		if current, err = j.planJoin(plan.InnerJoin, current, g.items[item], conds[at+1]); err != nil {
			return nil, err
		}
	}
	current.skipIfEmpty()
	return current, nil
}

// each calls yield for each relation of the set.
func (s relationSet) each(yield func(int) bool) {
	for i, w := range s {
		for ; w != 0; w &= w - 1 {
			if !yield(i<<6 + bits.TrailingZeros64(w)) {
				return
			}
		}
	}
}

// greedyOrder starts with the smallest item and repeatedly adds the item that yields the fewest rows. Items with no
// condition connecting them to earlier items come last. A LATERAL item follows the relations that it references.
func (j *joinPlanner) greedyOrder(g *innerJoin) []int {
	sizes := make([]float64, len(g.items))
	needs := make([]relationSet, len(g.items))
	for i, item := range g.items {
		sizes[i], needs[i] = j.estimateRows(item), j.lateralDependencies(item, g.all)
	}
	var order []int
	var joined relationSet
	rows := 1.0
	taken := make([]bool, len(g.items))
	for len(order) < len(g.items) {
		best, bestRows, bestTied := -1, 0.0, false
		for i, item := range g.items {
			if taken[i] || !needs[i].subsetOf(joined) {
				continue
			}
			on := g.connectingConditions(joined, item.relations())
			after, tied := sizes[i], len(on) > 0
			if len(order) > 0 {
				after = j.joinedRows(plan.InnerJoin, rows, sizes[i], on)
			}
			if best < 0 || tied && !bestTied || tied == bestTied && after < bestRows {
				best, bestRows, bestTied = i, after, tied
			}
		}
		if best < 0 { // unreachable: the first item in the query has no dependencies
			for i := range g.items {
				if !taken[i] {
					best = i
					break
				}
			}
		}
		taken[best], rows = true, bestRows
		order = append(order, best)
		joined.addAll(g.items[best].relations())
	}
	return order
}

// connectingConditions returns the conditions that connect an item to the relations already joined.
func (g *innerJoin) connectingConditions(joined, item relationSet) []condition {
	if joined.empty() {
		return nil
	}
	var both relationSet
	both.addAll(joined)
	both.addAll(item)
	var out []condition
	for _, c := range g.conds {
		if c.relations.overlaps(item) && c.relations.overlaps(joined) && c.relations.subsetOf(both) {
			out = append(out, c)
		}
	}
	return out
}

// lateralDependencies returns the relations in all that must be joined before n.
func (j *joinPlanner) lateralDependencies(n joinNode, all relationSet) relationSet {
	var out relationSet
	own := n.relations()
	if j.leads(all) && !j.leads(own) && n != joinNode(j.singleRow) {
		out.add(j.driver.number)
	}
	for l := range own.each {
		for _, w := range j.leaves[l].lateralParams {
			for r := range w.value.relations.each {
				if all.has(r) && !own.has(r) {
					out.add(r)
				}
			}
		}
	}
	return out
}
