package optimize

import "github.com/ssmr/ssmr/internal/expr"

// rejectsNulls reports whether e cannot be true if all the columns that pick selects are NULL. An outer join that
// NULL-extends those columns below such a condition is equivalent to an inner join.
func rejects(e expr.Expr, pick func(column int) bool) bool {
	switch e := e.(type) {
	case *expr.And:
		for _, a := range e.Args {
			if rejects(a, pick) {
				return true
			}
		}
		return false
	case *expr.Or:
		for _, a := range e.Args {
			if !rejects(a, pick) {
				return false
			}
		}
		return true
	case *expr.IsNull:
		return e.Not && isNull(e.Arg, pick)
	case *expr.AnyAll:
		if !e.All && e.Fn.Strict && isNull(e.Left, pick) {
			return true
		}
	case *expr.Const:
		return e.Value.IsNull() || !e.Value.Bool()
	}
	return isNull(e, pick)
}

// propagatesNull reports whether e is certain to be NULL if all the columns that pick selects are NULL.
func isNull(e expr.Expr, pick func(column int) bool) bool {
	switch e := e.(type) {
	case *expr.Const:
		return e.Value.IsNull()
	case *expr.Column:
		return pick(e.Index)
	case *expr.Cast:
		return isNull(e.Arg, pick)
	case *expr.Call:
		if !e.Fn.Strict {
			return false
		}
		for _, a := range e.Args {
			if isNull(a, pick) {
				return true
			}
		}
	case *expr.Not:
		return isNull(e.Arg, pick)
	case *expr.In:
		return isNull(e.Left, pick)
	case *expr.AnyAll:
		return e.Fn.Strict && isNull(e.Array, pick)
	}
	return false
}
