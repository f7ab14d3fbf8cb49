package optimize

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/index"
	"github.com/ssmr/ssmr/internal/index/terms"
	"github.com/ssmr/ssmr/planner/plan"
)

// maxTermConditions limits the conditions that one lookup in an inverted index uses.
const maxTermConditions = 16

// termConditions returns the conditions that the inverted index x can serve.
func (p *Planner) termConditions(x *catalog.Index, conds []expr.Expr) (list []plan.TermCondition) {
	for i := range x.Keys {
		k := &x.Keys[i]
		isKey, class := keyMatcher(k), index.ClassOf(x, k)
		for _, cond := range conds {
			if len(list) == maxTermConditions || p.checkCancelled() != nil {
				return list
			}
			call, ok := cond.(*expr.Call)
			if !ok || len(call.Args) != 2 {
				continue
			}
			for side, arg := range call.Args {
				c := plan.TermCondition{Key: i, Class: class, Operator: class.Operator(call.Fn.Name, side == 1), Operand: call.Args[1-side], Source: cond}
				if call.Op == "=" && class.ServesEquality(k.Type, c.Operand.Type()) {
					c.Operator = terms.Equal
				}
				if c.Operator != 0 && isRuntimeConstant(c.Operand) && isKey(arg) && mayNarrow(&c) {
					list = append(list, c)
				}
			}
		}
	}
	return list
}

// keyMatcher returns a function that reports whether an expression is the index key k, apart from casts that keep
// its values.
func keyMatcher(k *catalog.IndexKey) func(expr.Expr) bool {
	var value expr.Expr
	if k.Column < 0 {
		value, _ = decodeIndexExpr(k.Value) // nil matches nothing
	}
	return func(e expr.Expr) bool {
		for {
			if c, ok := e.(*expr.Column); ok {
				return c.Index == k.Column
			}
			if value != nil && equalIgnoringNames(e, value) {
				return true
			}
			cast, ok := e.(*expr.Cast)
			if !ok || !keepsOrder(cast.Arg.Type(), cast.Typ) {
				return false
			}
			e = cast.Arg
		}
	}
}

// mayNarrow is false if the operand is a constant without terms, such as the pattern '%a%'.
func mayNarrow(c *plan.TermCondition) bool {
	operand, constant := c.Operand.(*expr.Const)
	return !constant || len(terms.Clauses(c.Key, c.Class, c.Operator, operand.Value)) > 0
}
