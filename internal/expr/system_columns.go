package expr

import (
	"cmp"
	"github.com/ssmr/ssmr/internal/datum"
)

// rowFunctions returns the internal functions that compute PostgreSQL's system columns, and the tid comparisons.
func rowFunctions() []functionDef {
	return []functionDef{
		{90200, "row_key", "...any", "tid", "n", generalFn(rowKey)},
		{90201, "row_value", "tid,anyelement", "anyelement", "n", generalFn(rowValue)},
		{90202, "row_values", "_tid,anyelement", "anyarray", "n", generalFn(rowValues)},
		{90203, "row_version", "int8", "xid", "", fn1(rowVersion)},
		{1292, "tideq", "tid,tid", "bool", "", opEq},
		{1265, "tidne", "tid,tid", "bool", "", opNe},
		{2791, "tidlt", "tid,tid", "bool", "", opLt},
		{2793, "tidle", "tid,tid", "bool", "", opLe},
		{2790, "tidgt", "tid,tid", "bool", "", opGt},
		{2792, "tidge", "tid,tid", "bool", "", opGe},
	}
}

// rowKey computes ctid, which in ssmr is the encoded primary key. The arguments are the key columns.
func rowKey(env *Env, c *Call, a []datum.Datum) (datum.Datum, error) {
	var key []byte
	for i := range a {
		if a[i].IsNull() { // a NULL-extended row of an outer join
			return datum.Null, nil
		}
		if datum.TupleBytes(a[i:i+1]) > pieceBytes {
			return datum.Null, tooLarge() // longer than any valid key
		}
		err := env.Spend(2 * weight(&a[i]))
		if err == nil {
			key, err = datum.AppendKey(key, a[i], c.Args[i].Type())
		}
		if err != nil {
			return datum.Null, err
		}
	}
	return datum.NewBytes(key), nil
}

// rowValue decodes a tid as a single-column key that has the type of the second argument. It returns NULL if the
// tid is not such a key.
func rowValue(env *Env, c *Call, a []datum.Datum) (datum.Datum, error) {
	if a[0].IsNull() || len(a[0].ByteString()) > pieceBytes { // longer than any valid key
		return datum.Null, nil
	}
	v, rest, err := datum.DecodeKeyPart([]byte(a[0].ByteString()), c.Typ)
	if err != nil || len(rest) > 0 {
		return datum.Null, nil
	}
	return v, env.Spend(weight(&v))
}

func rowValues(env *Env, c *Call, a []datum.Datum) (datum.Datum, error) {
	if a[0].IsNull() {
		return datum.Null, nil
	}
	elem, _ := c.Typ.Elem()
	of := &Call{Typ: elem}
	list, err := env.allocElements(len(a[0].Array().Elems))
	for _, tid := range a[0].Array().Elems {
		if err != nil {
			return datum.Null, err
		}
		var v datum.Datum
		v, err = rowValue(env, of, []datum.Datum{tid})
		list, err = append(list, v), cmp.Or(err, env.Spend(callWork))
	}
	return datum.NewArray(elem, list), err
}

// rowVersion computes xmin, a number that changes with each write of the row. It avoids 0 to 2, which have special
// meanings in PostgreSQL.
func rowVersion(revision datum.Datum) (datum.Datum, error) {
	return datum.NewInt(max(int64(uint32(revision.Int())), 3)), nil
}

// RowKey returns the key column if x is the ctid of a table with a single-column primary key. Otherwise it returns
// nil.
func RowKey(x Expr) Expr {
	if c, ok := x.(*Call); ok && c.Fn.Name == "row_key" && len(c.Args) == 1 {
		return c.Args[0]
	}
	return nil
}

// RowValue builds an expression that decodes a tid into the value of a single-column primary key of type column. If
// tid is an array, the result is an array of key values.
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
