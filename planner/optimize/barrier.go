package optimize

import (
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/planner/logical"
)

// An error can tell of the row that it came from. So of the rows that a view with security_barrier hides, a statement computes only what
// is leakproof. That is enough to find rows by keys and indexes.

// leakproof reports whether a condition only compares columns and values, which never fails.
func leakproof(x expr.Expr) bool {
	ok := true
	expr.Walk(x, func(x expr.Expr) bool {
		switch x := x.(type) {
		case *expr.Column, *expr.Const, *expr.Param, *expr.And, *expr.Or, *expr.Not, *expr.IsNull, *expr.BoolTest:
		case *expr.In:
			ok = ok && compares("=", x.Left)
		case *expr.Between:
			ok = ok && compares("<", x.Arg)
		case *expr.AnyAll:
			ok = ok && compares(x.Op, x.Left)
		case *expr.Call:
			ok = ok && len(x.Args) == 2 && compares(x.Op, x.Args[0])
		case *expr.Cast:
			from := x.Arg.Type()
			ok = ok && x.Context == expr.Implicit && x.Typ.Mod < 0 && (from.IsString() && x.Typ.IsString() || from.IsInteger() && x.Typ.IsNumeric())
		default:
			ok = false
		}
		return ok
	})
	return ok
}

// onlyTables reports whether all columns of a relation are stored, and none is computed.
func onlyTables(r logical.Relation) bool {
	if join, ok := r.(*logical.Join); ok {
		return onlyTables(join.Left) && onlyTables(join.Right)
	}
	_, ok := r.(*logical.Table)
	return ok
}

// BehindBarrier is barrier AND cond, where what is not leakproof of cond is computed only if barrier holds, in whatever order the terms are
// judged. The queries in barrier may stand twice in it.
func BehindBarrier(barrier, cond expr.Expr) (expr.Expr, error) {
	terms, guarded := []expr.Expr{barrier}, []expr.Expr(nil)
	for _, x := range conjuncts(cond) {
		if leakproof(x) {
			terms = append(terms, x)
		} else {
			guarded = append(guarded, x)
		}
	}
	if guarded != nil {
		x, err := expr.NewAnd(guarded...)
		if err == nil {
			x, err = expr.NewCase(nil, []expr.When{{Cond: barrier, Then: x}}, expr.NewBool(false))
		}
		if err != nil {
			return nil, err
		}
		terms = append(terms, x)
	}
	return expr.NewAnd(terms...)
}
