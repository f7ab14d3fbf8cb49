package search

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/optimize/estimate"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/optimize/transform"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// nestedLoopOnly reports whether joins must use lookups or pairwise comparison regardless of cost.
func nestedLoopOnly(p *core.Planner) bool {
	return !p.Rules.Enabled(rule.HashJoin) && !p.Rules.Enabled(rule.MergeJoin)
}

// planJoin joins the subplan left with the join tree node n, and records the row estimate.
func (j *joinPlanner) planJoin(kind plan.JoinKind, left *subplan, n transform.Node, on []normalize.Condition) (*subplan, error) {
	rightRows := j.estimateRows(n)
	rows := j.joinedRows(kind, left.rows, rightRows, on)
	left, on, err := j.computeSubqueryKeys(left, n.Relations(), rightRows, on)
	if err != nil {
		return nil, err
	}
	p, err := j.chooseJoinMethod(kind, left, n, on)
	if err == nil {
		p.rows = rows
		estimate.RecordEstimate(j.Planner, p.stage, rows)
	}
	return p, err
}

// chooseJoinMethod uses a lookup join if one applies, and otherwise reads the whole right side.
func (j *joinPlanner) chooseJoinMethod(kind plan.JoinKind, left *subplan, n transform.Node, on []normalize.Condition) (*subplan, error) {
	if found, err := j.tryLookUpJoins(kind, left, n, on); found != nil || err != nil {
		rule.NestedLoop.Record()
		return found, err
	}
	if _, leaf := n.(*transform.Leaf); !leaf {
		if found, err := j.parameterizedJoin(kind, left, n, on); found != nil || err != nil {
			return found, err
		}
	}
	right, err := j.planNode(n)
	if err != nil {
		return nil, err
	}
	if scan, ok := right.stage.(*plan.Scan); ok && scan.Lock == nil && kind.LeftOnly() && j.allRowsMatchAlike(n, left.relations, on) &&
		j.Planner.Rules.Apply(rule.LimitMatches) {
		scan.Limit = &plan.Limit{Count: normalize.OneRow()}
	}
	if right, on, err = j.computeSubqueryKeys(right, left.relations, left.rows, on); err != nil {
		return nil, err
	}
	return j.joinSubplans(kind, left, right, on)
}

// allRowsMatchAlike reports whether n is a table whose rows all match the same left rows, because its conditions fix each column
// that the join compares.
func (j *joinPlanner) allRowsMatchAlike(n transform.Node, left normalize.RelationSet, on []normalize.Condition) bool {
	return transform.TableOf(n) != nil && !slices.ContainsFunc(on, func(c normalize.Condition) bool {
		_, key := j.equalSides(c, left, n.Relations())
		return !isConstantKey(n.(*transform.Leaf), key)
	})
}

// tryLookUpJoins plans a join that reads only the right rows that match left rows. It returns nil if the right side
// must be read in full. If n is itself an outer join, its left input is looked up and its right input is joined
// afterwards.
func (j *joinPlanner) tryLookUpJoins(kind plan.JoinKind, left *subplan, n transform.Node, on []normalize.Condition) (found *subplan, err error) {
	switch n := n.(type) {
	case *transform.Leaf:
		if t, ok := n.Rel.(*logical.Table); kind == plan.FullJoin || !j.Planner.Rules.Enabled(rule.NestedLoop) && (!ok || t.Lock == nil) {
			return nil, nil
		}
		if found, err = j.lookUpJoin(kind, left, n, on); found == nil && err == nil {
			found, err = j.indexJoin(kind, left, n, on)
		}
		if found != nil && err == nil {
			return j.improveLookUpJoin(found, kind, left, n, on)
		}
		if err == nil {
			found, err = j.minMaxJoin(kind, left, n, on)
		}
		if found == nil && err == nil {
			found, err = j.parameterizedJoin(kind, left, n, on)
		}
		if found == nil && err == nil {
			found, err = j.filteredScanJoin(kind, left, n, on)
		}
		if found == nil && err == nil {
			found, err = j.computedLookUpJoin(kind, left, n, on)
		}
	case *transform.OuterJoin:
		right := n.Right.Relations()
		if kind != plan.InnerJoin || n.Kind == plan.FullJoin || slices.ContainsFunc(on, func(c normalize.Condition) bool { return c.Relations.Overlaps(right) }) {
			return nil, nil
		}
		if found, err = j.tryLookUpJoins(kind, left, n.Left, on); found != nil && err == nil {
			return j.planJoin(n.Kind, found, n.Right, n.On)
		}
	}
	return found, err
}

// isWorthCaching reports whether the right side of a lateral join is one subquery whose rows depend only on its parameters. A
// set-returning function is cheaper to call again.
func (j *joinPlanner) isWorthCaching(right *subplan) bool {
	l := j.Leaves[right.relations.First()]
	switch l.Rel.(type) {
	case *logical.Subquery, *logical.SetOperation:
		return right.relations.SubsetOf(l.Self) && right.stage.Width() > 0 && normalize.RelationRepeatable(j.Planner, l.Rel) &&
			!slices.ContainsFunc(l.Conds, func(c normalize.Condition) bool { return normalize.ExprMayChange(j.Planner, c.Expr) })
	}
	return false
}

func (j *joinPlanner) joinSubplans(kind plan.JoinKind, left, right *subplan, on []normalize.Condition) (*subplan, error) {
	bind, err := left.bindLateralParams(right)
	if err != nil {
		return nil, err
	}
	leftIsSmaller := left.rows < right.rows && j.Planner.Rules.Enabled(rule.ReorderJoins)
	leftIsBetterInMemory := (leftIsSmaller || j.maySetParameters(left)) && !j.maySetParameters(right)
	if kind == plan.InnerJoin && len(bind) == 0 && leftIsBetterInMemory && !j.leads(left.relations) && !j.listsColumns(left.relations) {
		left, right = right, left // the right side is held in memory
	}
	both := j.combinedSubplan(kind, left, right, on)
	if len(bind) > 0 {
		cond, err := both.combineConditions(on)
		if err != nil {
			return nil, err
		}
		both.stage = &plan.Apply{Kind: kind, Left: left.stage, Right: right.stage, Bind: bind, Cond: cond, Deterministic: j.isWorthCaching(right)}
	} else {
		join, err := j.uncorrelatedJoin(kind, left, right, both, on)
		if err != nil {
			return nil, err
		}
		both.stage, join.RightFirst = join, j.shouldReadRightFirst(join) && j.Planner.Rules.Apply(rule.ReadRightFirst) ||
			mayReadRightFirst(join) && j.maySetParameters(right)
	}
	if kind.LeftOnly() {
		both.columns, both.positions = left.columns, nil
	}
	return both, nil
}

// maySetParameters reports whether the statement calls set_config, and p has no table. Applications join such a relation so that the
// other scans see a setting. PostgreSQL does not promise to read it first, but usually does.
func (j *joinPlanner) maySetParameters(p *subplan) bool {
	if !j.Planner.ChangesSettings {
		return false
	}
	for number := range p.relations.Each {
		if transform.TableOf(j.Leaves[number]) != nil {
			return false
		}
	}
	return true
}

// combinedSubplan returns the subplan for a join of left and right, without a stage. It has the columns of both
// sides, because the join conditions use both.
func (j *joinPlanner) combinedSubplan(kind plan.JoinKind, left, right *subplan, on []normalize.Condition) *subplan {
	both := &subplan{planner: j.Planner, columns: append(left.columns[:len(left.columns):len(left.columns)], right.columns...)}
	both.lateralParams = append(left.lateralParams[:len(left.lateralParams):len(left.lateralParams)], right.lateralParams...)
	both.filterable = slices.Concat(left.filterable, right.filterable)
	both.relations.AddAll(left.relations)
	both.relations.AddAll(right.relations)
	both.rows = j.joinedRows(kind, left.rows, right.rows, on)
	return both
}

func (p *subplan) combineConditions(conds []normalize.Condition) (expr.Expr, error) {
	cond, err := normalize.AllOf(p.planner, conds)
	if err != nil || cond == nil {
		return nil, err
	}
	return p.toPositions(cond)
}

// hashJoin returns a join of two subplans whose keys are the equalities in on.
func (j *joinPlanner) hashJoin(kind plan.JoinKind, left, right, both *subplan, on []normalize.Condition) (s *plan.Join, keys []joinKey, err error) {
	s = &plan.Join{Kind: kind, Left: left.stage, Right: right.stage}
	var rest []normalize.Condition
	for _, c := range on {
		if err := j.Planner.CheckCancelled(); err != nil {
			return nil, nil, err
		}
		l, r := j.equalSides(c, left.relations, right.relations)
		if l == nil || nestedLoopOnly(j.Planner) {
			rest = append(rest, c)
			continue
		}
		keys = append(keys, joinKey{c, l, r})
		l, err := left.toPositions(l)
		if err != nil {
			return nil, nil, err
		}
		if r, err = right.toPositions(r); err != nil {
			return nil, nil, err
		}
		s.LeftKeys, s.RightKeys = append(s.LeftKeys, l), append(s.RightKeys, r)
	}
	s.Cond, err = both.combineConditions(rest)
	return s, keys, err
}

// uncorrelatedJoin joins two subplans that do not refer to each other's rows.
func (j *joinPlanner) uncorrelatedJoin(kind plan.JoinKind, left, right, both *subplan, on []normalize.Condition) (*plan.Join, error) {
	s, keys, err := j.hashJoin(kind, left, right, both, on)
	rules := j.Planner.Rules
	if err != nil || len(keys) == 0 || j.leads(left.relations) && rules.Enabled(rule.HashJoin) {
		return s, err
	}
	mayMerge := kind != plan.FullJoin && rules.Enabled(rule.MergeJoin)
	if mayMerge && !rules.Enabled(rule.HashJoin) && (mergeScans(s) || mergeSorted(s)) {
		return s, nil
	}
	var filter *bloomCandidate
	if kind == plan.InnerJoin || kind == plan.SemiJoin {
		filter = j.bestFilter(keys, left, right)
	}
	if (filter == nil || !filter.likelyUseful) && mayMerge && right.rows >= rule.Threshold(rules, minMergeJoinRows, 100.0) && mergeScans(s) || filter == nil {
		return s, j.filterRight(s, keys, left, right)
	}
	s.Filter, err = addFilter(j.Planner, keys, filter)
	return s, err
}

// equalSides returns the operands of an equality between the relations in left and those in right, coerced to a
// common type. It returns nil if c is not such an equality.
func (j *joinPlanner) equalSides(c normalize.Condition, left, right normalize.RelationSet) (l, r expr.Expr) {
	call, ok := c.Expr.(*expr.Call)
	if !ok || call.Op != "=" || len(call.Args) != 2 || expr.VolatilityOf(call) == expr.Volatile || expr.HasSubquery(call) {
		return nil, nil
	}
	l, r = call.Args[0], call.Args[1]
	of := j.Condition(l).Relations
	if of.Empty() {
		return nil, nil
	}
	if !of.SubsetOf(left) {
		l, r = r, l
	}
	lof, rof := j.Condition(l).Relations, j.Condition(r).Relations
	if lof.Empty() || rof.Empty() || !lof.SubsetOf(left) || !rof.SubsetOf(right) {
		return nil, nil
	}
	t, ok := estimate.HashKeyType(l, r)
	if !ok {
		return nil, nil
	}
	var err error
	if l, err = expr.Coerce(l, t, expr.Implicit); err != nil {
		return nil, nil
	}
	if r, err = expr.Coerce(r, t, expr.Implicit); err != nil {
		return nil, nil
	}
	return l, r
}
