package optimize

import (
	"math/bits"
	"slices"

	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/planner/plan"
)

// maxReorderedRelations is the maximum number of relations that are reordered by size. Larger joins keep the order
// of the query text.
const maxOrdered = 64

// planInnerJoin joins the items of g. Each condition is evaluated by the first join that has all its columns.
func (j *joining) groupPart(g *group) (*part, error) {
	order := make([]int, len(g.items))
	for i := range order {
		order[i] = i
	}
	shortcuts := j.shortcuts(g)
	if len(order) > 1 && len(order) <= maxOrdered {
		order = j.order(g, shortcuts)
	}
	place := make(map[int]int, len(j.all)) // position of each relation in the join order
	for at, item := range order {
		for l := range g.items[item].relations().each {
			place[l] = at
		}
	}
	lastOf := func(of leaves) (last int) {
		for l := range of.each {
			last = max(last, place[l])
		}
		return last
	}
	all := slices.Clone(g.conds)
	for _, s := range shortcuts {
		if lastOf(s.of) < lastOf(s.via) {
			all[s.second] = s.condition
		}
	}
	conds := make([][]condition, len(order))
	for _, c := range all {
		if err := j.planner.alive(); err != nil {
			return nil, err
		}
		last := lastOf(c.of)
		if expr.VolatilityOf(c.Expr) == expr.Volatile {
			last = len(order) - 1
		}
		conds[last] = append(conds[last], c)
	}
	current, err := j.part(g.items[order[0]])
	if err != nil {
		return nil, err
	}
	if err := current.filter(conds[0]); err != nil {
		return nil, err
	}
	for at, item := range order[1:] {
		if err := j.planner.alive(); err != nil {
			return nil, err
		}
		if current, err = j.joined(plan.InnerJoin, current, g.items[item], conds[at+1]); err != nil {
			return nil, err
		}
	}
	return current, nil
}

// each calls yield for each relation of the set.
func (s leaves) each(yield func(int) bool) {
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
func (j *joining) greedy(g *group) []int {
	sizes := make([]float64, len(g.items))
	needs := make([]leaves, len(g.items))
	for i, item := range g.items {
		sizes[i], needs[i] = j.size(item), j.needs(item, g.all)
	}
	var order []int
	var joined leaves
	rows := 1.0
	taken := make([]bool, len(g.items))
	for len(order) < len(g.items) {
		best, bestRows, bestTied := -1, 0.0, false
		for i, item := range g.items {
			if taken[i] || !needs[i].within(joined) {
				continue
			}
			on := g.between(joined, item.relations())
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
func (g *group) between(joined, item leaves) []condition {
	if joined.empty() {
		return nil
	}
	var both leaves
	both.addAll(joined)
	both.addAll(item)
	var out []condition
	for _, c := range g.conds {
		if c.of.meets(item) && c.of.meets(joined) && c.of.within(both) {
			out = append(out, c)
		}
	}
	return out
}

// lateralDependencies returns the relations in all that must be joined before n.
func (j *joining) needs(n node, all leaves) leaves {
	var out leaves
	own := n.relations()
	for l := range own.each {
		for _, w := range j.all[l].waiting {
			for r := range w.value.of.each {
				if all.has(r) && !own.has(r) {
					out.add(r)
				}
			}
		}
	}
	return out
}
