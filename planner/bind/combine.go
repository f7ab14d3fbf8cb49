package bind

import (
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/logical"
	"github.com/ssmr/ssmr/planner/plan"
)

// setOperators maps the syntax tree's set operators to plan operators and their SQL keywords.
var setOperators = map[ast.SetOp]struct {
	op   plan.SetOperator
	word string
}{ast.Union: {plan.Union, "UNION"}, ast.Intersect: {plan.Intersect, "INTERSECT"}, ast.Except: {plan.Except, "EXCEPT"}}

// setOperation binds UNION, INTERSECT or EXCEPT and makes the result the row source of sel.
func (b *Binder) setOperation(s *ast.Select, sel *selection, l *level) error {
	around, word := b.unrecursive, setOperators[s.Op].word
	defer func() { b.unrecursive = around }()
	if s.Op != ast.Union && s.All {
		b.unrecursive = word
	}
	left, err := b.selection(s.Left, l)
	if err != nil {
		return err
	}
	if s.Op == ast.Except {
		b.unrecursive = word
	}
	right, err := b.selection(s.Right, l)
	if err != nil {
		return err
	}
	return b.combine(s, sel, left, right, l)
}

// combineSetOperands fills in sel from the two bound operands of a set operation.
func (b *Binder) combine(s *ast.Select, sel, left, right *selection, l *level) (err error) {
	o := setOperators[s.Op]
	if len(left.items) != len(right.items) {
		e := pgerror.New(pgerror.SyntaxError, "each %s query must have the same number of columns", o.word)
		if len(right.items) > 0 {
			e.At(start(right.items[0].at))
		}
		return e
	}
	types := make([]datum.Type, len(left.items))
	for i := range types {
		sides := []datum.Type{left.items[i].x.Type(), right.items[i].x.Type()}
		if types[i], err = expr.CommonType(sides, o.word); err != nil {
			return pgerror.As(err).At(start(right.items[i].at))
		}
	}
	from := &logical.SetOperation{Op: o.op, All: s.All}
	if from.Left, err = b.typed(left, types, o.word); err != nil {
		return err
	}
	if from.Right, err = b.typed(right, types, o.word); err != nil {
		return err
	}
	for i, t := range types {
		if s.All && o.op == plan.Union {
			break
		}
		if err := comparable(t, left.items[i].at); err != nil {
			return err
		}
	}
	from.Base = b.optimizer.Columns(len(types))
	r := &relation{}
	for i, t := range types {
		c := scopeColumn{name: left.items[i].name, typ: t, index: from.Base + i}
		r.columns = append(r.columns, c)
		sel.items = append(sel.items, item{x: expr.NewColumn(c.index, t, c.name), name: c.name, at: left.items[i].at})
	}
	sel.from, sel.combined = &source{scope: &Scope{relations: []*relation{r}, level: l}, rows: from}, true
	return nil
}

// coerceOutput returns sel's query with its output columns coerced to the given types. If sel has DISTINCT, the
// coercion happens in an outer query, so that DISTINCT still compares the original types.
func (b *Binder) typed(sel *selection, types []datum.Type, word string) (*logical.Select, error) {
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
		outer = &selection{from: &source{rows: &logical.Subquery{Base: first, Query: q.meaning}}}
		for i, c := range r.columns {
			outer.items = append(outer.items, item{x: expr.NewColumn(c.index, c.typ, c.name), name: c.name, at: sel.items[i].at})
		}
		break
	}
	for i := range outer.items {
		it := &outer.items[i]
		if !expr.CanCoerce(it.x.Type(), types[i], expr.Implicit) {
			return nil, pgerror.New(pgerror.CannotCoerce, "%s could not convert type %s to %s", word, it.x.Type(), types[i]).At(start(it.at))
		}
		x, err := expr.Coerce(it.x, types[i], expr.Implicit)
		if err != nil {
			return nil, At(err, it.at)
		}
		it.x = x
	}
	return outer.meaning(), nil
}
