package expr

import "github.com/ssmr/ssmr/internal/sql/datum"

// RowKey returns the key column if x is the ctid of a table with a single-column primary key. Otherwise it returns
// nil.
func RowKey(x Expr) Expr {
	if columns := RowKeyColumns(x); len(columns) == 1 {
		return columns[0]
	}
	return nil
}

// RowKeyColumns returns the key columns if x is the ctid of a table. Otherwise it returns nil.
func RowKeyColumns(x Expr) []Expr {
	if c, ok := x.(*Call); ok && c.Fn.Name == "row_key" {
		return c.Args
	}
	return nil
}

// RowKeyPartOID identifies the function that RowValues uses for a key of several columns.
const RowKeyPartOID = 90280

// RowValues is like RowValue for a key of any number of columns, and returns one expression for each.
func RowValues(tid Expr, columns []datum.Type) ([]Expr, error) {
	name, args := "row_key_part", []Expr{tid, nil}
	if tid.Type().IsArray() {
		name = "row_key_parts"
	}
	for _, t := range columns {
		args = append(args, NewConst(datum.Null, base(t)))
	}
	values := make([]Expr, len(columns))
	for i, t := range columns {
		part, err := tid, error(nil)
		if len(columns) > 1 {
			args[1] = NewConst(datum.NewInt(int64(i)), datum.Int4)
			part, err = NewFunction(name, args...)
		}
		if err == nil {
			values[i], err = RowValue(part, t)
		}
		if err != nil {
			return nil, err
		}
	}
	return values, nil
}

// DecodedRowKey returns the tid that x decodes, if x is a result of RowValue or RowValues. Otherwise it returns nil.
func DecodedRowKey(x Expr) Expr {
	c, ok := x.(*Call)
	if !ok || c.Fn.Name != "row_value" {
		return nil
	}
	if part, ok := c.Args[0].(*Call); ok && part.Fn.ID == RowKeyPartOID {
		return part.Args[0]
	}
	return c.Args[0]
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
