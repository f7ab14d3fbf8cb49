package search

import (
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/access"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/optimize/estimate"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/optimize/transform"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// A parameterized join passes the values of its outer (left) side to its inner (right) side as parameters. The inner
// side can be any part of the join tree. It is planned as if the join conditions were its own conditions, so the
// ordinary pushdown and access paths apply (restriction.go). The planner builds each candidate on trial and estimates
// the cost of its stages (stage_cost.go).
//
// Equalities are looked up for a batch of outer rows at once, by a lookup join. Other conditions need one execution
// for each outer row, or for a few, by a plan.Apply. Both switch to reading the whole inner side if the estimates turn out wrong.

const (
	// lookUpBatchRows is the number of outer rows that one execution of a lookup join's inner side serves.
	lookUpBatchRows = 512
	// applyBatchRows is the corresponding number for a plan.Apply that repeats its conditions for several outer rows.
	applyBatchRows = 8
	// minRowsForTrials is the number of rows that a join must read before it is worth passing it parameters.
	minRowsForTrials = 32
	// maxBatchCandidates limits the join conditions that are tried for batches.
	maxBatchCandidates = 4
	// maxParameterizedConditions limits the conditions of a parameterized join, because each trial plans all of them.
	maxParameterizedConditions = 64
)

// parameterizedPath is a way to run a parameterized join. Costs are in scanned rows.
type parameterizedPath struct {
	batched int     // index of the join condition that is looked up in batches; -1 if each outer row is looked up alone
	batch   float64 // outer rows per execution of the inner side
	perRun  float64 // cost of each execution
	perRow  float64 // further cost of each outer row
	hashed  bool    // the join conditions include a key for a hash join
	growth  float64 // factor by which the inner side may exceed its estimate; see reportedShare
	whole   stageCost
}

// cost returns the cost of the join for a number of outer rows. Like wholeCost, it omits the one request that every plan
// needs.
func (p *parameterizedPath) cost(outer float64) float64 {
	return math.Ceil(outer/p.batch)*p.perRun + outer*p.perRow - requestCost
}

// wholeCost returns the cost of the alternative, which reads the whole inner side once.
func (p *parameterizedPath) wholeCost(outer, inner float64) float64 {
	if p.hashed {
		return p.whole.total() - requestCost
	}
	return p.whole.total() - requestCost + outer*inner*p.growth*probeCost
}

// cheapestPath returns the best of paths, or nil if it is cheaper to read the whole inner side.
func cheapestPath(p *core.Planner, paths []parameterizedPath, outer, inner float64) (best *parameterizedPath) {
	const margin = 4 // a batch suffers less if there are more outer rows than estimated
	for i := range paths {
		path := &paths[i]
		if preferLookUps(p, path.cost(outer), path.wholeCost(outer, inner)) && (best == nil || path.cost(outer+margin) < best.cost(outer+margin)) {
			best = path
		}
	}
	return best
}

// pathKey identifies the arguments of parameterizedPaths.
type pathKey struct {
	inner       string // its relations; a restriction copies the nodes of a tree
	isTable     bool
	restriction int // see restrictionOf
	leftOnly    bool
	on          string // ranks of the conditions
}

// parameterizedPaths returns the ways in which the join conditions can narrow the reads of inner.
func (j *joinPlanner) parameterizedPaths(kind plan.JoinKind, inner transform.Node, on []normalize.Condition) ([]parameterizedPath, error) {
	p, table := j.Planner, transform.TableOf(inner)
	switch {
	case kind == plan.FullJoin, !p.Rules.Enabled(rule.NestedLoop), isCatalogLeaf(inner), table == nil && (p.PlanningFallback || !p.MayTryPlans()):
		return nil, nil
	case len(on) > maxParameterizedConditions, !p.Rules.Enabled(rule.ParameterizedJoin):
		return nil, nil
	case !slices.ContainsFunc(on, func(c normalize.Condition) bool { return j.isParameterizable(c, inner) }), !j.canRescan(inner, inner.Relations()):
		return nil, nil
	}
	ranks := make([]int, len(on))
	for i, c := range on {
		ranks[i] = c.Rank
	}
	key := pathKey{fmt.Sprint(inner.Relations()), table != nil, j.restrictionOf(inner), kind.LeftOnly(), fmt.Sprint(ranks)}
	if paths, known := j.paths[key]; known {
		return paths, nil
	}
	paths, err := j.tryPaths(kind, inner, on)
	if j.paths == nil {
		j.paths = map[pathKey][]parameterizedPath{}
	}
	j.paths[key] = paths
	return paths, err
}

// tryPaths implements parameterizedPaths.
func (j *joinPlanner) tryPaths(kind plan.JoinKind, inner transform.Node, on []normalize.Condition) (paths []parameterizedPath, err error) {
	own := inner.Relations()
	hashed := slices.ContainsFunc(on, func(c normalize.Condition) bool {
		key, _ := j.equalSides(c, c.Relations.Without(own), own)
		return key != nil
	})
	var candidates []int
	for i, c := range on {
		if len(candidates) < maxBatchCandidates && j.restrictByBatch(inner, c) != nil {
			candidates = append(candidates, i)
		}
	}
	var whole *trial
	tryWhole := func() error {
		all, err := tryPlan(j.Planner, func() (*subplan, error) { return j.planWhole(inner) })
		whole = &all
		return err
	}
	if hashed && transform.TableOf(inner) == nil && j.knowsValuesOf(own) { // the trials of a join are dearer than reading a few rows
		j.Planner.UsesStatistics = true
		if err := tryWhole(); err != nil || whole.rowsRead < minRowsForTrials {
			return nil, err
		}
	}
	for _, batched := range append(candidates, -1) {
		if batched < 0 && len(paths) > 0 && len(on) == 1 && hashed && !kind.LeftOnly() { // a batch reads the same rows
			break
		}
		t, err := tryPlan(j.Planner, func() (*subplan, error) {
			_, right, err := j.planRestricted(kind, inner, on, batched)
			return right, err
		})
		if err != nil {
			return nil, err
		}
		if t.keyed == 0 {
			continue
		}
		if whole == nil {
			if err := tryWhole(); err != nil {
				return nil, err
			}
		}
		if whole.largest == nil && (batched >= 0 || t.fixed > maxRepeatedCatalogRows) { // system catalogs have no fallback
			continue
		}
		if !maps.Equal(t.joined, whole.joined) { // both plans share the statement's subqueries
			continue
		}
		path := parameterizedPath{batched: batched, batch: 1, perRun: t.fixed, perRow: t.keyed, hashed: hashed, whole: whole.stageCost}
		path.whole.fixed += j.barrierScatterCost(inner)
		path.growth = 1 / j.reportedShare(transform.TableOf(inner))
		if batched >= 0 {
			path.batch, path.perRow = lookUpBatchRows, t.keyed/normalize.DefaultArrayKeys
		}
		if batched >= 0 && !hashed { // each outer row is compared with the matches of its whole batch
			path.batch = plan.MaxUnhashedLookupValues / 2
			path.perRow += path.batch * t.rows / normalize.DefaultArrayKeys * probeCost
		}
		paths = append(paths, path)
	}
	return paths, nil
}

// knowsValuesOf reports whether all relations of a set are tables whose statistics show their common values.
func (j *joinPlanner) knowsValuesOf(relations normalize.RelationSet) bool {
	for number := range relations.Each {
		if t := transform.TableOf(j.Leaves[number]); t == nil || t.RowSecurityFilter != nil || estimate.Statistics(j.Planner, t.Table) == nil {
			return false
		}
	}
	return true
}

// planRestricted plans the inner side of a parameterized join. batched is as in parameterizedPath.
func (j *joinPlanner) planRestricted(kind plan.JoinKind, inner transform.Node, on []normalize.Condition, batched int) (r *restriction, right *subplan, err error) {
	if batched >= 0 {
		r = j.restrictByBatch(inner, on[batched])
	} else if r, err = j.restrictByRow(inner, on); err != nil {
		return nil, nil, err
	}
	right, err = r.planInner(batched < 0 && kind.LeftOnly() && len(r.rest) == 0 && j.Planner.Rules.Apply(rule.LimitMatches))
	if err != nil || batched < 0 || !kind.LeftOnly() || len(on) > 1 {
		return r, right, err
	}
	own := inner.Relations()
	_, key := j.equalSides(on[0], on[0].Relations.Without(own), own)
	if _, plain := key.(*expr.Column); plain && transform.TableOf(inner) == nil { // the first match of each key decides
		for _, b := range unionBranches(j.Planner, right.stage, nil) {
			access.LimitEachKey(j.Planner, b.scan, &plan.Limit{Count: normalize.OneRow()}, r.params...)
		}
	}
	return r, right, nil
}

// planRepeated is planRestricted for applyBatchRows outer rows at once, which saves requests. It returns nil if the path
// is not one by one, if the outer side is too small, or if the repeated conditions would get a worse access path.
func (j *joinPlanner) planRepeated(kind plan.JoinKind, left *subplan, inner transform.Node, on []normalize.Condition, path *parameterizedPath) (r *restriction, right *subplan, err error) {
	if path.batched >= 0 || kind.LeftOnly() || left.rows < applyBatchRows || transform.TableOf(inner) == nil || !j.Planner.Rules.Enabled(rule.BatchParameters) {
		return nil, nil, nil
	}
	safe := true
	build := func() (*subplan, error) {
		if r, err = j.restrictByRow(inner, on); err != nil {
			return nil, err
		}
		safe = !slices.ContainsFunc(r.conds, func(c normalize.Condition) bool { return !normalize.CannotFail(j.Planner, c.Expr, nil) }) // unused parameters are NULL
		if err := r.repeat(applyBatchRows); err != nil {
			return nil, err
		}
		r.rest = on
		return r.planInner(false)
	}
	t, err := tryPlan(j.Planner, build)
	if err != nil || !safe || t.keyed == 0 || t.total() > applyBatchRows*(path.perRow+path.perRun/2) {
		return nil, nil, err
	}
	rule.BatchParameters.Record()
	right, err = build()
	return r, right, err
}

// planWhole plans the inner side of a parameterized join without the join conditions. Nested joins do not get two plans
// again, because the work would double at each level.
func (j *joinPlanner) planWhole(inner transform.Node) (*subplan, error) {
	before := j.Planner.PlanningFallback
	j.Planner.PlanningFallback = true
	defer func() { j.Planner.PlanningFallback = before }()
	return (&restriction{joinPlanner: j, inner: inner}).planInner(false)
}

// parameterizedJoin plans a parameterized join. It returns nil if there is none, or if reading the whole inner side is
// likely to be cheaper.
func (j *joinPlanner) parameterizedJoin(kind plan.JoinKind, left *subplan, inner transform.Node, on []normalize.Condition) (*subplan, error) {
	paths, err := j.parameterizedPaths(kind, inner, on)
	if err != nil {
		return nil, err
	}
	path := j.choosePath(paths, left, inner)
	if path == nil {
		return nil, nil
	}
	return j.buildParameterizedJoin(kind, left, inner, on, path)
}

// choosePath is cheapestPath for the estimates of a join's two sides.
func (j *joinPlanner) choosePath(paths []parameterizedPath, left *subplan, inner transform.Node) *parameterizedPath {
	if len(paths) == 0 {
		return nil
	}
	j.Planner.UsesStatistics = true
	return cheapestPath(j.Planner, paths, left.rows, j.estimateRows(inner))
}

// perRowPath returns the path that looks up each outer row alone, or nil.
func perRowPath(paths []parameterizedPath) *parameterizedPath {
	if at := slices.IndexFunc(paths, func(p parameterizedPath) bool { return p.batched < 0 }); at >= 0 {
		return &paths[at]
	}
	return nil
}

// improveLookUpJoin returns the lookup join found, unless each of its keys matches many rows and a parameterized join
// reads far fewer. That join may use further conditions for its lookups, or stop at the first match. A semi-join that cannot stop
// there is charged for its most common key too.
func (j *joinPlanner) improveLookUpJoin(found *subplan, kind plan.JoinKind, left *subplan, inner transform.Node, on []normalize.Condition) (*subplan, error) {
	s, ok := found.stage.(*plan.Join)
	if !ok || len(on) == 1 && !kind.LeftOnly() {
		return found, nil
	}
	perKey := costModel{planner: j.Planner}.of(s.Right).keyed / normalize.DefaultArrayKeys
	p, scan := j.Planner, scanBelow(s.Right)
	usual, skew := (left.rows+1)*perKey, 0.0
	if kind.LeftOnly() && scan != nil && scan.KeyLimit == nil {
		skew = access.NewEstimator(p, scan.Table).RowsOfCommonestKey(scan.Access) * indexFetchCost
	}
	if usual+skew < (left.rows+1)*4*estimate.IndexLookUpCost {
		return found, nil
	}
	paths, err := j.parameterizedPaths(kind, inner, on)
	if err != nil {
		return nil, err
	}
	path := j.choosePath(paths, left, inner)
	perRow := perRowPath(paths) // only this path stops at the first match, and so avoids the skew
	if perRow != nil && skew > usual && 2*perRow.cost(left.rows+1) < usual+skew {
		path = perRow
	} else if path == nil || 2*path.cost(left.rows+1) > usual {
		return found, nil
	}
	return j.buildParameterizedJoin(kind, left, inner, on, path)
}

func (j *joinPlanner) buildParameterizedJoin(kind plan.JoinKind, left *subplan, inner transform.Node, on []normalize.Condition, path *parameterizedPath) (*subplan, error) {
	rule.ParameterizedJoin.Record()
	p := j.Planner
	batchRows := 0
	r, right, err := j.planRepeated(kind, left, inner, on, path)
	if r != nil {
		batchRows = applyBatchRows
	} else if err == nil {
		r, right, err = j.planRestricted(kind, inner, on, path.batched)
	}
	if err != nil {
		return nil, err
	}
	var fallback *plan.FullScanFallback
	isTrial := p.TrialEnd != 0 // the cost of a plan does not include its fallbacks
	if t := transform.TableOf(inner); !isTrial && p.Rules.Enabled(rule.HashJoin) && path.whole.largest != nil && (path.batched < 0 || t == nil || t.Lock == nil) {
		whole, err := j.planWhole(inner)
		if err != nil {
			return nil, err
		}
		j.alignColumns(right, whole)
		share := (path.perRow + path.perRun/max(path.batch, float64(batchRows))) / path.whole.total()
		fallback = &plan.FullScanFallback{Stage: whole.stage, Table: path.whole.largest, KeyCost: int64(math.Ceil(share * estimate.TableRows(p, path.whole.largest)))}
	}
	values := make([]expr.Expr, len(r.values))
	for i, v := range r.values {
		if values[i], err = left.toPositions(v); err != nil {
			return nil, err
		}
	}
	both := j.combinedSubplan(kind, left, right, on)
	join, _, err := j.hashJoin(kind, left, right, both, on)
	if err != nil {
		return nil, err
	}
	if path.batched >= 0 {
		join.LookupParams, join.LookupValues, join.Fallback = r.params, values, fallback
		both.stage = join
	} else {
		apply := &plan.Apply{Kind: kind, Left: left.stage, Right: right.stage, BatchRows: batchRows, Fallback: fallback}
		if apply.Cond, err = both.combineConditions(r.rest); err != nil {
			return nil, err
		}
		for i, v := range values {
			apply.Bind = append(apply.Bind, plan.ParamBinding{Param: r.params[i], Value: v})
		}
		if fallback != nil {
			join.Left, join.Right = &plan.Values{Columns: left.stage.Width()}, fallback.Stage
			fallback.Stage = join
		}
		both.stage = apply
	}
	if kind.LeftOnly() {
		both.columns, both.positions = left.columns, nil
	}
	return both, nil
}

// alignColumns gives two plans for the same relations the same output columns. Their join orders may differ.
func (j *joinPlanner) alignColumns(a, b *subplan) {
	if slices.EqualFunc(a.columns, b.columns, func(x, y *expr.Column) bool { return x.Index == y.Index }) {
		return
	}
	common := slices.DeleteFunc(slices.Clone(a.columns), func(c *expr.Column) bool {
		return j.needed[c.Index] == nil || b.columns[b.position(c.Index)].Index != c.Index
	})
	for _, p := range []*subplan{a, b} {
		list := make([]expr.Expr, len(common))
		for i, c := range common {
			list[i] = j.needed[c.Index].At(p.position(c.Index))
		}
		if !isIdentityProjection(list, p.stage.Width()) {
			p.stage = &plan.Project{Input: p.stage, Exprs: list}
		}
		p.columns, p.positions = common, nil
	}
}

// parameterizedOption holds the paths that become possible for an item of a join search once certain items are joined.
type parameterizedOption struct {
	sources itemSet
	paths   []parameterizedPath
}

// addParameterizedPaths lets the search consider parameterized joins with item i of g.
func (s *joinSearch) addParameterizedPaths(j *joinPlanner, g *transform.InnerJoin, i int, sets func(normalize.RelationSet) itemSet) {
	inner := g.Items[i]
	if l := lookedUpLeaf(inner, g.Conds); l != nil {
		inner = l
	}
	var candidates []itemSet
	var all itemSet
	for _, c := range g.Conds {
		if by := sets(c.Relations) &^ (1 << i); by != 0 && j.isParameterizable(c, inner) && !slices.Contains(candidates, by) {
			candidates, all = append(candidates, by), all|by
		}
	}
	if !slices.Contains(candidates, all) && all != 0 {
		candidates = append(candidates, all)
	}
	for _, by := range candidates[:min(len(candidates), transform.MaxExhaustiveRelations)] {
		on := slices.DeleteFunc(slices.Clone(g.Conds), func(c normalize.Condition) bool {
			of := sets(c.Relations)
			return of&(1<<i) == 0 || of&^(by|1<<i) != 0
		})
		if t := transform.TableOf(inner); t != nil && j.equateColumns(t, on) { // see lookUpPaths
			continue
		}
		paths, _ := j.parameterizedPaths(plan.InnerJoin, inner, on) // an error recurs when the join is built
		if len(paths) == 0 {
			continue
		}
		if s.parameterized[i] == nil && transform.TableOf(g.Items[i]) == nil {
			s.scanCost[i] += paths[0].whole.total()
		}
		s.parameterized[i] = append(s.parameterized[i], parameterizedOption{by, paths})
	}
}

// equateColumns reports whether each of conds equates a column of t with a value of another relation.
func (j *joinPlanner) equateColumns(t *logical.Table, conds []normalize.Condition) bool {
	return !slices.ContainsFunc(conds, func(c normalize.Condition) bool {
		e, ok := j.asColumnEquality(c)
		return !ok || !(transform.TableOf(e.left) == t && e.leftColumns[0] >= 0 || transform.TableOf(e.right) == t && e.rightColumns[0] >= 0)
	})
}
