package optimize

import (
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

// To compare values of different types, the binder may cast the column instead of the value. If that cast does not keep
// the order of the key encoding (see keepsOrder), a weaker comparison on the column itself can still select a key range.

// uncastComparison returns a comparison of an uncast column that is true whenever e is, or nil if there is none.
func uncastComparison(e expr.Expr) expr.Expr {
	var out expr.Expr
	var err error
	switch e := e.(type) {
	case *expr.Call:
		if len(e.Args) != 2 {
			return nil
		}
		op, cast, value := e.Op, e.Args[0], e.Args[1]
		if expr.HasColumns(value) {
			op, cast, value = commuteOperator(op), value, cast
		}
		column, as, ordered := castColumn(cast)
		switch {
		case column == nil || !isRuntimeConstant(value):
			return nil
		case ordered && (op == "<" || op == ">"): // the value may be rounded
			op += "="
		case op != "=" && !(ordered && (op == "<=" || op == ">=")):
			return nil
		}
		if value, err = expr.NewCast(value, cast.Type()); err == nil {
			value, err = expr.NewCast(value, as)
		}
		if err == nil {
			out, err = expr.NewOperator(op, column, value)
		}
	case *expr.AnyAll:
		column, as, _ := castColumn(e.Left)
		if column == nil || e.All || e.Op != "=" || !isRuntimeConstant(e.Array) {
			return nil
		}
		list, _ := as.Array()
		if out, err = expr.NewCast(e.Array, list); err == nil {
			out, err = expr.NewAnyAll(column, "=", out, false)
		}
	}
	if err != nil {
		return nil
	}
	return out
}

// castColumn returns the column that x casts, and the type to which a value must be converted in order to be compared with
// the column itself. If ordered is false, that works only for equality. The column is nil if x is no such cast.
func castColumn(x expr.Expr) (column *expr.Column, as datum.Type, ordered bool) {
	cast, ok := x.(*expr.Cast)
	if !ok || cast.Typ.Mod >= 0 {
		return nil, as, false
	}
	if column, ok = cast.Arg.(*expr.Column); !ok {
		return nil, as, false
	}
	switch from := column.Typ; {
	case cast.Typ.Is(datum.Text) && (from.Is(datum.CIText) || from.Is(datum.Char)):
		return column, from.WithMod(-1), false
	case cast.Typ.Is(datum.Float8) && (from.Is(datum.Int2) || from.Is(datum.Int4)): // numeric keeps 15 digits of a float8
		return column, datum.Numeric, true
	}
	return nil, as, false
}
