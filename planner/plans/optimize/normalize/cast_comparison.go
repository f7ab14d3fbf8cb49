package normalize

import (
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

// To compare values of different types, the binder may cast the column instead of the value. If that cast does not keep
// the order of the key encoding (see KeepsOrder), a weaker comparison on the column itself can still select a key range.

// Uncast returns a comparison of an uncast column that is true whenever c is, or false if there is none.
func (c Comparison) Uncast() (weaker Comparison, ok bool) {
	column, as, ordered := castColumn(c.Operand)
	if column == nil || c.Op != "=" && !(ordered && c.Side() != 0) {
		return weaker, false
	}
	weaker = Comparison{Operand: column, Op: c.Op}
	if c.Op == "<" || c.Op == ">" { // the value may be rounded
		weaker.Op += "="
	}
	var err error
	if c.Array != nil {
		list, _ := as.Array()
		weaker.Array, err = expr.NewCast(c.Array, list)
		return weaker, err == nil
	}
	for _, v := range c.Values {
		if v, err = expr.NewCast(v, c.Operand.Type()); err == nil {
			v, err = expr.NewCast(v, as)
		}
		if err != nil {
			return weaker, false
		}
		weaker.Values = append(weaker.Values, v)
	}
	return weaker, true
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
