package search

import (
	"math"
	"math/bits"
	"slices"

	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/access"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/optimize/estimate"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/optimize/transform"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// Per-row costs, in units of one row examined by a partition.
const (
	transferCost  = 2 // sending a row from a partition
	hashBuildCost = 2 // inserting a row into a hash table
	probeCost     = 1 // probing the hash table, or emitting a row
)

// chooseJoinOrder returns the order in which to join the items of g.
func (j *joinPlanner) chooseJoinOrder(g *transform.InnerJoin, shortcuts []transform.TransitiveEquality) []int {
	j.Planner.UsesStatistics = true
	if len(g.Items) > transform.MaxExhaustiveRelations {
		return j.greedyOrder(g)
	}
	return newJoinSearch(j, g, shortcuts).bestOrder()
}

// itemSet is a bit set of the items of an transform.InnerJoin.
type itemSet uint32

// joinSearch finds the cheapest left-deep order for the items of an transform.InnerJoin by dynamic programming. The best
// order of a set ends with some item and begins with the best order of the remaining items. The row count of a set
// does not depend on the order.
type joinSearch struct {
	rows         []float64 // estimated rows of each item
	scanCost     []float64 // cost of reading each item in full
	dependencies []itemSet // items that must be joined before each item
	// edges holds the item sets that join conditions connect. selectivity holds, for each edge, the fraction of row
	// pairs that pass.
	edges       []itemSet
	selectivity []float64
	// redundantWith has one element for each edge. It is 0 if the edge comes from the query's own conditions. If the
	// edge is a = c, derived from a = b and b = c, it is the item that column b belongs to. A set that includes that
	// item ignores the edge, because the two original conditions already apply.
	redundantWith []itemSet
	// lookUps holds, for each item, the ways to look up its rows by key.
	lookUps [][]lookUpPath
	// parameterized holds, for each item, the other ways to read only the rows that match earlier items.
	parameterized [][]parameterizedOption
	hashed        []bool // for each edge, whether its conditions include an equality
	planner       *core.Planner
}

// lookUpPath is a way to look up an item's rows by key values that other items supply.
type lookUpPath struct {
	keySources   itemSet
	cost         float64 // cost per key
	fullScanCost float64 // lookups pay off only below this cost
	moreRows     float64 // rows that a key finds after the first, before the item's own conditions apply
}

func newJoinSearch(j *joinPlanner, g *transform.InnerJoin, shortcuts []transform.TransitiveEquality) *joinSearch {
	n := len(g.Items)
	s := &joinSearch{rows: make([]float64, n), scanCost: make([]float64, n), dependencies: make([]itemSet, n), lookUps: make([][]lookUpPath, n)}
	s.planner, s.parameterized = j.Planner, make([][]parameterizedOption, n)
	sets := func(l normalize.RelationSet) (out itemSet) {
		for i, item := range g.Items {
			if item.Relations().Overlaps(l) {
				out |= 1 << i
			}
		}
		return out
	}
	for i, item := range g.Items {
		s.rows[i] = j.estimateRows(item)
		s.scanCost[i] = s.rows[i]*transferCost + j.barrierScatterCost(item)
		if l, ok := item.(*transform.Leaf); ok {
			if t, ok := l.Rel.(*logical.Table); ok {
				if s.scanCost[i] += j.rowsExamined(t, l); t.Lock != nil {
					s.scanCost[i] += estimate.LockedReadCost(s.rows[i])
				}
			}
		}
		if l := lookedUpLeaf(item, nil); l != nil && normalize.CatalogOf(l.Rel) != nil {
			s.scanCost[i] += j.catalogRowsExamined(l)
		}
		s.dependencies[i] = sets(j.lateralDependencies(item, g.All))
	}
	together := map[itemSet][]normalize.Condition{}
	for _, c := range g.Conds {
		if j.Planner.CheckCancelled() != nil { // if cancelled, the next planning step fails
			break
		}
		if of := sets(c.Relations); bits.OnesCount32(uint32(of)) > 1 {
			if together[of] == nil {
				s.edges = append(s.edges, of)
			}
			together[of] = append(together[of], c)
		}
	}
	for _, of := range s.edges {
		s.selectivity, s.redundantWith = append(s.selectivity, j.joinSelectivity(together[of])), append(s.redundantWith, 0)
		s.hashed = append(s.hashed, slices.ContainsFunc(together[of], func(c normalize.Condition) bool { _, ok := j.asColumnEquality(c); return ok }))
	}
	for _, c := range shortcuts {
		s.edges, s.selectivity, s.redundantWith = append(s.edges, sets(c.Relations)), append(s.selectivity, j.joinSelectivity([]normalize.Condition{c.Condition})), append(s.redundantWith, sets(c.Via))
		s.hashed = append(s.hashed, true)
	}
	for i, item := range g.Items {
		s.addParameterizedPaths(j, g, i, sets)
		if l := lookedUpLeaf(item, g.Conds); l != nil && len(l.LateralParams) == 0 {
			if t, ok := l.Rel.(*logical.Table); ok {
				s.lookUps[i] = j.lookUpPaths(t, l, g.Conds, sets)
				if j.lookUpStaysInGroup(g.All, l, g.Conds) {
					s.preferLookUpsInGroup(i)
				}
			} else {
				s.lookUps[i] = append(j.minMaxLookUpPaths(l, g, sets), j.computedLookUpPaths(l, g, sets)...)
			}
		}
	}
	return s
}

// lookedUpLeaf returns the relation whose rows tryLookUpJoins would look up to join the item n, or nil if there is none.
func lookedUpLeaf(n transform.Node, conds []normalize.Condition) *transform.Leaf {
	switch n := n.(type) {
	case *transform.Leaf:
		return n
	case *transform.OuterJoin:
		right := n.Right.Relations()
		if n.Kind != plan.FullJoin && !slices.ContainsFunc(conds, func(c normalize.Condition) bool { return c.Relations.Overlaps(right) }) {
			return lookedUpLeaf(n.Left, conds)
		}
	}
	return nil
}

// rowsExamined estimates the rows of t that the partitions examine to find the rows of l.
func (j *joinPlanner) rowsExamined(t *logical.Table, l *transform.Leaf) float64 {
	rows := estimate.TableRows(j.Planner, t.Table)
	a := j.trialAccess(l)
	if a == nil {
		return rows
	}
	found := access.NewEstimator(j.Planner, t.Table).Access(a)
	if a.Lookup != nil {
		found *= 4
	}
	return min(rows, found)
}

// trialAccess returns the access path for the conditions of the table l, which the caller must not modify. It returns nil after an
// error, which recurs when the table is planned. It must follow inheritGroups.
func (j *joinPlanner) trialAccess(l *transform.Leaf) *plan.Access {
	if l.AccessStamp == len(l.Conds)+1 {
		return l.Access
	}
	where, err := normalize.AllOf(j.Planner, l.Conds)
	if err != nil {
		return nil
	}
	scan, err := j.scanOf(transform.TableOf(l), where)
	if err != nil {
		return nil
	}
	l.Access, l.AccessStamp = scan.Access, len(l.Conds)+1
	return l.Access
}

// lookUpPaths returns the ways to look up rows of t by its primary key or an index, given the join conditions.
func (j *joinPlanner) lookUpPaths(t *logical.Table, l *transform.Leaf, conds []normalize.Condition, sets func(normalize.RelationSet) itemSet) (out []lookUpPath) {
	given := map[int]itemSet{} // per column, the items that supply its value; 0 for a constant
	for _, c := range conds {
		if j.Planner.CheckCancelled() != nil {
			return nil
		}
		e, ok := j.asColumnEquality(c)
		if !ok || e.left != l && e.right != l {
			continue
		}
		column, other := e.leftColumns[0], e.right
		if e.right == l {
			column, other = e.rightColumns[0], e.left
		}
		if by := sets(other.Self); column >= 0 && given[column] == 0 {
			given[column] = by
		}
	}
	for _, c := range l.Conds {
		if column, values := estimate.EqualityColumn(c.Expr); column >= 0 && values == 1 {
			given[column-t.Base] = 0
		}
	}
	rows := estimate.FullScanCost(j.Planner, t)
	add := func(cost, prefixCost float64, columns ...int) {
		by, first := itemSet(0), len(out)
		for n, column := range columns {
			of, known := given[column]
			if !known {
				break
			}
			if by |= of; by == 0 {
				continue
			}
			path := lookUpPath{keySources: by, cost: cost, fullScanCost: rows}
			if n < len(columns)-1 {
				path.cost = prefixCost
			}
			if estimate.Statistics(j.Planner, t.Table) != nil {
				path.moreRows = estimate.TableRows(j.Planner, t.Table)/j.distinctValues(l, columns[:n+1]) - 1
			}
			out = append(out, path)
		}
		slices.Reverse(out[first:])
	}
	add(estimate.LookUpCost, estimate.PrefixLookUpCost(j.Planner, t), t.Table.PrimaryKey...)
	for i := range t.Table.Indexes {
		if t.Table.Indexes[i].Inverted {
			continue
		}
		var columns []int
		for _, k := range t.Table.Indexes[i].Keys {
			columns = append(columns, k.Column)
		}
		add(estimate.IndexKeyLookUpCost(t.Table, &t.Table.Indexes[i]), estimate.IndexLookUpCost, columns...)
	}
	return out
}

func (s *joinSearch) bestOrder() []int {
	n := len(s.rows)
	type state struct {
		cost, rows float64
		last       int
	}
	states := make([]state, 1<<n)
	for set := itemSet(1); set < 1<<n; set++ {
		states[set] = state{cost: math.Inf(1), rows: s.estimateRows(set), last: -1}
	}
	for set := itemSet(0); set < 1<<n-1; set++ {
		from := states[set]
		if set != 0 && from.last < 0 {
			continue
		}
		for i := range n {
			with := set | 1<<i
			if with == set || s.dependencies[i]&^set != 0 {
				continue
			}
			cost := s.scanCost[i]
			if set != 0 {
				cost = from.cost + s.joinCost(set, i, from.rows, states[with].rows)
			}
			if to := &states[with]; cost < to.cost*(1-1e-9) || to.last < 0 {
				to.cost, to.last = cost, i
			}
		}
	}
	order := make([]int, n)
	for set, at := itemSet(1<<n-1), n-1; at >= 0; at-- {
		last := states[set].last
		if last < 0 { // unreachable: the first item in the query has no dependencies
			for i := range order {
				order[i] = i
			}
			return order
		}
		order[at] = last
		set &^= 1 << last
	}
	return order
}

// estimateRows estimates the number of rows in the join of a set of items.
func (s *joinSearch) estimateRows(set itemSet) float64 {
	rows := 1.0
	for i := range s.rows {
		if set&(1<<i) != 0 {
			rows *= s.rows[i]
		}
	}
	for i, of := range s.edges {
		if of&^set == 0 && set&s.redundantWith[i] == 0 {
			rows *= s.selectivity[i]
		}
	}
	return max(rows, 1)
}

// joinCost returns the cost of joining one more item to a set of already joined items, using the method that the
// planner will choose. The left argument is the row count of the set, and out is the row count of the result.
func (s *joinSearch) joinCost(set itemSet, item int, left, out float64) float64 {
	right, best := s.rows[item], math.Inf(1)
	for _, k := range s.lookUps[item] {
		if k.keySources&^set == 0 && left*k.cost < k.fullScanCost {
			best = min(best, left*(k.cost+k.moreRows*indexFetchCost)+out*probeCost)
		}
	}
	if !math.IsInf(best, 1) {
		return best
	}
	for _, option := range s.parameterized[item] {
		if option.sources&^set != 0 {
			continue
		}
		if path := cheapestPath(s.planner, option.paths, left, right); path != nil {
			best = min(best, path.cost(left)+out*probeCost)
		}
	}
	if !math.IsInf(best, 1) {
		return best
	}
	hashed := false
	for i, of := range s.edges {
		hashed = hashed || s.hashed[i] && of&(1<<item) != 0 && of&^(set|1<<item) == 0
	}
	if !hashed {
		return s.scanCost[item] + right*hashBuildCost + left*right*probeCost
	}
	return s.scanCost[item] + min(left, right)*hashBuildCost + max(left, right)*probeCost + out*probeCost
}
