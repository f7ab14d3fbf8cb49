package rowfn

import (
	"cmp"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
)

// rowFunctions returns the internal functions that compute PostgreSQL's system columns, and the tid comparisons.
func rowFunctions() []sqlfn.Def {
	return []sqlfn.Def{
		sqlfn.Define(90200, "row_key", "...any", "tid", "n", rowKey),
		sqlfn.Define(90201, "row_value", "tid,anyelement", "anyelement", "n", rowValue),
		sqlfn.Define(90202, "row_values", "_tid,anyelement", "anyarray", "n", rowValues),
		sqlfn.Define(90203, "row_version", "int8", "xid", "", rowVersion),
		sqlfn.Define(90280, "row_key_part", "tid,int4,...any", "tid", "n", rowKeyPart),
		sqlfn.Define(90281, "row_key_parts", "_tid,int4,...any", "_tid", "n", rowKeyParts),
		sqlfn.Define(1292, "tideq", "tid,tid", "bool", "", sqlfn.OpEq),
		sqlfn.Define(1265, "tidne", "tid,tid", "bool", "", sqlfn.OpNe),
		sqlfn.Define(2791, "tidlt", "tid,tid", "bool", "", sqlfn.OpLt),
		sqlfn.Define(2793, "tidle", "tid,tid", "bool", "", sqlfn.OpLe),
		sqlfn.Define(2790, "tidgt", "tid,tid", "bool", "", sqlfn.OpGt),
		sqlfn.Define(2792, "tidge", "tid,tid", "bool", "", sqlfn.OpGe),
	}
}

// rowKey computes ctid, which in ssmr is the encoded primary key. The arguments are the key columns.
func rowKey(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	var key []byte
	for i := range a {
		if a[i].IsNull() { // a NULL-extended row of an outer join
			return datum.Null, nil
		}
		if datum.TupleBytes(a[i:i+1]) > sqlfn.PieceBytes {
			return datum.Null, sqlfn.ErrTooLarge() // longer than any valid key
		}
		err := env.Spend(2 * sqlfn.Weight(&a[i]))
		if err == nil {
			key, err = datum.AppendKey(key, a[i], c.ArgType(i))
		}
		if err != nil {
			return datum.Null, err
		}
	}
	return datum.NewBytes(key), nil
}

// rowValue decodes a tid as a single-column key that has the type of the second argument. It returns NULL if the
// tid is not such a key.
func rowValue(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	return keyValue(env, a[0], c.Type())
}

func keyValue(env *sqlfn.Env, tid datum.Datum, t datum.Type) (datum.Datum, error) {
	if tid.IsNull() || len(tid.ByteString()) > sqlfn.PieceBytes { // longer than any valid key
		return datum.Null, nil
	}
	v, rest, err := datum.DecodeKeyPart([]byte(tid.ByteString()), t)
	if err != nil || len(rest) > 0 {
		return datum.Null, nil
	}
	return v, env.Spend(sqlfn.Weight(&v))
}

func rowValues(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	if a[0].IsNull() {
		return datum.Null, nil
	}
	elem, _ := c.Type().Elem()
	list, err := env.AllocElements(len(a[0].Array().Elems))
	for _, tid := range a[0].Array().Elems {
		if err != nil {
			return datum.Null, err
		}
		var v datum.Datum
		v, err = keyValue(env, tid, elem)
		list, err = append(list, v), cmp.Or(err, env.Spend(sqlfn.CallWork))
	}
	return datum.NewArray(elem, list), err
}

// rowKeyPart returns the encoding of one column of a key, whose position is the second argument. The remaining arguments
// have the types of the key columns. It returns NULL if the tid is not such a key.
func rowKeyPart(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	return keyPart(env, c, a[0], a)
}

func keyPart(env *sqlfn.Env, c sqlfn.Call, tid datum.Datum, a []datum.Datum) (datum.Datum, error) {
	if tid.IsNull() || a[1].IsNull() || len(tid.ByteString()) > sqlfn.PieceBytes {
		return datum.Null, nil
	}
	if err := env.Spend(sqlfn.CallWork + 2*sqlfn.Weight(&tid)); err != nil {
		return datum.Null, err
	}
	key, part := []byte(tid.ByteString()), datum.Null
	for i := range a[2:] {
		_, rest, err := datum.DecodeKeyPart(key, c.ArgType(2+i))
		if err != nil {
			return datum.Null, nil
		}
		if int64(i) == a[1].Int() {
			part = datum.NewBytes(key[:len(key)-len(rest)])
		}
		key = rest
	}
	if len(key) > 0 {
		return datum.Null, nil
	}
	return part, nil
}

// rowKeyParts applies rowKeyPart to each element of an array.
func rowKeyParts(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	if a[0].IsNull() {
		return datum.Null, nil
	}
	list, err := env.AllocElements(len(a[0].Array().Elems))
	for _, tid := range a[0].Array().Elems {
		if err != nil {
			return datum.Null, err
		}
		var part datum.Datum
		part, err = keyPart(env, c, tid, a)
		list = append(list, part)
	}
	return datum.NewArray(datum.TID, list), err
}

// rowVersion converts a number that is derived from a row's revision to xmin. It avoids 0 to 2, which have special
// meanings in PostgreSQL.
func rowVersion(revision datum.Datum) (datum.Datum, error) {
	return datum.NewInt(max(int64(uint32(revision.Int())), 3)), nil
}
