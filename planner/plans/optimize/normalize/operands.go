package normalize

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/index"
)

// UnderlyingColumn returns the column that x refers to, ignoring casts that preserve order and equality. It returns
// nil if x is not a column.
func UnderlyingColumn(x expr.Expr) *expr.Column {
	column, _ := WithoutWidening(x).(*expr.Column)
	return column
}

// WithoutWidening returns x without the outer casts that preserve order and equality.
func WithoutWidening(x expr.Expr) expr.Expr {
	for {
		cast, ok := x.(*expr.Cast)
		if !ok || !KeepsOrder(cast.Arg.Type(), cast.Typ) {
			return x
		}
		x = cast.Arg
	}
}

// KeepsOrder reports whether a cast never fails and maps distinct values to distinct values in the same order.
func KeepsOrder(from, to datum.Type) bool {
	if to.Mod >= 0 {
		return false
	}
	width := func(t datum.Type) int {
		switch {
		case t.Is(datum.Int2):
			return 1
		case t.Is(datum.Int4):
			return 2
		case t.Is(datum.Int8):
			return 3
		case t.Is(datum.Numeric):
			return 4
		}
		return 0
	}
	if f, t := width(from), width(to); f > 0 && t > 0 {
		return f <= t
	}
	isText := func(t datum.Type) bool { return t.Is(datum.Text) || t.Is(datum.Varchar) }
	return (isText(from) || from.Is(datum.Name)) && isText(to)
}

// IsRuntimeConstant reports whether e has a single value throughout one execution.
func IsRuntimeConstant(e expr.Expr) bool {
	return !expr.HasColumns(e) && expr.VolatilityOf(e) != expr.Volatile
}

// KeyColumn returns the position in t's primary key of the column that e refers to, ignoring casts that preserve
// order and equality.
func KeyColumn(t *catalog.Table, e expr.Expr) (int, bool) {
	c := UnderlyingColumn(e)
	if c == nil {
		return 0, false
	}
	i := slices.Index(t.PrimaryKey, c.Index)
	return i, i >= 0
}

// RespectsEquality reports whether cond has the same result for all rows that are equal. That is not the case if it
// looks at the representation of a value, as x::text = '1.0' does for a numeric.
func RespectsEquality(cond expr.Expr) bool {
	inexact := func(x expr.Expr) int {
		if c, ok := x.(*expr.Column); ok && !index.Exact(c.Typ) {
			return 1
		}
		return 0
	}
	uses := 0 // references to inexact columns, other than as operands of comparisons
	expr.Walk(cond, func(x expr.Expr) bool {
		switch x := x.(type) {
		case *expr.Column:
			uses += inexact(x)
		case *expr.Call:
			if len(x.Args) == 2 && IsSafeComparison(x.Op, x.Args[0]) {
				uses -= inexact(x.Args[0]) + inexact(x.Args[1])
			}
		case *expr.AnyAll:
			if IsSafeComparison(x.Op, x.Left) {
				uses -= inexact(x.Left)
			}
		case *expr.In:
			uses -= inexact(x.Left)
		case *expr.Between:
			uses -= inexact(x.Arg)
		case *expr.IsNull:
			uses -= inexact(x.Arg)
		}
		return expr.HasColumns(x)
	})
	return uses == 0
}

// IsSmallExpr reports whether x is small enough to be copied many times.
func IsSmallExpr(x expr.Expr) bool { return FitsNodeLimit(x, maxPulledUpSize) }

// maxPulledUpSize is the maximum number of nodes in an output column of a pulled-up subquery. The expression may be
// copied many times into the enclosing query.
const maxPulledUpSize = 24

// FitsNodeLimit reports whether x has no subquery and no more than limit nodes.
func FitsNodeLimit(x expr.Expr, limit int) bool {
	size := 0
	expr.Walk(x, func(e expr.Expr) bool {
		size++
		if _, ok := e.(*expr.Subquery); ok {
			size += limit
		}
		return size <= limit
	})
	return size <= limit
}

// ReadsOnly reports whether x reads no column but the given one.
func ReadsOnly(x expr.Expr, column *expr.Column) bool {
	only := true
	expr.Walk(x, func(x expr.Expr) bool {
		c, ok := x.(*expr.Column)
		only = only && (!ok || c.Index == column.Index)
		return only
	})
	return only
}

// UsesParams reports whether x contains one of params.
func UsesParams(x expr.Expr, params []*expr.Param) bool {
	found := false
	expr.Walk(x, func(x expr.Expr) bool {
		p, ok := x.(*expr.Param)
		found = found || ok && slices.Contains(params, p)
		return !found
	})
	return found
}

// HasOuterParam reports whether x, which may be nil, uses a value from an outer row.
func HasOuterParam(x expr.Expr) bool { return HasOuterParamFrom(x, 0) }

// HasOuterParamFrom is like HasOuterParam, but ignores the parameters whose index is below first.
func HasOuterParamFrom(x expr.Expr, first int) (found bool) {
	if x == nil {
		return false
	}
	expr.Walk(x, func(x expr.Expr) bool {
		p, ok := x.(*expr.Param)
		found = found || ok && p.Outer && p.Index >= first
		return !found && expr.HasParams(x)
	})
	return found
}

// IsMovable reports whether a condition may be copied and evaluated for other rows than the query specifies. A
// subquery qualifies if it is uncorrelated, because it then runs once however often it is mentioned.
func IsMovable(cond expr.Expr) bool {
	return expr.VolatilityOf(cond) != expr.Volatile && (!expr.HasSubquery(cond) || CanPushDown(cond))
}

// TypesOf returns the type of each expression.
func TypesOf(list ...expr.Expr) []datum.Type {
	out := make([]datum.Type, len(list))
	for i, x := range list {
		out[i] = x.Type()
	}
	return out
}

// OneRow returns the count of LIMIT 1.
func OneRow() expr.Expr { return expr.NewConst(datum.NewInt(1), datum.Int8) }
