package bind

import (
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// setOperators maps the syntax tree's set operators to plan operators and their SQL keywords.
var setOperators = map[ast.SetOp]struct {
	op   plan.SetOperator
	word string
}{ast.Union: {plan.Union, "UNION"}, ast.Intersect: {plan.Intersect, "INTERSECT"}, ast.Except: {plan.Except, "EXCEPT"}}

// setOperation binds UNION, INTERSECT or EXCEPT and makes the result the row source of sel.
func (b *queryBinder) setOperation(s *ast.Select, sel *selectBuilder, l *queryLevel) error {
	around, word := b.ctes.recursionBarredBy, setOperators[s.Op].word
	defer func() { b.ctes.recursionBarredBy = around }()
	if s.Op != ast.Union && s.All {
		b.ctes.recursionBarredBy = word
	}
	left, err := b.buildSelect(s.Left, l)
	if err != nil {
		return err
	}
	if s.Op == ast.Except {
		b.ctes.recursionBarredBy = word
	}
	right, err := b.buildSelect(s.Right, l)
	if err != nil {
		return err
	}
	return b.combineSetOperands(s, sel, left, right, l)
}

// combineSetOperands fills in sel from the two bound operands of a set operation.
func (b *queryBinder) combineSetOperands(s *ast.Select, sel, left, right *selectBuilder, l *queryLevel) (err error) {
	o := setOperators[s.Op]
	if len(left.items) != len(right.items) {
		e := pgerror.New(pgerror.SyntaxError, "each %s query must have the same number of columns", o.word)
		if len(right.items) > 0 {
			e.At(startPosition(right.items[0].at))
		}
		return e
	}
	types := make([]datum.Type, len(left.items))
	for i := range types {
		sides := []datum.Type{left.items[i].x.Type(), right.items[i].x.Type()}
		if types[i], err = expr.CommonType(sides, o.word); err != nil {
			return pgerror.As(err).At(startPosition(right.items[i].at))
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
		if err := checkComparable(t, left.items[i].at); err != nil {
			return err
		}
	}
	from.Base = b.optimizer.NewColumnIDs(len(types))
	r := &scopeRelation{}
	for i, t := range types {
		c := scopeColumn{name: left.items[i].name, typ: t, index: from.Base + i}
		both := b.exprs.collations.combine(left.items[i].collation, right.items[i].collation)
		if both != nil && both.conflict != nil && (both.explicit || !s.All || o.op != plan.Union) {
			return At(b.exprs.collations.mismatch(both), right.items[i].at)
		}
		c.collation = both.asColumn()
		r.columns = append(r.columns, c)
		sel.items = append(sel.items, outputColumn{x: expr.NewColumn(c.index, t, c.name), name: c.name, at: left.items[i].at, collation: c.collation,
			known: left.items[i].known.Or(right.items[i].known), fromXmin: left.items[i].fromXmin || right.items[i].fromXmin})
	}
	sel.from, sel.isSetOperation = &fromClause{scope: &Scope{relations: []*scopeRelation{r}, level: l}, rows: from}, true
	return nil
}

// coerceOutput returns sel's query with its output columns coerced to the given types. If sel has DISTINCT, the
// coercion happens in an outer query, so that DISTINCT still compares the original types.
func (b *queryBinder) coerceOutput(sel *selectBuilder, types []datum.Type, word string) (*logical.Select, error) {
	outer := sel
	for i := range sel.items {
		x := sel.items[i].x
		if x.Type() == datum.Unknown || x.Type() == types[i] || types[i].Mod < 0 && x.Type().Is(types[i]) || !sel.distinct {
			continue
		}
		if err := resolveItems(sel, nil); err != nil {
			return nil, err
		}
		q := sel.query()
		r, first := b.queryRelation("", &q)
		outer = &selectBuilder{from: &fromClause{rows: &logical.Subquery{Base: first, Query: q.logical}}}
		for i, c := range r.columns {
			outer.items = append(outer.items, outputColumn{x: expr.NewColumn(c.index, c.typ, c.name), name: c.name, at: sel.items[i].at})
		}
		break
	}
	for i := range outer.items {
		it := &outer.items[i]
		if !expr.CanCoerce(it.x.Type(), types[i], expr.Implicit) {
			return nil, pgerror.New(pgerror.CannotCoerce, "%s could not convert type %s to %s", word, it.x.Type(), types[i]).At(startPosition(it.at))
		}
		x, err := expr.Coerce(it.x, types[i], expr.Implicit)
		if err != nil {
			return nil, At(err, it.at)
		}
		it.x = x
	}
	return outer.toLogical(), nil
}
