package transform

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
)

// An error message can reveal the contents of the row that caused it. On the rows that a security_barrier view
// hides, a statement may therefore evaluate only leakproof conditions. This does not rule out key and index lookups,
// because their conditions are leakproof.

// leakproof reports whether a condition only compares columns and values, and so cannot fail.
func leakproof(x expr.Expr) bool {
	ok := true
	expr.Walk(x, func(x expr.Expr) bool {
		switch x := x.(type) {
		case *expr.Column, *expr.Const, *expr.Param, *expr.And, *expr.Or, *expr.Not, *expr.IsNull, *expr.BoolTest:
		case *expr.In:
			ok = ok && normalize.IsSafeComparison("=", x.Left)
		case *expr.Between:
			ok = ok && normalize.IsSafeComparison("<", x.Arg)
		case *expr.AnyAll:
			ok = ok && normalize.IsSafeComparison(x.Op, x.Left)
		case *expr.Call:
			ok = ok && len(x.Args) == 2 && normalize.IsSafeComparison(x.Op, x.Args[0])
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

// crossesBarrier reports whether cond may be evaluated on hidden rows. Besides leakproof conditions, that includes the comparison
// of a column with values that are the same for all rows, such as a setting. It returns those values that could fail. They must
// be computed first, or else the client could tell from the error that a hidden row has passed its other conditions.
func crossesBarrier(p *core.Planner, cond expr.Expr) (precomputed []expr.Expr, ok bool) {
	if leakproof(cond) {
		return nil, true
	}
	c, ok := normalize.AsComparison(cond)
	if !ok || c.Volatile || !leakproof(c.Operand) || !normalize.IsSafeComparison(c.Op, c.Operand) || !normalize.CanPushDown(cond) || !normalize.NoVolatileSubquery(p, cond) {
		return nil, false
	}
	return slices.DeleteFunc(append(slices.Clone(c.Values), c.Array), func(x expr.Expr) bool { return x == nil || leakproof(x) }), true
}

// onlyTables reports whether every column of a relation is a table column or a constant, so that a leakproof condition
// stays leakproof however far it is pushed down.
func onlyTables(r logical.Relation) bool {
	plain := func(q *logical.Select) bool {
		return !q.Grouped && onlyTables(q.From) && !slices.ContainsFunc(q.Output, func(c logical.Column) bool { return !leakproof(c.Expr) })
	}
	switch r := r.(type) {
	case *logical.Join:
		return onlyTables(r.Left) && onlyTables(r.Right)
	case *logical.SetOperation:
		return plain(r.Left) && plain(r.Right)
	case *logical.Subquery:
		return len(r.Params) == 0 && plain(r.Query)
	}
	_, ok := r.(*logical.Table)
	return ok
}

// BehindBarrier returns barrier AND cond. The terms of cond that are not leakproof are evaluated only if barrier is
// true, regardless of the evaluation order of the terms. Subqueries in barrier may appear twice in the result.
func BehindBarrier(barrier, cond expr.Expr) (expr.Expr, error) {
	terms, guarded := []expr.Expr{barrier}, []expr.Expr(nil)
	for _, x := range normalize.Conjuncts(cond) {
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
