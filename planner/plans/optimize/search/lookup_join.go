package search

import (
	"cmp"
	"math"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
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

// lookUpKey is an equality between a key column of the right table and a value of the left side.
type lookUpKey struct {
	cond        normalize.Condition
	left, right expr.Expr   // coerced to a common type
	value       *expr.Param // placeholder for the left value during key analysis
}

// lookUpJoin plans a join that fetches right rows by key, for a few hundred left rows at a time. It returns nil if
// the left side does not determine the keys, or if a full scan is likely to be cheaper.
func (j *joinPlanner) lookUpJoin(kind plan.JoinKind, left *subplan, l *transform.Leaf, on []normalize.Condition) (*subplan, error) {
	t, ok := l.Rel.(*logical.Table)
	if !ok || len(l.LateralParams) > 0 || !j.Planner.Rules.Enabled(rule.LookupJoin) {
		return nil, nil
	}
	keys, rest := j.lookUpKeys(t, left, l, on)
	for len(keys) > 0 {
		scan, err := j.keyScan(l, keys)
		if scan == nil || err != nil {
			return nil, err
		}
		used := keys[:0:0]
		for _, k := range keys {
			if k.prefixPosition(scan.Access) >= 0 {
				used = append(used, k)
			} else { // not usable for the lookup; keep it as a join condition
				rest = append(rest, k.cond)
			}
		}
		if len(used) < len(keys) {
			keys = used
			continue
		}
		if !j.worthLookUp(left, l, scan.Access) && !j.lookUpStaysInGroup(left.relations, l, on) || !canUseKeyArrays(scan.Access, keys) {
			return nil, nil
		}
		if len(scan.Access.Alternatives[0].Prefix) <= t.Table.Placement.Group.Columns && !scan.Access.IsPointLookup() {
			// The keys select whole placement groups. Without those, the table would be searched through an index.
			if found, err := j.indexJoinOn(kind, left, l, on, j.moreSelective(on, keys)); found != nil || err != nil {
				return found, err
			}
		}
		return j.buildKeyLookUpJoin(kind, left, l, keys, rest, scan)
	}
	return nil, nil
}

// moreSelective returns the positions of the join conditions that match fewer rows than each of keys, the most selective first.
func (j *joinPlanner) moreSelective(on []normalize.Condition, keys []lookUpKey) (positions []int) {
	if len(on) == 1 && keys == nil {
		return []int{0}
	}
	limit := math.Inf(1)
	for _, k := range keys {
		limit = min(limit, j.joinSelectivity([]normalize.Condition{k.cond}))
	}
	selectivity := make([]float64, len(on))
	for i := range on {
		if selectivity[i] = j.joinSelectivity(on[i : i+1]); selectivity[i] < limit {
			positions = append(positions, i)
		}
	}
	slices.SortStableFunc(positions, func(a, b int) int { return cmp.Compare(selectivity[a], selectivity[b]) })
	return positions
}

// lookUpKeys splits the join conditions into equalities on key columns of t and the rest.
func (j *joinPlanner) lookUpKeys(t *logical.Table, left *subplan, l *transform.Leaf, on []normalize.Condition) (keys []lookUpKey, rest []normalize.Condition) {
	known := map[int]bool{}
	for _, c := range on {
		if j.Planner.CheckCancelled() != nil {
			return nil, on
		}
		lx, rx := j.equalSides(c, left.relations, l.Self)
		if rx != nil {
			if own, err := expr.MapColumnsInterruptible(j.Planner.Folder.Interrupt, rx, func(id logical.ColumnID) int { return id - t.Base }); err == nil {
				if column, ok := normalize.KeyColumn(t.Table, own); ok && !known[column] {
					known[column] = true
					keys = append(keys, lookUpKey{c, lx, rx, expr.NewParam(2*core.OuterParamBase+len(keys), rx.Type())})
					continue
				}
			}
		}
		rest = append(rest, c)
	}
	return keys, rest
}

// keyScan returns the scan that finds the matches of one left row. It returns nil unless the access has exactly one
// key alternative.
func (j *joinPlanner) keyScan(l *transform.Leaf, keys []lookUpKey) (*plan.Scan, error) {
	var conds []normalize.Condition
	for _, k := range keys {
		x, err := expr.NewOperator("=", k.right, k.value)
		if err != nil {
			return nil, nil
		}
		conds = append(conds, j.Condition(x))
	}
	scan, err := j.scanWith(l, conds...)
	if err != nil || scan.Access.All || len(scan.Access.Alternatives) != 1 {
		return nil, err
	}
	return scan, nil
}

// prefixPosition returns the position of the key column that the access path equates with k.value, or -1 if there is
// none.
func (k *lookUpKey) prefixPosition(a *plan.Access) int {
	for i, v := range a.Alternatives[0].Prefix {
		if len(v.Exprs) != 1 {
			continue
		}
		if p, ok := v.Exprs[0].(*expr.Param); ok && p.Index == k.value.Index {
			return i
		}
	}
	return -1
}

// canUseKeyArrays reports whether the lookup values can be replaced with arrays. If there are several lookup keys,
// each column of the key prefix must be restricted to a single value.
func canUseKeyArrays(a *plan.Access, keys []lookUpKey) bool {
	for _, v := range a.Alternatives[0].Prefix {
		if len(keys) > 1 && (v.Array != nil || len(v.Exprs) != 1) {
			return false
		}
	}
	for _, k := range keys {
		if _, ok := k.value.Type().Array(); !ok {
			return false
		}
	}
	return true
}

// worthLookUp reports whether the left side has few enough rows for one lookup per row.
func (j *joinPlanner) worthLookUp(left *subplan, l *transform.Leaf, a *plan.Access) bool {
	t := transform.TableOf(l)
	cost := left.rows * estimate.PrefixLookUpCost(j.Planner, t)
	if a.IsPointLookup() {
		cost = left.rows * estimate.LookUpCost
	}
	for _, v := range a.Alternatives[0].Prefix { // one lookup per combination of key values
		cost *= float64(max(len(v.Exprs), 1))
	}
	return preferLookUps(j.Planner, cost, j.wholeTableCost(l, t))
}

// wholeTableCost returns the cost that lookups in l avoid: that of a full scan of its table t, and of the correlated subqueries in
// its conditions. Those run for each row that the partitions send. They count half, because the rows of lookups need them too.
func (j *joinPlanner) wholeTableCost(l *transform.Leaf, t *logical.Table) float64 {
	cost := estimate.FullScanCost(j.Planner, t)
	if !slices.ContainsFunc(l.Conds, func(c normalize.Condition) bool { return hasCorrelatedSubquery(j.Planner, c.Expr) }) {
		return cost
	}
	sent := &transform.Leaf{Rel: l.Rel, Conds: slices.DeleteFunc(slices.Clone(l.Conds), func(c normalize.Condition) bool { return !normalize.CanPushDown(c.Expr) })}
	return cost + j.leafRows(sent)*estimate.IndexLookUpCost/2
}

// hasCorrelatedSubquery reports whether x has a subquery whose own query refers to the current row.
func hasCorrelatedSubquery(p *core.Planner, x expr.Expr) bool {
	return expr.AnySubquery(x, func(s *expr.Subquery) bool {
		return slices.ContainsFunc(s.Args[:len(p.Subqueries[s.Number].Params)], expr.HasColumns)
	})
}

// preferLookUps reports whether lookups should be used instead of a full scan, given the cost of each.
func preferLookUps(p *core.Planner, lookups, all float64) bool {
	return estimate.DistortCost(p, lookups) < all || nestedLoopOnly(p)
}

func (j *joinPlanner) buildKeyLookUpJoin(kind plan.JoinKind, left *subplan, l *transform.Leaf, keys []lookUpKey, on []normalize.Condition, scan *plan.Scan) (*subplan, error) {
	rule.LookupJoin.Record()
	a := scan.Access
	a.Optional = nil // these refer to the placeholders that the arrays replace
	arrays := make([]*expr.Param, len(keys))
	a.Alternatives[0].Paired = len(keys) > 1
	for i, k := range keys {
		t, _ := k.value.Type().Array()
		arrays[i] = j.Planner.NewOuterParam(t)
		v := &a.Alternatives[0].Prefix[k.prefixPosition(a)]
		v.Exprs, v.Array = nil, arrays[i]
	}
	a.Lookup = lookupWithArrays(a.Lookup, keys, arrays)
	return j.joinWithArrayScan(kind, left, l, keys, arrays, on, scan)
}

// lookupWithArrays replaces the placeholder of a key in an index lookup, which may be nil. It returns nil if the lookup has
// several of them, because it would search for all combinations of their values, or if a key decides whether its partial index
// applies.
func lookupWithArrays(l *plan.IndexLookup, keys []lookUpKey, arrays []*expr.Param) *plan.IndexLookup {
	if l == nil {
		return nil
	}
	for _, branch := range l.Or {
		if lookupWithArrays(branch, keys, arrays) == nil {
			return nil
		}
	}
	keyOf := func(x expr.Expr) int {
		return slices.IndexFunc(keys, func(k lookUpKey) bool { return normalize.UsesParams(x, []*expr.Param{k.value}) })
	}
	if slices.ContainsFunc(l.Preconditions, func(x expr.Expr) bool { return keyOf(x) >= 0 }) {
		return nil
	}
	l.Terms = slices.DeleteFunc(l.Terms, func(c plan.TermCondition) bool { return keyOf(c.Operand) >= 0 })
	if l.Terms != nil && len(l.Terms) == 0 {
		return nil
	}
	if l.Keys == nil {
		return l
	}
	l.Keys.Optional = nil // these refer to the placeholders too
	for i := range l.Keys.Alternatives {
		prefix, replaced := slices.Clone(l.Keys.Alternatives[i].Prefix), false
		for n, v := range prefix {
			if len(v.Exprs) != 1 || keyOf(v.Exprs[0]) < 0 {
				continue
			}
			k := keyOf(v.Exprs[0])
			if replaced || v.Exprs[0] != expr.Expr(keys[k].value) {
				return nil
			}
			prefix[n].Exprs, prefix[n].Array, replaced = nil, arrays[k], true
		}
		l.Keys.Alternatives[i].Prefix = prefix
	}
	return l
}

// joinWithArrayScan joins the left side with a scan that finds rows by arrays of keys.
func (j *joinPlanner) joinWithArrayScan(kind plan.JoinKind, left *subplan, l *transform.Leaf, keys []lookUpKey, arrays []*expr.Param, on []normalize.Condition, scan *plan.Scan) (*subplan, error) {
	right := &subplan{planner: j.Planner, relations: l.Self}
	var here []normalize.Condition
	for _, c := range l.Conds {
		if !normalize.CanPushDown(c.Expr) {
			here = append(here, c)
		}
	}
	t := l.Rel.(*logical.Table)
	if !kind.LeftOnly() {
		if err := j.avoidCommonKey(left, l, scan.Access); err != nil {
			return nil, err
		}
	}
	if err := j.projectScan(right, t, scan, here); err != nil {
		return nil, err
	}
	if kind.LeftOnly() && len(here)+len(on) == 0 && scan.Lock == nil { // the first match decides
		access.LimitEachKey(j.Planner, scan, &plan.Limit{Count: normalize.OneRow()}, arrays...)
	}
	return j.joinBatches(kind, left, right, l, t, keys, arrays, on)
}

// avoidCommonKey makes the access path of a lookup join use the index that serves the conditions of l, if the few keys of the
// left side may have far more rows. The keys are unknown, and one may be that of the largest tenant. The index is chosen if it
// loses a smaller factor against average keys than it gains against the most common one.
func (j *joinPlanner) avoidCommonKey(left *subplan, l *transform.Leaf, a *plan.Access) error {
	e := access.NewEstimator(j.Planner, a.Table)
	worst := e.RowsOfCommonestKey(a)
	if worst < requestCost || left.rows > normalize.DefaultArrayKeys || a.Entries != nil {
		return nil
	}
	own, err := j.scanWith(l)
	if err != nil || own.Access.Lookup == nil {
		return err
	}
	usual, rows := left.rows*e.Access(a)/normalize.DefaultArrayKeys, e.Lookup(own.Access.Lookup)
	if 2*rows < worst && rows*rows < usual*worst {
		a.Lookup = own.Access.Lookup
	}
	return nil
}

// limitMatches is called for a stage whose first rows, in any order, are the result of a query. If the stage is a lookup join
// that returns all matches, no key needs more of them than the query's limit.
func limitMatches(p *core.Planner, stage plan.Stage, limit *plan.Limit) {
	join, ok := stage.(*plan.Join)
	if !ok || join.LookupParams == nil || !transform.CanEvaluateTwice(limit.Count) || !transform.CanEvaluateTwice(limit.Offset) {
		return
	}
	scan, ok := join.Right.(*plan.Scan)
	if ok && join.Cond == nil && join.LookupValues == nil && !join.OneByOne && scan.Lock == nil && scan.Limit == nil && scan.KeyLimit == nil {
		access.LimitEachKey(p, scan, limit, join.LookupParams...)
	}
}

// joinBatches builds a join that runs the right side once per batch of a few hundred left rows, passing their keys
// as arrays. The right side is the relation l, which reads table t.
func (j *joinPlanner) joinBatches(kind plan.JoinKind, left, right *subplan, l *transform.Leaf, t *logical.Table, keys []lookUpKey, arrays []*expr.Param, on []normalize.Condition) (*subplan, error) {
	s := &plan.Join{Kind: kind, Left: left.stage, Right: right.stage, LookupParams: arrays}
	both := j.combinedSubplan(kind, left, right, on)
	both.stage = s
	var err error
	if s.Cond, err = both.combineConditions(on); err != nil {
		return nil, err
	}
	for _, k := range keys {
		lx, err := left.toPositions(k.left)
		if err != nil {
			return nil, err
		}
		rx, err := right.toPositions(k.right)
		if err != nil {
			return nil, err
		}
		s.LeftKeys, s.RightKeys = append(s.LeftKeys, lx), append(s.RightKeys, rx)
	}
	if s.Fallback, err = j.fullScanFallback(l, t); err != nil {
		return nil, err
	}
	if kind.LeftOnly() {
		both.columns, both.positions = left.columns, nil
	}
	return both, nil
}

// fullScanFallback returns the plan that a lookup join switches to if the left side has far more rows than
// estimated. It returns nil if the join must not switch.
func (j *joinPlanner) fullScanFallback(l *transform.Leaf, t *logical.Table) (*plan.FullScanFallback, error) {
	if t.Lock != nil || !j.Planner.Rules.Enabled(rule.HashJoin) {
		return nil, nil
	}
	all := *l
	all.TopN = nil // a looked-up row may lie beyond the top N
	whole, err := j.planLeaf(&all, nil)
	if err != nil {
		return nil, err
	}
	hashedShare := min(whole.rows/estimate.TableRows(j.Planner, t.Table), 1)
	keyCost := estimate.LookUpCost / (j.wholeTableCost(l, t)/estimate.TableRows(j.Planner, t.Table) + hashedShare*(transferCost+hashBuildCost))
	return &plan.FullScanFallback{Stage: whole.stage, Table: t.Table, KeyCost: int64(math.Ceil(keyCost))}, nil
}

// indexJoin is lookUpJoin through an index. It fetches the rows whose indexed column equals one of a batch of left
// values.
func (j *joinPlanner) indexJoin(kind plan.JoinKind, left *subplan, l *transform.Leaf, on []normalize.Condition) (*subplan, error) {
	t, ok := l.Rel.(*logical.Table)
	if !ok || len(l.LateralParams) > 0 || len(t.Table.Indexes) == 0 {
		return nil, nil
	}
	return j.indexJoinOn(kind, left, l, on, j.moreSelective(on, nil))
}

// indexJoinOn is indexJoin for a table, by the first of the conditions at the given positions that an index serves.
func (j *joinPlanner) indexJoinOn(kind plan.JoinKind, left *subplan, l *transform.Leaf, on []normalize.Condition, positions []int) (*subplan, error) {
	t := transform.TableOf(l)
	whole := j.wholeTableCost(l, t)
	pays := func(x *catalog.Index) bool {
		return preferLookUps(j.Planner, left.rows*estimate.IndexKeyLookUpCost(t.Table, x), whole) || j.lookUpStaysInGroup(left.relations, l, on)
	}
	if !j.Planner.Rules.Enabled(rule.IndexJoin) || !pays(t.Table.PrimaryKeyIndex()) { // no index is cheaper
		return nil, nil
	}
	for _, i := range positions {
		c := on[i]
		lx, rx := j.equalSides(c, left.relations, l.Self)
		if rx == nil || isConstantKey(l, rx) {
			continue
		}
		among, array := amongArray(j.Planner, rx)
		if among == nil {
			continue
		}
		scan, err := j.scanWith(l, normalize.Condition{Expr: among})
		if err != nil {
			return nil, err
		}
		if !looksUpByArray(scan.Access, array) { // the keys are few, so prefer their index to that of other conditions
			among, err := expr.MapColumnsInterruptible(j.Planner.Folder.Interrupt, among, func(id logical.ColumnID) int { return id - t.Base })
			if err != nil {
				return nil, err
			}
			lookUpByArray(j.Planner, scan.Access, among, array)
		}
		if looksUpByArray(scan.Access, array) && pays(scan.Access.Index) {
			rule.IndexJoin.Record()
			rest := append(on[:i:i], on[i+1:]...)
			return j.joinWithArrayScan(kind, left, l, []lookUpKey{{cond: c, left: lx, right: rx}}, []*expr.Param{array}, rest, scan)
		}
	}
	return nil, nil
}

// amongArray returns the condition key = ANY (array), for a new parameter. It returns nil if the key's type has no such operator.
func amongArray(p *core.Planner, key expr.Expr) (among expr.Expr, array *expr.Param) {
	list, ok := key.Type().Array()
	if !ok {
		return nil, nil
	}
	array = p.NewOuterParam(list)
	among, err := expr.NewAnyAll(key, "=", array, false)
	if err != nil {
		return nil, nil
	}
	return among, array
}

// scanWith returns a scan of the table l with those of its conditions that the partitions can evaluate, and with more.
func (j *joinPlanner) scanWith(l *transform.Leaf, more ...normalize.Condition) (*plan.Scan, error) {
	conds := slices.DeleteFunc(slices.Clone(l.Conds), func(c normalize.Condition) bool { return !normalize.CanPushDown(c.Expr) })
	where, err := normalize.AllOf(j.Planner, append(conds, more...))
	if err != nil {
		return nil, err
	}
	return j.scanOf(transform.TableOf(l), where)
}

// lookUpByArray makes an access path use the index that serves among, which compares a key with the elements of array. The other
// conditions of the access path restrict the following keys of that index.
func lookUpByArray(p *core.Planner, a *plan.Access, among expr.Expr, array *expr.Param) {
	byKey := access.FindLookup(p, a, []expr.Expr{among})
	if byKey != nil && byKey.Index != nil {
		if a.Lookup = access.LookupIn(p, a.Table, byKey.Index, a.Conditions); looksUpByArray(a, array) {
			return
		}
	}
	a.Lookup = byKey
}

// isConstantKey reports whether the conditions of l fix the column that key reads. A lookup by that key finds no fewer rows than l has.
func isConstantKey(l *transform.Leaf, key expr.Expr) bool {
	column := normalize.UnderlyingColumn(key)
	return column != nil && isConstantIn(l, column.Index)
}

// looksUpByArray reports whether the access path looks up rows in a local or global index by the elements of the
// array parameter.
func looksUpByArray(a *plan.Access, array *expr.Param) bool {
	keys := a.Entries
	if a.Lookup != nil {
		keys = a.Lookup.Keys
	}
	return keys != nil && slices.ContainsFunc(keys.Alternatives, func(a plan.KeyCondition) bool {
		return slices.ContainsFunc(a.Prefix, func(v plan.KeyValues) bool { return v.Array == expr.Expr(array) })
	})
}

// filteredScanJoin joins a lazily read left side with a table that has no index on the join key. For each batch of left
// rows, the partitions scan the table and send only the matches. That is cheaper than hashing the table, unless there are
// many batches, and then the join switches. It returns nil if the table is small or the key is not selective.
func (j *joinPlanner) filteredScanJoin(kind plan.JoinKind, left *subplan, l *transform.Leaf, on []normalize.Condition) (*subplan, error) {
	const maxLeftRows, minKeyValues = 256, 1000
	t, ok := l.Rel.(*logical.Table)
	if !ok || t.Lock != nil || len(l.LateralParams) > 0 || !j.leads(left.relations) || left.rows > maxLeftRows || j.estimateRows(l) < bloomThreshold(j.Planner) {
		return nil, nil
	}
	for i, c := range on {
		lx, rx := j.equalSides(c, left.relations, l.Self)
		if normalize.UnderlyingColumn(rx) == nil || estimate.Statistics(j.Planner, t.Table) != nil && j.joinSelectivity(on[i:i+1])*minKeyValues > 1 {
			continue
		}
		among, array := amongArray(j.Planner, rx)
		if among == nil || !j.Planner.Rules.Apply(rule.FilteredScanJoin) {
			continue
		}
		scan, err := j.scanWith(l, normalize.Condition{Expr: among})
		if err != nil {
			return nil, err
		}
		both, err := j.joinWithArrayScan(kind, left, l, []lookUpKey{{cond: c, left: lx, right: rx}}, []*expr.Param{array}, append(on[:i:i], on[i+1:]...), scan)
		if err == nil {
			if whole := both.stage.(*plan.Join).Fallback; whole != nil {
				whole.KeyCost = int64(estimate.TableRows(j.Planner, t.Table)/maxLeftRows) + estimate.LookUpCost
			}
		}
		return both, err
	}
	return nil, nil
}
