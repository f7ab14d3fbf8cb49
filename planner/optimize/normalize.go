package optimize

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

// negatedOperators maps each comparison to the one with the opposite result.
var negatedOperators = map[string]string{"=": "<>", "<>": "=", "<": ">=", ">=": "<", ">": "<=", "<=": ">"}

// normalize rewrites the terms of a condition in forms that keys and indexes can serve. For example,
// NOT (a > 1 AND b IS NULL) becomes a <= 1 OR b IS NOT NULL. The result has the same value as x.
func (p *Planner) normalize(x expr.Expr) (expr.Expr, error) {
	switch x := x.(type) {
	case *expr.And:
		return p.mapTerms(x, x.Args, p.normalize, expr.NewAndInterruptible)
	case *expr.Or:
		return p.mapTerms(x, x.Args, p.normalize, expr.NewOrInterruptible)
	case *expr.Not:
		if !expr.HasSubquery(x) && expr.HasColumns(x) {
			return p.negate(x.Arg)
		}
	case *expr.In:
		return expandColumnList(x)
	}
	return x, nil
}

// expandColumnList turns v IN (a, b) into v = a OR v = b if the list refers to columns, so that their indexes can be used.
func expandColumnList(x *expr.In) (expr.Expr, error) {
	if x.Not || len(x.List) > maxFactoredArgs || !slices.ContainsFunc(x.List, expr.HasColumns) || !expr.IsCopyable(x.Left) {
		return x, nil
	}
	terms := make([]expr.Expr, len(x.List))
	for i, element := range x.List {
		term, err := expr.NewOperator("=", x.Left, element)
		if call, ok := term.(*expr.Call); err != nil || !ok || call.Fn != x.Eq {
			return x, nil
		}
		terms[i] = term
	}
	return expr.NewOr(terms...)
}

// negate returns NOT x, with the NOT moved as far inward as possible.
func (p *Planner) negate(x expr.Expr) (expr.Expr, error) {
	switch x := x.(type) {
	case *expr.And:
		return p.mapTerms(x, x.Args, p.negate, expr.NewOrInterruptible)
	case *expr.Or:
		return p.mapTerms(x, x.Args, p.negate, expr.NewAndInterruptible)
	case *expr.Not:
		return p.normalize(x.Arg)
	case *expr.IsNull:
		if x.Arg.Type().Kind() != datum.KindRecord { // a record may be neither NULL nor NOT NULL
			return expr.NewIsNull(x.Arg, !x.Not)
		}
	case *expr.Call:
		if op := negatedOperators[x.Op]; op != "" && len(x.Args) == 2 && isSafeComparison(op, x.Args[0]) && !expr.HasRoutine(x) {
			if opposite, err := expr.NewOperator(op, x.Args[0], x.Args[1]); err == nil {
				return opposite, nil
			}
		}
	}
	return expr.NewNot(x)
}
