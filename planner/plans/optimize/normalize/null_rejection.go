package normalize

import "github.com/ssmr/ssmr/internal/sql/expr"

// RejectsNulls reports whether e is certain to be false or NULL when all the columns selected by the pick callback
// are NULL. If so, an outer join below e that NULL-extends those columns is equivalent to an inner join.
func RejectsNulls(e expr.Expr, pick func(column int) bool) bool {
	switch e := e.(type) {
	case *expr.And:
		for _, a := range e.Args {
			if RejectsNulls(a, pick) {
				return true
			}
		}
		return false
	case *expr.Or:
		for _, a := range e.Args {
			if !RejectsNulls(a, pick) {
				return false
			}
		}
		return true
	case *expr.IsNull:
		return e.Not && PropagatesNull(e.Arg, pick)
	case *expr.AnyAll:
		if !e.All && e.Fn.Strict && PropagatesNull(e.Left, pick) {
			return true
		}
	case *expr.RowCompare:
		return PropagatesNull(e.Left[0], pick) || PropagatesNull(e.Right[0], pick)
	case *expr.Const:
		return NeverTrue(e)
	}
	return PropagatesNull(e, pick)
}

// PropagatesNull reports whether e is certain to be NULL if all the columns that pick selects are NULL.
func PropagatesNull(e expr.Expr, pick func(column int) bool) bool {
	switch e := e.(type) {
	case *expr.Const:
		return e.Value.IsNull()
	case *expr.Column:
		return pick(e.Index)
	case *expr.Cast:
		return PropagatesNull(e.Arg, pick)
	case *expr.Call:
		if !e.Fn.Strict {
			return false
		}
		for _, a := range e.Args {
			if PropagatesNull(a, pick) {
				return true
			}
		}
	case *expr.Not:
		return PropagatesNull(e.Arg, pick)
	case *expr.In:
		return PropagatesNull(e.Left, pick) || len(e.List) == 1 && PropagatesNull(e.List[0], pick)
	case *expr.AnyAll:
		return e.Fn.Strict && PropagatesNull(e.Array, pick)
	}
	return false
}
