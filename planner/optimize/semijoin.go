package optimize

import (
	"slices"

	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/planner/logical"
	"github.com/ssmr/ssmr/planner/plan"
)

// semiJoin makes a join of a condition that is EXISTS, NOT EXISTS, IN or = ANY of a query; nil
// where it has to stay a condition. The left side is missing.
func (j *joining) semiJoin(c condition) (*outerJoin, error) {
	x, kind := c.Expr, plan.SemiJoin
	if not, ok := x.(*expr.Not); ok {
		x, kind = not.Arg, plan.AntiJoin
	}
	value, ok := x.(*expr.Subquery)
	if !ok {
		return nil, nil
	}
	e := j.planner.expressions[value.Number]
	joins := e.Kind == plan.ExistsSubquery || e.Kind == plan.AnySubquery && kind == plan.SemiJoin
	if !joins || e.Repeated || len(value.Args) == 0 || c.of.empty() {
		return nil, nil
	}
	q := *e.Query
	if q.Limit == nil && len(q.On) == 0 && !q.Grouped { // which rows there are does not hang on these
		q.Distinct, q.Order = false, nil
	}
	if e.Kind == plan.ExistsSubquery && !q.Distinct && !q.Grouped {
		q.Output = nil
	}
	// What it knows of the outer row has to be in conditions alone.
	if err := j.planner.alive(); err != nil {
		return nil, err
	}
	if len(e.Params) > 0 && !(canMerge(&q, false, func(int) bool { return false }) && innerOnly(q.From)) {
		return nil, nil
	}
	for i, p := range append(e.Params[:len(e.Params):len(e.Params)], e.Operands...) {
		j.params[p] = value.Args[i]
	}
	out := &outerJoin{kind: kind}
	if err := j.semiSide(out, e, &q); err != nil {
		return nil, err
	}
	e.Joined = true
	out.all.addAll(out.right.relations())
	return out, nil
}

// innerOnly reports whether a relation has no join that tells its sides apart: what its conditions say
// of rows outside can be said above it.
func innerOnly(r logical.Relation) bool {
	switch r := r.(type) {
	case *logical.Join:
		return r.Kind == plan.InnerJoin && innerOnly(r.Left) && innerOnly(r.Right)
	case *logical.Table:
		return true
	case *logical.Reference:
		return !r.With.Dependent
	}
	return false
}

// semiSide makes the right side and the conditions of a join.
func (j *joining) semiSide(out *outerJoin, e *logical.Expression, q *logical.Select) error {
	base := j.planner.Columns(len(q.Output))
	var err error
	if out.right, err = j.subquery(&logical.Subquery{Base: base, Query: q}, false); err != nil || e.Test == nil {
		return err
	}
	test, err := expr.MapColumnsWithin(j.planner.Folder.Interrupt, e.Test, func(i int) int { return base + i })
	if err != nil {
		return err
	}
	out.on, err = j.conditions(test)
	return err
}

// ofLeft takes out of the right side of a semi-join what it says of the left one alone: that holds for a row, or no
// right one is asked for.
func (n *outerJoin) ofLeft() []condition {
	conds := ownConditions(n.right)
	if conds == nil {
		conds = &n.on
	}
	var out []condition
	*conds = slices.DeleteFunc(*conds, func(c condition) bool {
		ofLeft := !c.of.empty() && !c.of.meets(n.right.relations()) && expr.VolatilityOf(c.Expr) != expr.Volatile
		if ofLeft {
			out = append(out, c)
		}
		return ofLeft
	})
	return out
}

// ownConditions are those on the rows of a group or a leaf; nil for a join.
func ownConditions(n node) *[]condition {
	switch n := n.(type) {
	case *group:
		return &n.conds
	case *leaf:
		return &n.conds
	}
	return nil
}

// pushJoin joins the item that has all columns of the left side; false where none has.
func (g *group) pushJoin(semi *outerJoin) bool {
	var left leaves
	for _, c := range semi.on {
		left.addAll(c.of)
	}
	if conds := ownConditions(semi.right); conds != nil {
		for _, c := range *conds {
			left.addAll(c.of)
		}
	}
	right := semi.right.relations()
	for i := range left {
		if i < len(right) {
			left[i] &^= right[i]
		}
	}
	for i, item := range g.items {
		if left.within(item.relations()) {
			semi.left = item
			semi.all.addAll(item.relations())
			g.items[i] = semi
			return true
		}
	}
	return false
}

// lookUpLeft makes a semi-join the other way round: the rows on the left are looked up by the different keys on the
// right. It returns nil where it is cheaper to read the left side first.
func (j *joining) lookUpLeft(n *outerJoin) (*part, error) {
	if _, ok := n.left.(*leaf); !ok || n.kind != plan.SemiJoin || len(n.on) == 0 {
		return nil, nil
	}
	var keys []*expr.Column
	for _, c := range n.on {
		_, right := j.equalSides(c, n.left.relations(), n.right.relations())
		column := keptColumn(right)
		if column == nil {
			return nil, nil
		}
		if !slices.ContainsFunc(keys, func(k *expr.Column) bool { return k.Index == column.Index }) {
			keys = append(keys, column)
		}
	}
	s := newSearch(j, &group{items: []node{n.left, n.right}, conds: n.on, all: n.all}, nil)
	if len(s.lookUps[0]) == 0 || s.best()[0] == 0 {
		return nil, nil
	}
	right, err := j.part(n.right)
	if err != nil {
		return nil, err
	}
	list := make([]expr.Expr, len(keys))
	for i, k := range keys {
		list[i] = k.At(right.position(k.Index))
	}
	if !identity(list, right.stage.Width()) {
		right.stage = &plan.Project{Input: right.stage, Exprs: list}
	}
	right.stage = &plan.Distinct{Input: right.stage, Columns: len(keys)}
	right.columns, right.at = keys, nil
	return j.joined(plan.InnerJoin, right, n.left, n.on)
}
