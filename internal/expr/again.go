package expr

import (
	"github.com/ssmr/ssmr/internal/datum"
)

// BETWEEN and IN over rows use an operand several times. PostgreSQL writes it several times,
// too, which doubles a nested expression at each level. Here only what is as small as a column
// is written again. All else is in a *Between or a *RowIn, which computes it once; what is
// volatile is computed at each use, as PostgreSQL does.

// maxCopied bounds the literals that are written again, in bytes.
const maxCopied = 64

// copyable reports whether an operand may be written again.
func copyable(e Expr) bool {
	if c, ok := e.(*Cast); ok {
		e = c.Arg
	}
	switch e := e.(type) {
	case *Column, *Param:
		return true
	case *Const:
		return weight(&e.Value) <= maxCopied
	}
	return false
}

func allCopyable(list []Expr) bool {
	for _, e := range list {
		if !copyable(e) {
			return false
		}
	}
	return true
}

// again is an operand for its next use, which sees the type that the last one has decided.
func again(e Expr) Expr {
	if p, ok := e.(*Param); ok && p.types != nil {
		return &Param{Index: p.Index, Typ: p.types.types[p.Index], types: p.types, kind: valueKind(p.types.types[p.Index])}
	}
	return e
}

// operand is a value on its way through the comparisons of one evaluation, which ends with Env.resume.
type operand struct {
	expr     Expr
	volatile bool
	known    bool
	value    datum.Datum
}

func (o *operand) eval(env *Env) (datum.Datum, error) {
	if o.known && !o.volatile {
		return o.value, nil
	}
	v, err := o.expr.Eval(env)
	if err == nil {
		err = env.wait(o.expr, &v)
	}
	o.value, o.known = v, err == nil
	return v, err
}

// comparison is an operator over values that were computed before.
type comparison struct {
	left, right Expr // what is compared, over a *CaseTest
	call        *Call
}

// compareTypes resolves a comparison.
func compareTypes(op string, l, r datum.Type) (*comparison, error) {
	fn, args, err := resolveOperator(op, newCaseTest(l), newCaseTest(r))
	if err != nil {
		return nil, err
	}
	return &comparison{left: args[0], right: args[1], call: pairCall(fn, args[0].Type(), args[1].Type())}, nil
}

// resolvePair decides the types of untyped operands by what they are compared with.
func resolvePair(op string, l, r *Expr) error {
	_, args, err := resolveOperator(op, again(*l), again(*r))
	if err != nil {
		return err
	}
	if (*l).Type() == datum.Unknown {
		*l = args[0]
	}
	if (*r).Type() == datum.Unknown {
		*r = args[1]
	}
	return nil
}

func (c *comparison) volatility() Volatility {
	return max(c.call.Fn.Volatility, VolatilityOf(c.left), VolatilityOf(c.right))
}

// on compares two operands. Both are evaluated.
func (c *comparison) on(env *Env, l, r *operand) (datum.Datum, error) {
	a, err := l.eval(env)
	if err != nil {
		return datum.Datum{}, err
	}
	b, err := r.eval(env)
	if err != nil {
		return datum.Datum{}, err
	}
	if a, err = convert(env, c.left, a); err != nil {
		return datum.Datum{}, err
	}
	if b, err = convert(env, c.right, b); err != nil {
		return datum.Datum{}, err
	}
	if err := env.Spend(callWork + weight(&a) + weight(&b)); err != nil {
		return datum.Datum{}, err
	}
	return c.call.on(env, a, b)
}

// convert evaluates an expression over a *CaseTest that stands for the value.
func convert(env *Env, e Expr, v datum.Datum) (datum.Datum, error) {
	if _, same := e.(*CaseTest); same {
		return v, nil
	}
	outer := env.caseValue
	env.caseValue = v
	v, err := e.Eval(env)
	env.caseValue = outer
	return v, err
}

// within is the highest volatility of a node's comparisons and operands.
func within(comparisons []*comparison, operands []Expr) Volatility {
	v := Immutable
	for _, c := range comparisons {
		if c != nil {
			v = max(v, c.volatility())
		}
	}
	for _, e := range operands {
		v = max(v, VolatilityOf(e))
	}
	return v
}
