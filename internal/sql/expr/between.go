package expr

import (
	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// Between is Arg [NOT] BETWEEN [SYMMETRIC] Low AND High, for operands that are too large to duplicate (see
// IsCopyable). With small operands, NewBetween builds an AND or OR of comparisons instead.
type Between struct {
	Arg, Low, High Expr
	Not, Symmetric bool

	ext        treeExtent
	volatility Volatility         // highest volatility of the operands and comparisons
	volatile   [3]bool            // whether Arg, Low and High are volatile
	sides      [2]rangeComparison // sides[1] is used only for SYMMETRIC
}

// rangeComparison holds the two comparisons of "Arg >= one bound AND Arg <= the other bound".
type rangeComparison struct{ above, below *comparison }

// NewBetween builds x [NOT] BETWEEN [SYMMETRIC] low AND high.
func NewBetween(x, low, high Expr, not, symmetric bool) (Expr, error) {
	if IsCopyable(x) && (!symmetric || IsCopyable(low) && IsCopyable(high)) {
		return expandBetween(x, low, high, not, symmetric)
	}
	if err := resolvePair(">=", &x, &low); err != nil {
		return nil, err
	}
	if err := resolvePair("<=", &x, &high); err != nil {
		return nil, err
	}
	return makeBetween(x, low, high, not, symmetric)
}

// expandBetween expands BETWEEN into comparisons, as PostgreSQL does.
func expandBetween(x, low, high Expr, not, symmetric bool) (Expr, error) {
	above, below, within, either := ">=", "<=", NewAnd, NewOr
	if not {
		above, below, within, either = "<", ">", NewOr, NewAnd
	}
	side := func(low, high Expr) (Expr, error) {
		l, err := NewOperator(above, refreshParamType(x), refreshParamType(low))
		if err != nil {
			return nil, err
		}
		r, err := NewOperator(below, refreshParamType(x), refreshParamType(high))
		if err != nil {
			return nil, err
		}
		return within(l, r)
	}
	one, err := side(low, high)
	if err != nil || !symmetric {
		return one, err
	}
	two, err := side(high, low)
	if err != nil {
		return nil, err
	}
	return either(one, two)
}

// makeBetween builds a Between node and resolves its comparisons from the operand types.
func makeBetween(x, low, high Expr, not, symmetric bool) (Expr, error) {
	e := &Between{Arg: x, Low: low, High: high, Not: not, Symmetric: symmetric}
	var all []*comparison
	for i, bounds := range [2][2]Expr{{low, high}, {high, low}} {
		if i > 0 && !symmetric {
			break
		}
		var err error
		if e.sides[i].above, err = resolveComparison(">=", x.Type(), bounds[0].Type()); err != nil {
			return nil, err
		}
		if e.sides[i].below, err = resolveComparison("<=", x.Type(), bounds[1].Type()); err != nil {
			return nil, err
		}
		all = append(all, e.sides[i].above, e.sides[i].below)
	}
	operands := []Expr{x, low, high}
	for i, x := range operands {
		e.volatile[i] = VolatilityOf(x) == Volatile
	}
	e.volatility = maxVolatility(all, operands)
	d, err := extentOver(operands...)
	e.ext = d
	return e, err
}

// Type returns boolean.
func (*Between) Type() datum.Type { return datum.Bool }

// Eval short-circuits in the same way as the equivalent AND and OR of comparisons.
func (e *Between) Eval(env *Env) (datum.Datum, error) {
	defer env.releasePending(env.pending)
	x := cachedOperand{expr: e.Arg, volatile: e.volatile[0]}
	low := cachedOperand{expr: e.Low, volatile: e.volatile[1]}
	high := cachedOperand{expr: e.High, volatile: e.volatile[2]}
	v, err := e.sides[0].holds(env, &x, &low, &high)
	if e.Symmetric && err == nil && (v.IsNull() || !v.Bool()) {
		var other datum.Datum
		if other, err = e.sides[1].holds(env, &x, &high, &low); other.IsNull() || other.Bool() {
			v = other
		}
	}
	if err != nil || v.IsNull() {
		return datum.Datum{}, err
	}
	return datum.NewBool(v.Bool() != e.Not), nil
}

func (s *rangeComparison) holds(env *Env, x, low, high *cachedOperand) (datum.Datum, error) {
	above, err := s.above.evalOperands(env, x, low)
	if err != nil || !above.IsNull() && !above.Bool() {
		return above, err
	}
	below, err := s.below.evalOperands(env, x, high)
	if err != nil || !below.IsNull() && !below.Bool() {
		return below, err
	}
	if above.IsNull() {
		return above, nil
	}
	return below, nil
}

func (e *Between) children() []Expr { return []Expr{e.Arg, e.Low, e.High} }

func (e *Between) extent() treeExtent { return e.ext }

func (e *Between) withChildren(_ Interrupter, c []Expr) (Expr, error) {
	return makeBetween(c[0], c[1], c[2], e.Not, e.Symmetric)
}

func (e *Between) appendHead(dst []byte) []byte {
	return wire.AppendBool(wire.AppendBool(append(dst, tagBetween), e.Not), e.Symmetric)
}

func (e *Between) format(p *printer) {
	if p.definition && !e.Symmetric { // PostgreSQL stores BETWEEN as two comparisons
		low, high, between := " >= ", " <= ", " AND "
		if e.Not {
			low, high, between = " < ", " > ", " OR "
		}
		p.open()
		for i, bound := range []Expr{e.Low, e.High} {
			p.put([]string{"", between}[i])
			p.open()
			p.operand(e.Arg, e)
			p.put([]string{low, high}[i])
			p.operand(bound, e)
			p.close()
		}
		p.close()
		return
	}
	p.put("(")
	p.expr(e.Arg)
	p.put(" ", stringIf(e.Not, "NOT "), "BETWEEN ", stringIf(e.Symmetric, "SYMMETRIC "))
	p.expr(e.Low)
	p.put(" AND ")
	p.expr(e.High)
	p.put(")")
}
