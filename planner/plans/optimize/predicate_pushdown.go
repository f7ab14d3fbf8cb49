package optimize

import (
	"context"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// pushDown moves the conditions of a join tree as far down as possible, so that they discard rows early.
func (j *joinPlanner) pushDown(n joinNode) (joinNode, error) {
	if err := j.planner.countStep(); err != nil {
		return nil, err
	}
	switch n := n.(type) {
	case *innerJoin:
		return j.pushDownInner(n)
	case *outerJoin:
		return j.pushDownOuter(n)
	}
	return n, nil
}

func (j *joinPlanner) pushDownInner(g *innerJoin) (joinNode, error) {
	conds := g.conds
	g.conds = nil
	if len(j.leaves) > 1 && j.planner.contradictory(exprsOf(conds)) && j.planner.Rules.Apply(rule.DetectContradiction) { // some conditions may not reach a relation
		conds = append(conds[:len(conds):len(conds)], j.condition(expr.NewBool(false)))
	}
	var around []*outerJoin
	for i := 0; i < len(conds); i++ {
		c := conds[i]
		if err := j.planner.checkCancelled(); err != nil {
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
			if semi.kind == plan.SemiJoin {
				conds = append(conds[:len(conds):len(conds)], semi.extractLeftConditions()...)
			}
			if !g.pushJoin(semi) {
				around = append(around, semi)
			}
		}
		if semis != nil {
			continue
		}
		if !j.planner.Rules.Apply(rule.PushDownCondition) {
			g.conds = append(g.conds, c)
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
	if len(j.leaves) <= maxReorderedRelations {
		for _, c := range g.conds {
			if err := j.planner.checkCancelled(); err != nil {
				return nil, err
			}
			if expr.VolatilityOf(c.Expr) != expr.Volatile {
				j.simplifyOuterJoins(g, c)
			}
		}
	}
	pushed := &innerJoin{}
	pushed.conds = g.conds
	for _, item := range g.items {
		item, err := j.pushDown(item)
		if err != nil {
			return nil, err
		}
		pushed.add(item)
	}
	if err := j.propagateEqualities(pushed); err != nil {
		return nil, err
	}
	var out joinNode = pushed
	if len(pushed.items) == 1 && len(pushed.conds) == 0 { // unwrap the item so that a lookup join can use it
		out = pushed.items[0]
	}
	for _, semi := range around {
		semi.left = out
		semi.all.addAll(out.relations())
		var err error
		if semi.right, err = j.pushDownRight(semi); err != nil {
			return nil, err
		}
		out = semi
	}
	return out, nil
}

// push adds a condition to the item that has all its columns, or else to the inner join itself.
func (g *innerJoin) push(j *joinPlanner, c condition) {
	if neverTrue(c.Expr) && len(g.items) > 0 { // none of the items has to be read
		for i, item := range g.items {
			g.items[i] = j.withCondition(item, c)
		}
		return
	}
	if expr.VolatilityOf(c.Expr) != expr.Volatile {
		first := c.relations.first()
		for i, item := range g.items {
			if first >= 0 && !item.relations().has(first) { // fast path for joins of thousands of items
				continue
			}
			if c.relations.subsetOf(item.relations()) {
				if pushed := j.push(item, c); pushed != nil {
					g.items[i] = pushed
					return
				}
				break
			}
		}
	}
	g.conds = append(g.conds, c)
}

// simplifyOuterJoins applies simplifyOuterJoin to the joins within n, for a condition that is evaluated above n. It returns
// the resulting node.
func (j *joinPlanner) simplifyOuterJoins(n joinNode, c condition) joinNode {
	if _, leaf := n.(*relationLeaf); leaf || !c.relations.overlaps(n.relations()) {
		return n
	}
	switch n := n.(type) {
	case *innerJoin:
		for i, item := range n.items {
			n.items[i] = j.simplifyOuterJoins(item, c)
		}
	case *outerJoin:
		if j.simplifyOuterJoin(n, c); n.kind == plan.InnerJoin {
			return j.simplifyOuterJoins(n.asInnerJoin(), c)
		}
		if n.kind != plan.FullJoin {
			n.left = j.simplifyOuterJoins(n.left, c)
		}
	}
	return n
}

func (n *outerJoin) asInnerJoin() *innerJoin {
	g := &innerJoin{conds: n.on}
	g.add(n.left)
	g.add(n.right)
	return g
}

// push adds a filter condition to n and returns the resulting node. It returns nil if the condition must be
// evaluated above n.
func (j *joinPlanner) push(n joinNode, c condition) joinNode {
	switch n := n.(type) {
	case *relationLeaf:
		n.conds = append(n.conds, c)
		return n
	case *innerJoin:
		n.push(j, c)
		return n
	case *outerJoin:
		if j.simplifyOuterJoin(n, c); n.kind == plan.InnerJoin {
			g := n.asInnerJoin()
			g.push(j, c)
			return g
		}
		if n.kind == plan.FullJoin {
			j.restrictFullJoin(n, c)
		} else if c.relations.subsetOf(n.left.relations()) {
			n.left = j.withCondition(n.left, c)
			return n
		}
	}
	return nil
}

// withCondition returns n filtered by c. The condition is pushed down if possible.
func (j *joinPlanner) withCondition(n joinNode, c condition) joinNode {
	if pushed := j.push(n, c); pushed != nil {
		return pushed
	}
	g := &innerJoin{conds: []condition{c}}
	g.add(n)
	return g
}

// simplifyOuterJoin reduces a full join to a left or inner join, or a left join to an inner join, if c rejects the
// NULL-extended rows.
func (j *joinPlanner) simplifyOuterJoin(n *outerJoin, c condition) {
	drops := func(side joinNode) bool {
		if neverTrue(c.Expr) { // innerJoin.push needs this condition to pass any join
			return true
		}
		inSide := func(column int) bool {
			l := j.leafOf(column)
			return l != nil && side.relations().has(l.number)
		}
		return rejectsNulls(c.Expr, inSide) && j.planner.Rules.Apply(rule.SimplifyOuterJoin)
	}
	switch n.kind {
	case plan.LeftJoin:
		if drops(n.right) {
			n.kind = plan.InnerJoin
		}
	case plan.FullJoin:
		left, right := drops(n.left), drops(n.right)
		switch {
		case left && right:
			n.kind = plan.InnerJoin
		case left: // rows with a NULL left side are rejected
			n.kind = plan.LeftJoin
		case right:
			n.kind, n.left, n.right = plan.LeftJoin, n.right, n.left
		}
	}
}

func (j *joinPlanner) pushDownOuter(n *outerJoin) (joinNode, error) {
	left, err := j.pushDown(n.left)
	if err != nil {
		return nil, err
	}
	n.left = left
	if n.right, err = j.pushDownRight(n); err == nil && n.kind == plan.SemiJoin {
		j.addImpliedToLeft(n)
	}
	return n, err
}

// addImpliedToLeft adds the conditions to the left side of a semi-join that follow from those of its right side.
func (j *joinPlanner) addImpliedToLeft(n *outerJoin) {
	for _, c := range j.impliedConditions(n.on) {
		if c.relations.subsetOf(n.left.relations()) {
			n.left = j.withCondition(n.left, c)
		}
	}
}

// pushDownRight pushes the join conditions that concern only the right side into that side, and returns the new
// right side.
func (j *joinPlanner) pushDownRight(n *outerJoin) (joinNode, error) {
	if g, ok := n.right.(*innerJoin); ok { // a LATERAL subquery may have conditions on the left side
		kept := g.conds[:0:0]
		for _, c := range g.conds {
			if c.relations.subsetOf(g.all) {
				kept = append(kept, c)
			} else {
				n.on = append(n.on, c)
			}
		}
		g.conds = kept
	}
	if n.kind == plan.FullJoin {
		return j.pushDown(n.right)
	}
	j.addImpliedToRight(n)
	on := n.on[:0:0]
	for _, c := range n.on {
		if !c.relations.empty() && c.relations.subsetOf(n.right.relations()) && expr.VolatilityOf(c.Expr) != expr.Volatile &&
			j.planner.Rules.Apply(rule.PushDownCondition) {
			n.right = j.withCondition(n.right, c)
		} else {
			on = append(on, c)
		}
	}
	n.on = on
	return j.pushDown(n.right)
}

// propagateEqualities copies conditions on a column to the columns that are equal to it.
func (j *joinPlanner) propagateEqualities(g *innerJoin) error {
	for range 3 {
		more := j.impliedConditions(g.conds)
		if len(more) == 0 {
			break
		}
		for _, c := range more {
			if err := j.planner.checkCancelled(); err != nil {
				return err
			}
			g.push(j, c)
		}
		for _, item := range g.items {
			if n, ok := item.(*outerJoin); ok {
				j.propagateToRight(n)
			}
		}
	}
	return nil
}

// propagateToRight adds to the right side of n, and of the outer joins on its left side, the conditions that follow from
// the join's equalities.
func (j *joinPlanner) propagateToRight(n *outerJoin) {
	if n.kind == plan.FullJoin {
		return
	}
	if left, ok := n.left.(*outerJoin); ok {
		j.propagateToRight(left)
	}
	j.addImpliedToRight(n)
}

func (j *joinPlanner) addImpliedToRight(n *outerJoin) {
	for _, c := range j.impliedConditions(n.on) {
		if c.relations.subsetOf(n.right.relations()) {
			n.right = j.withCondition(n.right, c)
		}
	}
}

// maxImpliedConditions limits the work of deriving conditions. No condition is derived from or for a relation that
// already has more conditions than this.
const maxImpliedConditions = 64

// impliedConditions derives conditions from column equalities and the conditions on one of the columns. For
// example, a.x = b.x and a.x = 5 imply b.x = 5.
func (j *joinPlanner) impliedConditions(equalities []condition) []condition {
	if !j.planner.Rules.Enabled(rule.DeriveFromEquality) {
		return nil
	}
	var out []condition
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

// equalColumns returns the operands of x if x is an equality between two columns of the same type.
func equalColumns(x expr.Expr) (l, r *expr.Column) {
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

// interchangeableColumns is like equalColumns, but also accepts different types whose values compare alike: two integer
// types, or text and varchar.
func interchangeableColumns(x expr.Expr) (l, r *expr.Column) {
	c, ok := x.(*expr.Call)
	if !ok || c.Op != "=" || len(c.Args) != 2 {
		return nil, nil
	}
	if l, r = underlyingColumn(c.Args[0]), underlyingColumn(c.Args[1]); l == nil || r == nil {
		return nil, nil
	}
	if l.Typ.OID == r.Typ.OID || l.Typ.IsInteger() && r.Typ.IsInteger() || l.Typ.IsString() && keepsOrder(l.Typ, r.Typ.WithMod(-1)) {
		return l, r
	}
	return nil, nil
}

// transferComparisons takes two columns that are known to be equal. For each condition that compares the first
// column with constants, it returns the same condition on the second column, unless that column's relation already
// has it.
func (j *joinPlanner) transferComparisons(from, to *expr.Column) []condition {
	known, other := j.leafOf(from.Index), j.leafOf(to.Index)
	if known == nil || other == nil || known == other || max(len(known.conds), len(other.conds)) > maxImpliedConditions {
		return nil
	}
	var out []condition
	for _, c := range known.conds {
		if !comparesWithConstants(c.Expr, from.Index) {
			continue
		}
		x, err := substituteColumn(c.Expr, to)
		if err != nil || containsCondition(other.conds, x) {
			continue
		}
		out = append(out, j.condition(x))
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

func containsCondition(conds []condition, x expr.Expr) bool {
	for _, c := range conds {
		if expr.Same(c.Expr, x) {
			return true
		}
	}
	return false
}

// comparesWithConstants reports whether x compares the column with values that are the same for all rows.
func comparesWithConstants(x expr.Expr, column int) bool {
	c, ok := asComparison(x)
	if own := underlyingColumn(c.operand); !ok || c.volatile || own == nil || own.Index != column {
		return false
	}
	_, list := x.(*expr.In)
	return (c.op == "=" || c.side() != 0 || list) && (!expr.HasSubquery(x) || CanPushDown(x))
}
