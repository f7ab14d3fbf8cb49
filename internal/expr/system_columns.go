package expr

import "github.com/ssmr/ssmr/internal/datum"

// RowKey returns the key column if x is the ctid of a table with a single-column primary key. Otherwise it returns
// nil.
func RowKey(x Expr) Expr {
	if c, ok := x.(*Call); ok && c.Fn.Name == "row_key" && len(c.Args) == 1 {
		return c.Args[0]
	}
	return nil
}

// RowValue builds an expression that decodes a tid into the value of a single-column primary key. The parameter
// column is the type of the key column. If tid is an array, the result is an array of key values.
func RowValue(tid Expr, column datum.Type) (Expr, error) {
	if k := RowKey(tid); k != nil && k.Type().Is(column) {
		return k, nil
	}
	like := NewConst(datum.Null, base(column))
	if tid.Type().IsArray() {
		return NewFunction("row_values", tid, like)
	}
	return NewFunction("row_value", tid, like)
}

// ctidToKeyComparison rewrites the operands of ctid = value into a comparison on the primary key, so that the row
// can be looked up by key. It returns other operands unchanged.
func ctidToKeyComparison(op string, l, r Expr) (Expr, Expr) {
	if op != "=" || l == nil {
		return l, r
	}
	k := RowKey(l)
	if k == nil {
		if k = RowKey(r); k == nil {
			return l, r
		}
		l, r = r, l
	}
	if r.Type() == datum.Unknown {
		tid, err := Coerce(r, datum.TID, Implicit)
		if err != nil {
			return l, r // operator resolution will report the error
		}
		r = tid
	}
	if !r.Type().Is(datum.TID) {
		return l, r
	}
	v, err := RowValue(r, k.Type())
	if err != nil {
		return l, r
	}
	return k, v
}
