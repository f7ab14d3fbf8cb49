package optimize

import "github.com/ssmr/ssmr/internal/sql/expr"

// rejectsNulls reports whether e is certain to be false or NULL when all the columns selected by the pick callback
// are NULL. If so, an outer join below e that NULL-extends those columns is equivalent to an inner join.
func rejectsNulls(e expr.Expr, pick func(column int) bool) bool {
	switch e := e.(type) {
	case *expr.And:
		for _, a := range e.Args {
			if rejectsNulls(a, pick) {
				return true
			}
		}
		return false
	case *expr.Or:
		for _, a := range e.Args {
			if !rejectsNulls(a, pick) {
				return false
			}
		}
		return true
	case *expr.IsNull:
		return e.Not && propagatesNull(e.Arg, pick)
	case *expr.AnyAll:
		if !e.All && e.Fn.Strict && propagatesNull(e.Left, pick) {
			return true
		}
	case *expr.RowCompare:
		return propagatesNull(e.Left[0], pick) || propagatesNull(e.Right[0], pick)
	case *expr.Const:
		return neverTrue(e)
	}
	return propagatesNull(e, pick)
}

// propagatesNull reports whether e is certain to be NULL if all the columns that pick selects are NULL.
func propagatesNull(e expr.Expr, pick func(column int) bool) bool {
	switch e := e.(type) {
	case *expr.Const:
		return e.Value.IsNull()
	case *expr.Column:
		return pick(e.Index)
	case *expr.Cast:
		return propagatesNull(e.Arg, pick)
	case *expr.Call:
		if !e.Fn.Strict {
			return false
		}
		for _, a := range e.Args {
			if propagatesNull(a, pick) {
				return true
			}
		}
	case *expr.Not:
		return propagatesNull(e.Arg, pick)
	case *expr.In:
		return propagatesNull(e.Left, pick) || len(e.List) == 1 && propagatesNull(e.List[0], pick)
	case *expr.AnyAll:
		return e.Fn.Strict && propagatesNull(e.Array, pick)
	}
	return false
}
