package optimize

import (
	"slices"

	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/planner/logical"
	"github.com/ssmr/ssmr/planner/plan"
)

// DisabledJoins selects join methods to avoid, like PostgreSQL's settings enable_hashjoin, enable_mergejoin and
// enable_nestloop. A lookup join counts as a nested loop.
type Disabled struct{ HashJoin, MergeJoin, NestedLoop bool }

// nestedLoopOnly reports whether joins must use lookups or pairwise comparison regardless of cost.
func (d Disabled) onlyLoops() bool { return d.HashJoin && d.MergeJoin && !d.NestedLoop }

// applyParams pairs an Apply stage with the parameters that its bindings set.
type applied struct {
	stage  *plan.Apply
	params []*expr.Param
}

// planJoin joins the subplan left with the join tree node n, and records the row estimate.
func (j *joining) joined(kind plan.JoinKind, left *part, n node, on []condition) (*part, error) {
	rows := j.joinedRows(kind, left.rows, j.size(n), on)
	p, err := j.joinedBy(kind, left, n, on)
	if err == nil {
		p.rows = rows
		j.planner.expect(p.stage, rows)
	}
	return p, err
}

// chooseJoinMethod uses a lookup join if one applies, and otherwise reads the whole right side.
func (j *joining) joinedBy(kind plan.JoinKind, left *part, n node, on []condition) (*part, error) {
	if found, err := j.foundJoin(kind, left, n, on); found != nil || err != nil {
		return found, err
	}
	right, err := j.part(n)
	if err != nil {
		return nil, err
	}
	return j.pair(kind, left, right, on)
}

// tryLookUpJoins plans a join that reads only the right rows that match left rows. It returns nil if the right side
// must be read in full. If n is itself an outer join, its left input is looked up and its right input is joined
// afterwards.
func (j *joining) foundJoin(kind plan.JoinKind, left *part, n node, on []condition) (found *part, err error) {
	switch n := n.(type) {
	case *leaf:
		if t, ok := n.rel.(*logical.Table); kind == plan.FullJoin || j.planner.Disabled.NestedLoop && (!ok || t.Lock == nil) {
			return nil, nil
		}
		if found, err = j.lookUpJoin(kind, left, n, on); found == nil && err == nil {
			found, err = j.indexJoin(kind, left, n, on)
		}
		if found == nil && err == nil {
			found, err = j.endsJoin(kind, left, n, on)
		}
		if found == nil && err == nil {
			found, err = j.groupedJoin(kind, left, n, on)
		}
	case *outerJoin:
		right := n.right.relations()
		if kind != plan.InnerJoin || n.kind == plan.FullJoin || slices.ContainsFunc(on, func(c condition) bool { return c.of.meets(right) }) {
			return nil, nil
		}
		if found, err = j.foundJoin(kind, left, n.left, on); found != nil && err == nil {
			return j.joined(n.kind, found, n.right, n.on)
		}
	}
	return found, err
}

func (j *joining) pair(kind plan.JoinKind, left, right *part, on []condition) (*part, error) {
	params, bind, err := left.bound(right)
	if err != nil {
		return nil, err
	}
	if kind == plan.InnerJoin && len(bind) == 0 && left.rows < right.rows {
		left, right = right, left // the right side is held in memory
	}
	both := j.both(kind, left, right, on)
	if len(bind) > 0 {
		cond, err := both.cond(on)
		if err != nil {
			return nil, err
		}
		both.stage = j.planner.apply(&plan.Apply{Kind: kind, Left: left.stage, Right: right.stage, Bind: bind, Cond: cond}, params)
	} else if both.stage, err = j.independent(kind, left, right, both, on); err != nil {
		return nil, err
	}
	if kind.LeftOnly() {
		both.columns, both.at = left.columns, nil
	}
	return both, nil
}

// combinedSubplan returns the subplan for a join of left and right, without a stage. It has the columns of both
// sides, because the join conditions use both.
func (j *joining) both(kind plan.JoinKind, left, right *part, on []condition) *part {
	both := &part{planner: j.planner, columns: append(left.columns[:len(left.columns):len(left.columns)], right.columns...)}
	both.waiting = append(left.waiting[:len(left.waiting):len(left.waiting)], right.waiting...)
	both.sources = slices.Concat(left.sources, right.sources)
	both.of.addAll(left.of)
	both.of.addAll(right.of)
	both.rows = j.joinedRows(kind, left.rows, right.rows, on)
	return both
}

func (p *Planner) apply(s *plan.Apply, params []*expr.Param) *plan.Apply {
	p.applied = append(p.applied, applied{s, params})
	return s
}

func (p *part) cond(conds []condition) (expr.Expr, error) {
	cond, err := p.planner.allOf(conds)
	if err != nil || cond == nil {
		return nil, err
	}
	return p.over(cond)
}

// uncorrelatedJoin joins two subplans that do not refer to each other's rows. The equalities in on become the join
// keys.
func (j *joining) independent(kind plan.JoinKind, left, right, both *part, on []condition) (*plan.Join, error) {
	s := &plan.Join{Kind: kind, Left: left.stage, Right: right.stage}
	var rest []condition
	var keys []joinKey
	for _, c := range on {
		if err := j.planner.alive(); err != nil {
			return nil, err
		}
		l, r := j.equalSides(c, left.of, right.of)
		if l == nil || j.planner.Disabled.onlyLoops() {
			rest = append(rest, c)
			continue
		}
		keys = append(keys, joinKey{c, l, r})
		l, err := left.over(l)
		if err != nil {
			return nil, err
		}
		if r, err = right.over(r); err != nil {
			return nil, err
		}
		s.LeftKeys, s.RightKeys = append(s.LeftKeys, l), append(s.RightKeys, r)
	}
	var err error
	if s.Cond, err = both.cond(rest); err != nil || len(keys) == 0 {
		return s, err
	}
	off := j.planner.Disabled
	mayMerge := kind != plan.FullJoin && !off.MergeJoin
	if mayMerge && off.HashJoin && (mergeScans(s) || mergeSorted(s)) {
		return s, nil
	}
	var filter *keyFilter
	if kind == plan.InnerJoin || kind == plan.SemiJoin {
		filter = j.bestFilter(keys, left, right)
	}
	if (filter == nil || !filter.expected) && mayMerge && right.rows >= manyKept && mergeScans(s) || filter == nil {
		return s, j.filterRight(s, keys, left, right)
	}
	s.Filter, err = j.planner.addFilter(keys, filter)
	return s, err
}

// equalSides returns the operands of an equality between the relations in left and those in right, coerced to a
// common type. It returns nil if c is not such an equality.
func (j *joining) equalSides(c condition, left, right leaves) (l, r expr.Expr) {
	call, ok := c.Expr.(*expr.Call)
	if !ok || call.Op != "=" || len(call.Args) != 2 || expr.VolatilityOf(call) == expr.Volatile || expr.HasSubquery(call) {
		return nil, nil
	}
	l, r = call.Args[0], call.Args[1]
	of := j.condition(l).of
	if of.empty() {
		return nil, nil
	}
	if !of.within(left) {
		l, r = r, l
	}
	lof, rof := j.condition(l).of, j.condition(r).of
	if lof.empty() || rof.empty() || !lof.within(left) || !rof.within(right) {
		return nil, nil
	}
	t, err := expr.CommonType(typesOf(l, r), "=")
	if err != nil || !hashable(l, r) {
		return nil, nil
	}
	t = t.WithMod(-1)
	if l, err = expr.Coerce(l, t, expr.Implicit); err != nil {
		return nil, nil
	}
	if r, err = expr.Coerce(r, t, expr.Implicit); err != nil {
		return nil, nil
	}
	return l, r
}
