package bind

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/routines/routine"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// AvoidArrayCopies sets the plan.VariableUse of the arrays in a routine's expression, so that the routine can keep
// changing them in place. It reports whether it has reduced q to a suffix (see routine.Host.EvaluateSuffix).
func (b *ExprBinder) AvoidArrayCopies(s *ast.Select, q *logical.Select) (isSuffix bool) {
	if !slices.ContainsFunc(b.variables, isArrayVariable) || !b.Config.Routine.IsExpression || !isOneExpression(s) {
		return false
	}
	from, ok := q.From.(*logical.ComputedRows)
	if !ok || q.Grouped || len(q.Output) != 1 {
		return false
	}
	if _, oneRow := from.Stage.(*plan.Values); !oneRow { // the expression calls a set-returning function
		return false
	}
	suffix, target := b.suffixOf(q.Output[0].Expr)
	if suffix != nil {
		q.Output[0].Expr = suffix
	}
	for i := range b.variables {
		switch v, use := &b.variables[i], arrayUse(q.Output[0].Expr, i); {
		case !isArrayVariable(*v):
		case b.optimizer.SubqueryCount() == 0: // a scan could keep its parameters in the read set
			v.Use = use
		case suffix != nil && i == target && b.targetUses == 1 && use == plan.TypeOnly:
			v.Use = use
		}
	}
	return suffix != nil
}

func isArrayVariable(v plan.Variable) bool { return v.Type.IsArray() && len(v.Path) == 0 }

// suffixOf returns an expression for the array of the elements that x appends to the variable RoutineScope.SuffixOf, and
// the index of that variable's parameter. The expression is nil if x does something else.
func (b *ExprBinder) suffixOf(x expr.Expr) (suffix expr.Expr, param int) {
	slot := b.Config.Routine.SuffixOf
	call, ok := x.(*expr.Call)
	if slot == nil || !ok || call.Fn.Name != "array_append" && call.Fn.Name != "array_cat" {
		return nil, 0
	}
	array, ok := call.Args[0].(*expr.Param)
	if !ok || b.variables[array.Index].Slot != *slot || !isArrayVariable(b.variables[array.Index]) {
		return nil, 0
	}
	suffix, err := expr.NewFunction(call.Fn.Name, expr.NewConst(datum.Null, array.Type()), call.Args[1])
	if err != nil || suffix.Type() != call.Typ {
		return nil, 0
	}
	return suffix, array.Index
}

// arrayUse returns the use that x makes of an array parameter, apart from its subqueries.
func arrayUse(x expr.Expr, param int) plan.VariableUse {
	count := func(list ...expr.Expr) (n int) {
		for _, x := range list {
			if p, ok := x.(*expr.Param); ok && p.Index == param {
				n++
			}
		}
		return n
	}
	all, borrowed := 0, 0
	expr.Walk(x, func(x expr.Expr) bool {
		all += count(x)
		switch x := x.(type) {
		case *expr.Subscript:
			borrowed += count(x.Array)
		case *expr.IsNull:
			borrowed += count(x.Arg)
		case *expr.Call:
			if k := x.Typ.Kind(); !x.Fn.Session && (k == datum.KindInt || k == datum.KindBool) {
				borrowed += count(x.Args...)
			}
		}
		return true
	})
	switch all {
	case 0:
		return plan.TypeOnly
	case borrowed:
		return plan.Borrowed
	}
	return plan.Retained
}

// valueFor returns the value of the variable that v is, or is a field of.
func (s *RoutineScope) valueFor(v *plan.Variable) routine.Value {
	if v.Use != plan.Retained {
		if lender, ok := s.Variables.(routine.Lender); ok {
			value := lender.Borrow(v.Slot)
			if v.Use == plan.TypeOnly {
				value.Datum = datum.Null
			}
			return value
		}
	}
	return s.Variables.Value(v.Slot)
}

// borrow returns the value of a variable to a caller that needs only its type and the types of its fields.
func (s *RoutineScope) borrow(slot int) routine.Value {
	return s.valueFor(&plan.Variable{Slot: slot, Use: plan.Borrowed})
}
