package expr

import (
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
)

// BETWEEN and row-wise IN use an operand several times. PostgreSQL duplicates the operand in the expression tree,
// which doubles the size of a nested expression at each level. This package duplicates only operands that are about
// as small as a column reference. Other operands are stored in a *Between or *RowIn node, which evaluates them
// once. A volatile operand is still evaluated at each use, as in PostgreSQL.

// maxCopyableBytes is the size of the largest literal that may be duplicated.
const maxCopyableBytes = 64

// IsCopyable reports whether an operand is small enough to be duplicated in the expression tree.
func IsCopyable(e Expr) bool {
	if c, ok := e.(*Cast); ok {
		e = c.Arg
	}
	switch e := e.(type) {
	case *Column, *Param:
		return true
	case *Const:
		return sqlfn.Weight(&e.Value) <= maxCopyableBytes
	}
	return false
}

func allCopyable(list []Expr) bool {
	for _, e := range list {
		if !IsCopyable(e) {
			return false
		}
	}
	return true
}

// refreshParamType prepares an operand for another use. If e is a parameter, the result has the type that was
// inferred from its earlier uses.
func refreshParamType(e Expr) Expr {
	if p, ok := e.(*Param); ok && p.types != nil {
		return &Param{Index: p.Index, Typ: p.types.types[p.Index], types: p.types, kind: valueKind(p.types.types[p.Index])}
	}
	return e
}

// cachedOperand holds the value of an operand across the comparisons of one evaluation. The caller must call
// Env.releasePending at the end of the evaluation.
type cachedOperand struct {
	expr     Expr
	volatile bool
	known    bool
	value    datum.Datum
}

func (o *cachedOperand) eval(env *Env) (datum.Datum, error) {
	if o.known && !o.volatile {
		return o.value, nil
	}
	v, err := o.expr.Eval(env)
	if err == nil {
		err = env.addPending(o.expr, &v)
	}
	o.value, o.known = v, err == nil
	return v, err
}

// comparison is a comparison operator that is applied to already computed values.
type comparison struct {
	left, right Expr // casts of the operands; a *CaseTest stands for the value
	call        *Call
}

// resolveComparison resolves the comparison operator op for operands of types l and r.
func resolveComparison(op string, l, r datum.Type) (*comparison, error) {
	fn, args, err := resolveOperator(op, newCaseTest(l), newCaseTest(r))
	if err != nil {
		return nil, err
	}
	return &comparison{left: args[0], right: args[1], call: pairCall(fn, args[0].Type(), args[1].Type())}, nil
}

// resolvePair infers the type of an untyped operand from the operand that it is compared with.
func resolvePair(op string, l, r *Expr) error {
	_, args, err := resolveOperator(op, refreshParamType(*l), refreshParamType(*r))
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

// evalOperands evaluates both operands and compares them.
func (c *comparison) evalOperands(env *Env, l, r *cachedOperand) (datum.Datum, error) {
	a, err := l.eval(env)
	if err != nil {
		return datum.Datum{}, err
	}
	b, err := r.eval(env)
	if err != nil {
		return datum.Datum{}, err
	}
	if a, err = evalWithCaseValue(env, c.left, a); err != nil {
		return datum.Datum{}, err
	}
	if b, err = evalWithCaseValue(env, c.right, b); err != nil {
		return datum.Datum{}, err
	}
	if err := env.Spend(sqlfn.CallWork + sqlfn.Weight(&a) + sqlfn.Weight(&b)); err != nil {
		return datum.Datum{}, err
	}
	return c.call.applyTo(env, a, b)
}

// evalWithCaseValue evaluates e with v as the value of its *CaseTest placeholder.
func evalWithCaseValue(env *Env, e Expr, v datum.Datum) (datum.Datum, error) {
	if _, same := e.(*CaseTest); same {
		return v, nil
	}
	outer := env.caseValue
	env.caseValue = v
	v, err := e.Eval(env)
	env.caseValue = outer
	return v, err
}

// maxVolatility returns the highest volatility among a node's comparisons and operands.
func maxVolatility(comparisons []*comparison, operands []Expr) Volatility {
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
