package bitfn

import (
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/mathfn"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/expr/textfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// Functions returns the bit string functions, with their OIDs, types and properties from PostgreSQL 15's
// pg_proc. A bit string is stored with one byte per digit, so several functions reuse the bytea implementation.
func Functions() []sqlfn.Def {
	return []sqlfn.Def{
		sqlfn.Define(6162, "bit_count", "bit", "int8", "", bitsSet),
		sqlfn.Define(1812, "bit_length", "bit", "int4", "", textfn.ByteLen),
		sqlfn.Define(1673, "bitand", "bit,bit", "bit", "", Bitwise("AND")),
		sqlfn.Define(1679, "bitcat", "varbit,varbit", "varbit", "", textfn.ByteCat),
		sqlfn.Define(1596, "bitcmp", "bit,bit", "int4", "", sqlfn.CompareValues),
		sqlfn.Define(1581, "biteq", "bit,bit", "bool", "", sqlfn.OpEq),
		sqlfn.Define(1592, "bitge", "bit,bit", "bool", "", sqlfn.OpGe),
		sqlfn.Define(1593, "bitgt", "bit,bit", "bool", "", sqlfn.OpGt),
		sqlfn.Define(1594, "bitle", "bit,bit", "bool", "", sqlfn.OpLe),
		sqlfn.Define(1595, "bitlt", "bit,bit", "bool", "", sqlfn.OpLt),
		sqlfn.Define(1582, "bitne", "bit,bit", "bool", "", sqlfn.OpNe),
		sqlfn.Define(1676, "bitnot", "bit", "bit", "", bitsNot),
		sqlfn.Define(1674, "bitor", "bit,bit", "bit", "", Bitwise("OR")),
		sqlfn.Define(1677, "bitshiftleft", "bit,int4", "bit", "", sqlfn.MeteredFn2(func(env *sqlfn.Env, a, n datum.Datum) (datum.Datum, error) {
			return bitsShift(env, a, n.Int())
		})),
		sqlfn.Define(1678, "bitshiftright", "bit,int4", "bit", "", sqlfn.MeteredFn2(func(env *sqlfn.Env, a, n datum.Datum) (datum.Datum, error) {
			return bitsShift(env, a, -n.Int())
		})),
		sqlfn.Define(1675, "bitxor", "bit,bit", "bit", "", Bitwise("XOR")),
		sqlfn.Define(3032, "get_bit", "bit,int4", "int4", "", bitAt),
		sqlfn.Define(1681, "length", "bit", "int4", "", textfn.ByteLen),
		sqlfn.Define(1682, "octet_length", "bit", "int4", "", sqlfn.Fn1(func(a datum.Datum) (datum.Datum, error) {
			return datum.NewInt(int64(len(a.ByteString())+7) / 8), nil
		})),
		sqlfn.Define(3030, "overlay", "bit,bit,int4,int4", "bit", "", textfn.ByteOverlay),
		sqlfn.Define(3031, "overlay", "bit,bit,int4", "bit", "", textfn.ByteOverlay),
		sqlfn.Define(1698, "position", "bit,bit", "int4", "", bitsPosition),
		sqlfn.Define(3033, "set_bit", "bit,int4,int4", "bit", "", setBitAt),
		sqlfn.Define(1680, "substring", "bit,int4,int4", "bit", "", textfn.ByteSubstr),
		sqlfn.Define(1699, "substring", "bit,int4", "bit", "", textfn.ByteSubstrFrom),
		sqlfn.Define(1672, "varbitcmp", "varbit,varbit", "int4", "", sqlfn.CompareValues),
		sqlfn.Define(1666, "varbiteq", "varbit,varbit", "bool", "", sqlfn.OpEq),
		sqlfn.Define(1668, "varbitge", "varbit,varbit", "bool", "", sqlfn.OpGe),
		sqlfn.Define(1669, "varbitgt", "varbit,varbit", "bool", "", sqlfn.OpGt),
		sqlfn.Define(1670, "varbitle", "varbit,varbit", "bool", "", sqlfn.OpLe),
		sqlfn.Define(1671, "varbitlt", "varbit,varbit", "bool", "", sqlfn.OpLt),
		sqlfn.Define(1667, "varbitne", "varbit,varbit", "bool", "", sqlfn.OpNe),
	}
}

// FromInt returns a bit string of the lowest n bits of v, in two's complement. If n < 1, which means that the target
// type specifies no length, it returns one bit.
func FromInt(env *sqlfn.Env, v int64, n int) (datum.Datum, error) {
	n = max(n, 1)
	w := sqlfn.TextBuilder{Env: env}
	w.EnsureCapacity(n)
	w.Repeat(strconv.FormatInt(v>>63&1, 2), int64(n-64))
	for i := min(n, 64) - 1; i >= 0; i-- {
		w.Byte('0' + byte(v>>i&1))
	}
	return w.Bytes()
}

// ToInt returns a cast that reads up to size bits as a two's complement integer.
func ToInt(size int) sqlfn.MeteredFn1 {
	return func(_ *sqlfn.Env, v datum.Datum) (datum.Datum, error) {
		s := v.ByteString()
		if len(s) > size {
			return datum.Null, mathfn.RangeError(map[int]string{32: "integer", 64: "bigint"}[size])
		}
		n, _ := strconv.ParseUint("0"+s, 2, 64)
		if size == 32 {
			return datum.NewInt(int64(int32(n))), nil
		}
		return datum.NewInt(int64(n)), nil
	}
}

func bitsSet(v datum.Datum) (datum.Datum, error) {
	return datum.NewInt(int64(strings.Count(v.ByteString(), "1"))), nil
}

// bitwise maps operator names to operations on the digits '0' and '1'.
var bitwise = map[string]func(a, b byte) byte{
	"AND": func(a, b byte) byte { return a & b },
	"OR":  func(a, b byte) byte { return a | b },
	"XOR": func(a, b byte) byte { return a ^ b | '0' },
}

// Bitwise returns the implementation of the named bitwise operation on two bit strings of equal length.
func Bitwise(name string) sqlfn.MeteredFn2 {
	op := bitwise[name]
	return func(env *sqlfn.Env, a, b datum.Datum) (datum.Datum, error) {
		if len(a.ByteString()) != len(b.ByteString()) {
			return datum.Null, pgerror.New(pgerror.StringDataLengthMismatch, "cannot %s bit strings of different sizes", name)
		}
		return combineBits(env, a.ByteString(), b.ByteString(), op)
	}
}

// combineBits applies op to the corresponding digits of two bit strings of equal length.
func combineBits(e *sqlfn.Env, a, b string, op func(a, b byte) byte) (datum.Datum, error) {
	v, err := e.MapText(a, 4, func(piece string) string {
		out := []byte(piece)
		for i := range out {
			out[i] = op(out[i], b[i])
		}
		b = b[len(piece):]
		return string(out)
	})
	return datum.NewByteString(v.Text()), err
}

func bitsNot(env *sqlfn.Env, a datum.Datum) (datum.Datum, error) {
	return combineBits(env, a.ByteString(), a.ByteString(), func(a, _ byte) byte { return a ^ '0' ^ '1' })
}

// bitsShift shifts a bit string left by n, or right if n is negative, and fills with zeros.
func bitsShift(env *sqlfn.Env, a datum.Datum, n int64) (datum.Datum, error) {
	s, w := a.ByteString(), sqlfn.TextBuilder{Env: env}
	size := int64(len(s))
	n = max(min(n, size), -size)
	w.EnsureCapacity(len(s))
	w.Repeat("0", -n)
	w.Write(s[max(n, 0) : size+min(n, 0)])
	w.Repeat("0", n)
	return w.Bytes()
}

func bitsPosition(env *sqlfn.Env, a, sub datum.Datum) (datum.Datum, error) {
	if a.ByteString() == "" {
		return datum.NewInt(0), nil
	}
	return textfn.BytePosition(env, a, sub)
}

func bitIndex(s string, n int64) error {
	if n < 0 || n >= int64(len(s)) {
		return pgerror.New(pgerror.ArraySubscriptError, "bit index %d out of valid range (0..%d)", n, len(s)-1)
	}
	return nil
}

func bitAt(a, n datum.Datum) (datum.Datum, error) {
	s := a.ByteString()
	if err := bitIndex(s, n.Int()); err != nil {
		return datum.Null, err
	}
	return datum.NewInt(int64(s[n.Int()] - '0')), nil
}

func setBitAt(env *sqlfn.Env, a, n, v datum.Datum) (datum.Datum, error) {
	s := a.ByteString()
	if err := bitIndex(s, n.Int()); err != nil {
		return datum.Null, err
	}
	if v.Int() != 0 && v.Int() != 1 {
		return datum.Null, pgerror.New(pgerror.InvalidParameterValue, "new bit must be 0 or 1")
	}
	out, err := env.Concat(s[:n.Int()], strconv.FormatInt(v.Int(), 10), s[n.Int()+1:])
	return datum.NewByteString(out), err
}
