package transform

import (
	"context"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// PushDown moves the conditions of a join tree as far down as possible, so that they discard rows early.
func (j *Joins) PushDown(n Node) (Node, error) {
	if err := j.Planner.CountStep(); err != nil {
		return nil, err
	}
	switch n := n.(type) {
	case *InnerJoin:
		return j.pushDownInner(n)
	case *OuterJoin:
		return j.pushDownOuter(n)
	}
	return n, nil
}

func (j *Joins) pushDownInner(g *InnerJoin) (Node, error) {
	conds := g.Conds
	g.Conds = nil
	if len(j.Leaves) > 1 && normalize.Contradictory(j.Planner, exprsOf(conds)) && j.Planner.Rules.Apply(rule.DetectContradiction) { // some conditions may not reach a relation
		conds = append(conds[:len(conds):len(conds)], j.Condition(expr.NewBool(false)))
	}
	var around []*OuterJoin
	for i := 0; i < len(conds); i++ {
		c := conds[i]
		if err := j.Planner.CheckCancelled(); err != nil {
			return nil, err
		}
		joined, err := j.unnest(g, c)
		if err != nil {
			return nil, err
		}
		if joined != nil {
			conds = append(conds[:len(conds):len(conds)], joined...)
			continue
		}
		semis, err := j.semiJoins(c)
		if err != nil {
			return nil, err
		}
		for _, semi := range semis {
			if semi.Kind == plan.SemiJoin {
				conds = append(conds[:len(conds):len(conds)], semi.extractLeftConditions()...)
			}
			if !g.pushJoin(semi) {
				around = append(around, semi)
			}
		}
		if semis != nil {
			continue
		}
		if !j.Planner.Rules.Apply(rule.PushDownCondition) {
			g.Conds = append(g.Conds, c)
			continue
		}
		g.push(j, c)
		more, err := j.deriveOrRestrictions(c)
		if err != nil {
			return nil, err
		}
		for _, c := range more {
			g.push(j, c)
		}
	}
	if len(j.Leaves) <= MaxReorderedRelations {
		for _, c := range g.Conds {
			if err := j.Planner.CheckCancelled(); err != nil {
				return nil, err
			}
			if expr.VolatilityOf(c.Expr) != expr.Volatile {
				j.simplifyOuterJoins(g, c)
			}
		}
	}
	pushed := &InnerJoin{}
	pushed.Conds = g.Conds
	for _, item := range g.Items {
		item, err := j.PushDown(item)
		if err != nil {
			return nil, err
		}
		pushed.Add(item)
	}
	if err := j.PropagateEqualities(pushed); err != nil {
		return nil, err
	}
	var out Node = pushed
	if len(pushed.Items) == 1 && len(pushed.Conds) == 0 { // unwrap the item so that a lookup join can use it
		out = pushed.Items[0]
	}
	for _, semi := range around {
		semi.Left = out
		semi.All.AddAll(out.Relations())
		var err error
		if semi.Right, err = j.pushDownRight(semi); err != nil {
			return nil, err
		}
		out = semi
	}
	return out, nil
}

// push adds a condition to the item that has all its columns, or else to the inner join itself.
func (g *InnerJoin) push(j *Joins, c normalize.Condition) {
	if normalize.NeverTrue(c.Expr) && len(g.Items) > 0 { // none of the items has to be read
		for i, item := range g.Items {
			g.Items[i] = j.WithCondition(item, c)
		}
		return
	}
	if expr.VolatilityOf(c.Expr) != expr.Volatile {
		first := c.Relations.First()
		for i, item := range g.Items {
			if first >= 0 && !item.Relations().Has(first) { // fast path for joins of thousands of items
				continue
			}
			if c.Relations.SubsetOf(item.Relations()) {
				if pushed := j.push(item, c); pushed != nil {
					g.Items[i] = pushed
					return
				}
				break
			}
		}
	}
	g.Conds = append(g.Conds, c)
}

// simplifyOuterJoins applies simplifyOuterJoin to the joins within n, for a condition that is evaluated above n. It returns
// the resulting node.
func (j *Joins) simplifyOuterJoins(n Node, c normalize.Condition) Node {
	if _, leaf := n.(*Leaf); leaf || !c.Relations.Overlaps(n.Relations()) {
		return n
	}
	switch n := n.(type) {
	case *InnerJoin:
		for i, item := range n.Items {
			n.Items[i] = j.simplifyOuterJoins(item, c)
		}
	case *OuterJoin:
		if j.simplifyOuterJoin(n, c); n.Kind == plan.InnerJoin {
			return j.simplifyOuterJoins(n.asInnerJoin(), c)
		}
		if n.Kind != plan.FullJoin {
			n.Left = j.simplifyOuterJoins(n.Left, c)
		}
	}
	return n
}

func (n *OuterJoin) asInnerJoin() *InnerJoin {
	g := &InnerJoin{Conds: n.On}
	g.Add(n.Left)
	g.Add(n.Right)
	return g
}

// push adds a filter condition to n and returns the resulting node. It returns nil if the condition must be
// evaluated above n.
func (j *Joins) push(n Node, c normalize.Condition) Node {
	switch n := n.(type) {
	case *Leaf:
		n.Conds = append(n.Conds, c)
		return n
	case *InnerJoin:
		n.push(j, c)
		return n
	case *OuterJoin:
		if j.simplifyOuterJoin(n, c); n.Kind == plan.InnerJoin {
			g := n.asInnerJoin()
			g.push(j, c)
			return g
		}
		if n.Kind == plan.FullJoin {
			j.restrictFullJoin(n, c)
		} else if c.Relations.SubsetOf(n.Left.Relations()) {
			n.Left = j.WithCondition(n.Left, c)
			return n
		}
	}
	return nil
}

// WithCondition returns n filtered by c. The condition is pushed down if possible.
func (j *Joins) WithCondition(n Node, c normalize.Condition) Node {
	if pushed := j.push(n, c); pushed != nil {
		return pushed
	}
	g := &InnerJoin{Conds: []normalize.Condition{c}}
	g.Add(n)
	return g
}

// simplifyOuterJoin reduces a full join to a left or inner join, or a left join to an inner join, if c rejects the
// NULL-extended rows.
func (j *Joins) simplifyOuterJoin(n *OuterJoin, c normalize.Condition) {
	drops := func(side Node) bool {
		if normalize.NeverTrue(c.Expr) { // InnerJoin.push needs this condition to pass any join
			return true
		}
		inSide := func(column int) bool {
			l := j.LeafOf(column)
			return l != nil && side.Relations().Has(l.Number)
		}
		return normalize.RejectsNulls(c.Expr, inSide) && j.Planner.Rules.Apply(rule.SimplifyOuterJoin)
	}
	switch n.Kind {
	case plan.LeftJoin:
		if drops(n.Right) {
			n.Kind = plan.InnerJoin
		}
	case plan.FullJoin:
		left, right := drops(n.Left), drops(n.Right)
		switch {
		case left && right:
			n.Kind = plan.InnerJoin
		case left: // rows with a NULL left side are rejected
			n.Kind = plan.LeftJoin
		case right:
			n.Kind, n.Left, n.Right = plan.LeftJoin, n.Right, n.Left
		}
	}
}

func (j *Joins) pushDownOuter(n *OuterJoin) (Node, error) {
	left, err := j.PushDown(n.Left)
	if err != nil {
		return nil, err
	}
	n.Left = left
	if n.Right, err = j.pushDownRight(n); err == nil && n.Kind == plan.SemiJoin {
		j.addImpliedToLeft(n)
	}
	return n, err
}

// addImpliedToLeft adds the conditions to the left side of a semi-join that follow from those of its right side.
func (j *Joins) addImpliedToLeft(n *OuterJoin) {
	for _, c := range j.impliedConditions(n.On) {
		if c.Relations.SubsetOf(n.Left.Relations()) {
			n.Left = j.WithCondition(n.Left, c)
		}
	}
}

// pushDownRight pushes the join conditions that concern only the right side into that side, and returns the new
// right side.
func (j *Joins) pushDownRight(n *OuterJoin) (Node, error) {
	if g, ok := n.Right.(*InnerJoin); ok { // a LATERAL subquery may have conditions on the left side
		kept := g.Conds[:0:0]
		for _, c := range g.Conds {
			if c.Relations.SubsetOf(g.All) {
				kept = append(kept, c)
			} else {
				n.On = append(n.On, c)
			}
		}
		g.Conds = kept
	}
	if n.Kind == plan.FullJoin {
		return j.PushDown(n.Right)
	}
	j.addImpliedToRight(n)
	on := n.On[:0:0]
	for _, c := range n.On {
		if !c.Relations.Empty() && c.Relations.SubsetOf(n.Right.Relations()) && expr.VolatilityOf(c.Expr) != expr.Volatile &&
			j.Planner.Rules.Apply(rule.PushDownCondition) {
			n.Right = j.WithCondition(n.Right, c)
		} else {
			on = append(on, c)
		}
	}
	n.On = on
	return j.PushDown(n.Right)
}

// PropagateEqualities copies conditions on a column to the columns that are equal to it.
func (j *Joins) PropagateEqualities(g *InnerJoin) error {
	for range 3 {
		more := j.impliedConditions(g.Conds)
		if len(more) == 0 {
			break
		}
		for _, c := range more {
			if err := j.Planner.CheckCancelled(); err != nil {
				return err
			}
			g.push(j, c)
		}
		for _, item := range g.Items {
			if n, ok := item.(*OuterJoin); ok {
				j.propagateToRight(n)
			}
		}
	}
	return nil
}

// propagateToRight adds to the right side of n, and of the outer joins on its left side, the conditions that follow from
// the join's equalities.
func (j *Joins) propagateToRight(n *OuterJoin) {
	if n.Kind == plan.FullJoin {
		return
	}
	if left, ok := n.Left.(*OuterJoin); ok {
		j.propagateToRight(left)
	}
	j.addImpliedToRight(n)
}

func (j *Joins) addImpliedToRight(n *OuterJoin) {
	for _, c := range j.impliedConditions(n.On) {
		if c.Relations.SubsetOf(n.Right.Relations()) {
			n.Right = j.WithCondition(n.Right, c)
		}
	}
}

// maxImpliedConditions limits the work of deriving conditions. No condition is derived from or for a relation that
// already has more conditions than this.
const maxImpliedConditions = 64

// impliedConditions derives conditions from column equalities and the conditions on one of the columns. For
// example, a.x = b.x and a.x = 5 imply b.x = 5.
func (j *Joins) impliedConditions(equalities []normalize.Condition) []normalize.Condition {
	if !j.Planner.Rules.Enabled(rule.DeriveFromEquality) {
		return nil
	}
	var out []normalize.Condition
	seen := map[[2]int]bool{}
	for _, c := range equalities {
		l, r := interchangeableColumns(c.Expr)
		if l == nil || seen[[2]int{l.Index, r.Index}] || len(seen) > 16*maxImpliedConditions {
			continue
		}
		seen[[2]int{l.Index, r.Index}] = true
		out = append(out, j.transferComparisons(l, r)...)
		out = append(out, j.transferComparisons(r, l)...)
	}
	rule.DeriveFromEquality.RecordIf(len(out) > 0)
	return out
}

// EqualColumns returns the operands of x if x is an equality between two columns of the same type.
func EqualColumns(x expr.Expr) (l, r *expr.Column) {
	c, ok := x.(*expr.Call)
	if !ok || c.Op != "=" || len(c.Args) != 2 {
		return nil, nil
	}
	l, lok := c.Args[0].(*expr.Column)
	r, rok := c.Args[1].(*expr.Column)
	if !lok || !rok || l.Typ.OID != r.Typ.OID {
		return nil, nil
	}
	return l, r
}

// interchangeableColumns is like EqualColumns, but also accepts different types whose values compare alike: two integer
// types, or text and varchar.
func interchangeableColumns(x expr.Expr) (l, r *expr.Column) {
	c, ok := x.(*expr.Call)
	if !ok || c.Op != "=" || len(c.Args) != 2 {
		return nil, nil
	}
	if l, r = normalize.UnderlyingColumn(c.Args[0]), normalize.UnderlyingColumn(c.Args[1]); l == nil || r == nil {
		return nil, nil
	}
	if l.Typ.OID == r.Typ.OID || l.Typ.IsInteger() && r.Typ.IsInteger() || l.Typ.IsString() && normalize.KeepsOrder(l.Typ, r.Typ.WithMod(-1)) {
		return l, r
	}
	return nil, nil
}

// transferComparisons takes two columns that are known to be equal. For each condition that compares the first
// column with constants, it returns the same condition on the second column, unless that column's relation already
// has it.
func (j *Joins) transferComparisons(from, to *expr.Column) []normalize.Condition {
	known, other := j.LeafOf(from.Index), j.LeafOf(to.Index)
	if known == nil || other == nil || known == other || max(len(known.Conds), len(other.Conds)) > maxImpliedConditions {
		return nil
	}
	var out []normalize.Condition
	for _, c := range known.Conds {
		if !comparesWithConstants(c.Expr, from.Index) {
			continue
		}
		x, err := substituteColumn(c.Expr, to)
		if err != nil || normalize.ContainsCondition(other.Conds, x) {
			continue
		}
		out = append(out, j.Condition(x))
	}
	return out
}

// substituteColumn replaces the column in x, which satisfies comparesWithConstants, with another column. If their types
// differ, the comparison operator is resolved again.
func substituteColumn(x expr.Expr, column *expr.Column) (expr.Expr, error) {
	retyped := false
	x, err := expr.Rewrite(x, func(e expr.Expr) (expr.Expr, error) {
		if c, ok := e.(*expr.Column); ok {
			if retyped = c.Typ.OID != column.Typ.OID; !retyped {
				return column, nil
			}
		}
		return e, nil
	})
	if err != nil || !retyped {
		return x, err
	}
	switch x := x.(type) {
	case *expr.In:
		return expr.NewIn(context.Background(), column, x.List, x.Not)
	case *expr.AnyAll:
		return expr.NewAnyAll(column, x.Op, x.Array, x.All)
	}
	call := x.(*expr.Call)
	if expr.HasColumns(call.Args[0]) {
		return expr.NewOperator(call.Op, column, call.Args[1])
	}
	return expr.NewOperator(call.Op, call.Args[0], column)
}

// comparesWithConstants reports whether x compares the column with values that are the same for all rows.
func comparesWithConstants(x expr.Expr, column int) bool {
	c, ok := normalize.AsComparison(x)
	if own := normalize.UnderlyingColumn(c.Operand); !ok || c.Volatile || own == nil || own.Index != column {
		return false
	}
	_, list := x.(*expr.In)
	return (c.Op == "=" || c.Side() != 0 || list) && (!expr.HasSubquery(x) || normalize.CanPushDown(x))
}
