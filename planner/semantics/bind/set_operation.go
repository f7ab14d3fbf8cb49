package bind

import (
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// setOperators maps the syntax tree's set operators to plan operators and their SQL keywords.
var setOperators = map[ast.SetOp]struct {
	op   plan.SetOperator
	word string
}{ast.Union: {plan.Union, "UNION"}, ast.Intersect: {plan.Intersect, "INTERSECT"}, ast.Except: {plan.Except, "EXCEPT"}}

// setOperation binds UNION, INTERSECT or EXCEPT and makes the result the row source of sel.
func (b *QueryBinder) setOperation(s *ast.Select, sel *SelectBuilder, l *QueryLevel) error {
	around, word := b.ctes.recursionBarredBy, setOperators[s.Op].word
	defer func() { b.ctes.recursionBarredBy = around }()
	if s.Op != ast.Union && s.All {
		b.ctes.recursionBarredBy = word
	}
	left, err := b.BuildSelect(s.Left, l)
	if err != nil {
		return err
	}
	if s.Op == ast.Except {
		b.ctes.recursionBarredBy = word
	}
	right, err := b.BuildSelect(s.Right, l)
	if err != nil {
		return err
	}
	return b.combineSetOperands(s, sel, left, right, l)
}

// combineSetOperands fills in sel from the two bound operands of a set operation.
func (b *QueryBinder) combineSetOperands(s *ast.Select, sel, left, right *SelectBuilder, l *QueryLevel) (err error) {
	o := setOperators[s.Op]
	if len(left.Items) != len(right.Items) {
		e := pgerror.New(pgerror.SyntaxError, "each %s query must have the same number of columns", o.word)
		if len(right.Items) > 0 {
			e.At(resolve.StartPosition(right.Items[0].at))
		}
		return e
	}
	types := make([]datum.Type, len(left.Items))
	for i := range types {
		sides := []datum.Type{left.Items[i].X.Type(), right.Items[i].X.Type()}
		if types[i], err = expr.CommonType(sides, o.word); err != nil {
			return pgerror.As(err).At(resolve.StartPosition(right.Items[i].at))
		}
	}
	from := &logical.SetOperation{Op: o.op, All: s.All}
	if from.Left, err = b.coerceOutput(left, types, o.word); err != nil {
		return err
	}
	if from.Right, err = b.coerceOutput(right, types, o.word); err != nil {
		return err
	}
	for i, t := range types {
		if s.All && o.op == plan.Union {
			break
		}
		if err := checkComparable(t, left.Items[i].at); err != nil {
			return err
		}
	}
	from.Base = b.optimizer.NewColumnIDs(len(types))
	r := &ScopeRelation{}
	for i, t := range types {
		c := ScopeColumn{Name: left.Items[i].Name, Typ: t, Index: from.Base + i}
		both := b.exprs.collations.combine(left.Items[i].collation, right.Items[i].collation)
		if both != nil && both.conflict != nil && (both.explicit || !s.All || o.op != plan.Union) {
			return resolve.At(b.exprs.collations.mismatch(both), right.Items[i].at)
		}
		c.Collation = both.AsColumn()
		r.Columns = append(r.Columns, c)
		sel.Items = append(sel.Items, OutputColumn{X: expr.NewColumn(c.Index, t, c.Name), Name: c.Name, at: left.Items[i].at, collation: c.Collation,
			Known: left.Items[i].Known.Or(right.Items[i].Known), fromXmin: left.Items[i].fromXmin || right.Items[i].fromXmin})
	}
	sel.From, sel.IsSetOperation = &FromClause{Scope: &Scope{Relations: []*ScopeRelation{r}, level: l}, Rows: from}, true
	return nil
}

// coerceOutput returns sel's query with its output columns coerced to the given types. If sel has DISTINCT, the
// coercion happens in an outer query, so that DISTINCT still compares the original types.
func (b *QueryBinder) coerceOutput(sel *SelectBuilder, types []datum.Type, word string) (*logical.Select, error) {
	outer := sel
	for i := range sel.Items {
		x := sel.Items[i].X
		if x.Type() == datum.Unknown || x.Type() == types[i] || types[i].Mod < 0 && x.Type().Is(types[i]) || !sel.distinct {
			continue
		}
		if err := ResolveItems(sel, nil); err != nil {
			return nil, err
		}
		q := sel.Query()
		r, first := b.queryRelation("", &q)
		outer = &SelectBuilder{From: &FromClause{Rows: &logical.Subquery{Base: first, Query: q.Logical}}}
		for i, c := range r.Columns {
			outer.Items = append(outer.Items, OutputColumn{X: expr.NewColumn(c.Index, c.Typ, c.Name), Name: c.Name, at: sel.Items[i].at})
		}
		break
	}
	for i := range outer.Items {
		it := &outer.Items[i]
		if !expr.CanCoerce(it.X.Type(), types[i], expr.Implicit) {
			return nil, pgerror.New(pgerror.CannotCoerce, "%s could not convert type %s to %s", word, it.X.Type(), types[i]).At(resolve.StartPosition(it.at))
		}
		x, err := expr.Coerce(it.X, types[i], expr.Implicit)
		if err != nil {
			return nil, resolve.At(err, it.at)
		}
		it.X = x
	}
	return outer.toLogical(), nil
}
