package access

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/index"
	"github.com/ssmr/ssmr/internal/sql/index/terms"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// maxTermConditions limits the conditions that one lookup in an inverted index uses.
const maxTermConditions = 16

// termConditions returns the conditions that the inverted index x can serve.
func termConditions(p *core.Planner, x *catalog.Index, conds []expr.Expr) (list []plan.TermCondition) {
	for i := range x.Keys {
		k := &x.Keys[i]
		class := index.ClassOf(x, k)
		isKey := keyMatcher(k, class)
		for _, cond := range conds {
			if len(list) == maxTermConditions || p.CheckCancelled() != nil {
				return list
			}
			for _, b := range binaryForms(cond) {
				c := plan.TermCondition{Key: i, Class: class, Operator: class.Operator(b.function, b.commuted), Function: b.function, Operand: b.operand, Any: b.any, Source: cond}
				operandType := c.Operand.Type()
				if c.Any {
					operandType, _ = operandType.Elem()
				}
				if b.equality && class.ServesEquality(k.Type, operandType) {
					c.Operator = terms.Equal
				}
				if c.Operator != 0 && normalize.IsRuntimeConstant(c.Operand) && isKey(b.key) && mayNarrow(&c) {
					list = append(list, c)
				}
			}
		}
	}
	return list
}

// binaryForm is a condition, read as an operator between a possible index key and an operand.
type binaryForm struct {
	key, operand expr.Expr
	function     string // implements the operator
	equality     bool
	commuted     bool // key is the function's second argument
	any          bool // operand is an array, and the operator must hold for one of its elements
}

// binaryForms returns the ways to read a condition as a binaryForm.
func binaryForms(cond expr.Expr) []binaryForm {
	switch c := cond.(type) {
	case *expr.AnyAll:
		if !c.All {
			return []binaryForm{{key: c.Left, operand: c.Array, function: c.Fn.Name, equality: c.Op == "=", any: true}}
		}
	case *expr.In:
		if c.Not || c.Left.Type().IsArray() || len(c.List) > plan.MaxAnyOperands {
			break
		}
		if list, err := expr.NewArray(nil, c.List...); err == nil {
			return []binaryForm{{key: c.Left, operand: list, equality: true, any: true}}
		}
	case *expr.Call:
		if len(c.Args) != 2 {
			break
		}
		return []binaryForm{
			{key: c.Args[0], operand: c.Args[1], function: c.Fn.Name, equality: c.Op == "="},
			{key: c.Args[1], operand: c.Args[0], function: c.Fn.Name, equality: c.Op == "=", commuted: true},
		}
	}
	return nil
}

// keyMatcher returns a function that reports whether an expression is the index key k, apart from casts that keep
// its terms.
func keyMatcher(k *catalog.IndexKey, class terms.Class) func(expr.Expr) bool {
	var value expr.Expr
	if k.Column < 0 {
		value, _ = normalize.DecodeIndexExpr(k.Value) // nil matches nothing
	}
	return func(e expr.Expr) bool {
		for {
			if c, ok := e.(*expr.Column); ok && c.Index == k.Column || value != nil && normalize.Equivalent(e, value) {
				return true
			}
			cast, ok := e.(*expr.Cast)
			if !ok {
				return false
			}
			from := cast.Arg.Type()
			if class == terms.Trigram && from.IsCIText() {
				from = datum.Text
			}
			if !normalize.KeepsOrder(from, cast.Typ) {
				return false
			}
			e = cast.Arg
		}
	}
}

// mayNarrow is false if the operand is a constant without terms, such as the pattern '%a%'.
func mayNarrow(c *plan.TermCondition) bool {
	operand, constant := c.Operand.(*expr.Const)
	return !constant || c.Alternatives(operand.Value, nil) != nil
}
