package optimize

import (
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
)

// negatedOperators maps each comparison to the one with the opposite result.
var negatedOperators = map[string]string{"=": "<>", "<>": "=", "<": ">=", ">=": "<", ">": "<=", "<=": ">"}

// removeNots turns terms such as NOT (a > 1 AND b IS NULL) into a <= 1 OR b IS NOT NULL, which keys and indexes can serve.
// The result has the same value as x.
func (p *Planner) removeNots(x expr.Expr) (expr.Expr, error) {
	switch x := x.(type) {
	case *expr.And:
		return p.mapTerms(x, x.Args, p.removeNots, expr.NewAndInterruptible)
	case *expr.Or:
		return p.mapTerms(x, x.Args, p.removeNots, expr.NewOrInterruptible)
	case *expr.Not:
		if !expr.HasSubquery(x) && expr.HasColumns(x) {
			return p.negate(x.Arg)
		}
	}
	return x, nil
}

// negate returns NOT x, with the NOT moved as far inward as possible.
func (p *Planner) negate(x expr.Expr) (expr.Expr, error) {
	switch x := x.(type) {
	case *expr.And:
		return p.mapTerms(x, x.Args, p.negate, expr.NewOrInterruptible)
	case *expr.Or:
		return p.mapTerms(x, x.Args, p.negate, expr.NewAndInterruptible)
	case *expr.Not:
		return p.removeNots(x.Arg)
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
