package expr

import (
	"cmp"
	"github.com/ssmr/ssmr/internal/datum"
)

// rowFunctions is what PostgreSQL's system columns are computed by, and the comparisons of tid.
func rowFunctions() []fun {
	return []fun{
		{90200, "row_key", "...any", "tid", "n", fnx(rowKey)},
		{90201, "row_value", "tid,anyelement", "anyelement", "n", fnx(rowValue)},
		{90202, "row_values", "_tid,anyelement", "anyarray", "n", fnx(rowValues)},
		{90203, "row_version", "int8", "xid", "", fn1(rowVersion)},
		{1292, "tideq", "tid,tid", "bool", "", opEq},
		{1265, "tidne", "tid,tid", "bool", "", opNe},
		{2791, "tidlt", "tid,tid", "bool", "", opLt},
		{2793, "tidle", "tid,tid", "bool", "", opLe},
		{2790, "tidgt", "tid,tid", "bool", "", opGt},
		{2792, "tidge", "tid,tid", "bool", "", opGe},
	}
}

// rowKey is ctid: the primary key of a row, whose columns are the arguments.
func rowKey(env *Env, c *Call, a []datum.Datum) (datum.Datum, error) {
	var key []byte
	for i := range a {
		if a[i].IsNull() { // of an outer join
			return datum.Null, nil
		}
		if datum.TupleBytes(a[i:i+1]) > pieceBytes {
			return datum.Null, tooLarge() // no key is so long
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

// rowValue is the key of one column that a tid stands for, of the type of the other argument; NULL where it has none.
func rowValue(env *Env, c *Call, a []datum.Datum) (datum.Datum, error) {
	if a[0].IsNull() || len(a[0].ByteString()) > pieceBytes { // no key is so long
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
	list, err := env.elements(len(a[0].Array().Elems))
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

// rowVersion is xmin: a number that is another one after each write of the row. 0 to 2 mean something else in PostgreSQL.
func rowVersion(revision datum.Datum) (datum.Datum, error) {
	return datum.NewInt(max(int64(uint32(revision.Int())), 3)), nil
}

// RowKey returns the only column of the key that a ctid is of; nil where there are several, or x is no ctid.
func RowKey(x Expr) Expr {
	if c, ok := x.(*Call); ok && c.Fn.Name == "row_key" && len(c.Args) == 1 {
		return c.Args[0]
	}
	return nil
}

// RowValue is the value that a column of a key has in the row that a tid means, or an array of these where it is one.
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

// byKey brings a comparison of a ctid to one of the key itself, by which rows are found.
func byKey(op string, l, r Expr) (Expr, Expr) {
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
			return l, r // the operator will say why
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
