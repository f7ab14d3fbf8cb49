package bind

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// queryAsList binds left IN (VALUES ...) and left IN (SELECT unnest(...)) like a list, which can select keys and partial indexes.
// It returns nil unless q only lists constants and parameters.
func (b *SubqueryBinder) queryAsList(left []expr.Expr, q *logical.Select) expr.Expr {
	from, ok := q.From.(*logical.ComputedRows)
	if !ok || len(left) != len(q.Output) || !returnsRowsOf(q, from) || !b.Optimizer.Rules.Enabled(rule.SubqueryAsList) {
		return nil
	}
	if !slices.ContainsFunc(left, expr.HasColumns) || slices.ContainsFunc(left, isUnlistable) {
		return nil
	}
	var x expr.Expr
	var err error
	switch s := from.Stage.(type) {
	case *plan.Values:
		computed := func(x expr.Expr) bool { return isUnlistable(x) || !isConstantOrParam(x) }
		if s.Columns != len(left) || slices.ContainsFunc(s.Rows, func(row []expr.Expr) bool { return slices.ContainsFunc(row, computed) }) {
			return nil
		}
		if len(left) > 1 {
			x, err = expr.NewRowIn(b.ctx, left, s.Rows, false)
		} else if x, err = expr.NewArray(b.ctx, slices.Concat(s.Rows...)...); err == nil {
			x, err = expr.NewAnyAll(left[0], "=", x, false)
		}
	case *plan.Series:
		if s.Kind == plan.Unnest && len(left) == 1 && !isUnlistable(q.Output[0].Expr) && normalize.IsShortArray(b.Optimizer, s.Args[0]) {
			x, err = expr.NewAnyAll(left[0], "=", s.Args[0], false)
		}
	}
	if err != nil { // the subquery reports the error with its position
		return nil
	}
	rule.SubqueryAsList.RecordIf(x != nil)
	return x
}

// returnsRowsOf reports whether q returns the leading columns of all rows of its only relation, and computes nothing.
func returnsRowsOf(q *logical.Select, from *logical.ComputedRows) bool {
	for i, out := range q.Output {
		if c, ok := out.Expr.(*expr.Column); !ok || c.Index != from.Base+i {
			return false
		}
	}
	return len(from.Params) == 0 && q.Where == nil && !q.Grouped && q.Having == nil && q.Limit == nil && len(q.Order)+len(q.On) == 0
}

// isUnlistable reports whether a list would evaluate or compare x differently than a subquery does.
func isUnlistable(x expr.Expr) bool {
	t := x.Type()
	return t == datum.Unknown || t.Is(datum.TID) || t.IsArray() || t.Kind() == datum.KindRecord || expr.VolatilityOf(x) == expr.Volatile
}

// isConstantOrParam reports whether x is a constant or a parameter, apart from casts.
func isConstantOrParam(x expr.Expr) bool {
	switch x := x.(type) {
	case *expr.Cast:
		return isConstantOrParam(x.Arg)
	case *expr.Const, *expr.Param:
		return true
	}
	return false
}
