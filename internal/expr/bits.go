package expr

import (
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// bitFunctions returns the bit string functions, with their OIDs, types and properties from PostgreSQL 15's
// pg_proc. A bit string is stored with one byte per digit, so several functions reuse the bytea implementation.
func bitFunctions() []functionDef {
	return []functionDef{
		{6162, "bit_count", "bit", "int8", "", fn1(bitsSet)},
		{1812, "bit_length", "bit", "int4", "", fn1(byteLen)},
		{1673, "bitand", "bit,bit", "bit", "", bitsBitwise("AND")},
		{1679, "bitcat", "varbit,varbit", "varbit", "", meteredFn2(byteCat)},
		{1596, "bitcmp", "bit,bit", "int4", "", fn2(enumCompare)},
		{1581, "biteq", "bit,bit", "bool", "", opEq},
		{1592, "bitge", "bit,bit", "bool", "", opGe},
		{1593, "bitgt", "bit,bit", "bool", "", opGt},
		{1594, "bitle", "bit,bit", "bool", "", opLe},
		{1595, "bitlt", "bit,bit", "bool", "", opLt},
		{1582, "bitne", "bit,bit", "bool", "", opNe},
		{1676, "bitnot", "bit", "bit", "", meteredFn1(bitsNot)},
		{1674, "bitor", "bit,bit", "bit", "", bitsBitwise("OR")},
		{1677, "bitshiftleft", "bit,int4", "bit", "", meteredFn2(func(env *Env, a, n datum.Datum) (datum.Datum, error) {
			return bitsShift(env, a, n.Int())
		})},
		{1678, "bitshiftright", "bit,int4", "bit", "", meteredFn2(func(env *Env, a, n datum.Datum) (datum.Datum, error) {
			return bitsShift(env, a, -n.Int())
		})},
		{1675, "bitxor", "bit,bit", "bit", "", bitsBitwise("XOR")},
		{3032, "get_bit", "bit,int4", "int4", "", fn2(bitAt)},
		{1681, "length", "bit", "int4", "", fn1(byteLen)},
		{1682, "octet_length", "bit", "int4", "", fn1(func(a datum.Datum) (datum.Datum, error) {
			return datum.NewInt(int64(len(a.ByteString())+7) / 8), nil
		})},
		{3030, "overlay", "bit,bit,int4,int4", "bit", "", generalFn(byteOverlay)},
		{3031, "overlay", "bit,bit,int4", "bit", "", generalFn(byteOverlay)},
		{1698, "position", "bit,bit", "int4", "", meteredFn2(bitsPosition)},
		{3033, "set_bit", "bit,int4,int4", "bit", "", meteredFn3(setBitAt)},
		{1680, "substring", "bit,int4,int4", "bit", "", fn3(byteSubstr)},
		{1699, "substring", "bit,int4", "bit", "", fn2(byteSubstrFrom)},
		{1672, "varbitcmp", "varbit,varbit", "int4", "", fn2(enumCompare)},
		{1666, "varbiteq", "varbit,varbit", "bool", "", opEq},
		{1668, "varbitge", "varbit,varbit", "bool", "", opGe},
		{1669, "varbitgt", "varbit,varbit", "bool", "", opGt},
		{1670, "varbitle", "varbit,varbit", "bool", "", opLe},
		{1671, "varbitlt", "varbit,varbit", "bool", "", opLt},
		{1667, "varbitne", "varbit,varbit", "bool", "", opNe},
	}
}

// bitsOfInt returns the lowest n bits of v in two's complement. It returns one bit if the type specifies no length
// (n < 1).
func bitsOfInt(env *Env, v int64, n int) (datum.Datum, error) {
	n = max(n, 1)
	w := textWriter{env: env}
	w.ensureCapacity(n)
	w.repeat(strconv.FormatInt(v>>63&1, 2), int64(n-64))
	for i := min(n, 64) - 1; i >= 0; i-- {
		w.byte('0' + byte(v>>i&1))
	}
	return w.bytes()
}

// intOfBits returns a cast that reads up to size bits as a two's complement integer.
func intOfBits(size int) castFunction {
	return func(_ *Env, v datum.Datum) (datum.Datum, error) {
		s := v.ByteString()
		if len(s) > size {
			return datum.Null, rangeError(map[int]string{32: "integer", 64: "bigint"}[size])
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

func bitsBitwise(name string) meteredFn2 {
	op := bitwise[name]
	return func(env *Env, a, b datum.Datum) (datum.Datum, error) {
		if len(a.ByteString()) != len(b.ByteString()) {
			return datum.Null, pgerror.New(pgerror.StringDataLengthMismatch, "cannot %s bit strings of different sizes", name)
		}
		return env.combineBits(a.ByteString(), b.ByteString(), op)
	}
}

// combineBits applies op to the corresponding digits of two bit strings of equal length.
func (e *Env) combineBits(a, b string, op func(a, b byte) byte) (datum.Datum, error) {
	v, err := e.mapText(a, 4, func(piece string) string {
		out := []byte(piece)
		for i := range out {
			out[i] = op(out[i], b[i])
		}
		b = b[len(piece):]
		return string(out)
	})
	return datum.NewByteString(v.Text()), err
}

// startBitStrings returns the accumulator constructor for bit_and, bit_or or bit_xor over bit strings.
func startBitStrings(name string) func(*Env, *Aggregate) Accumulator {
	return func(env *Env, _ *Aggregate) Accumulator {
		op := bitsBitwise(name)
		return &reduceAgg{step: func(s, v datum.Datum) (datum.Datum, error) { return op(env, s, v) }}
	}
}

func bitsNot(env *Env, a datum.Datum) (datum.Datum, error) {
	return env.combineBits(a.ByteString(), a.ByteString(), func(a, _ byte) byte { return a ^ '0' ^ '1' })
}

// bitsShift shifts a bit string left by n, or right if n is negative, and fills with zeros.
func bitsShift(env *Env, a datum.Datum, n int64) (datum.Datum, error) {
	s, w := a.ByteString(), textWriter{env: env}
	size := int64(len(s))
	n = max(min(n, size), -size)
	w.ensureCapacity(len(s))
	w.repeat("0", -n)
	w.write(s[max(n, 0) : size+min(n, 0)])
	w.repeat("0", n)
	return w.bytes()
}

func bitsPosition(env *Env, a, sub datum.Datum) (datum.Datum, error) {
	if a.ByteString() == "" {
		return datum.NewInt(0), nil
	}
	return bytePosition(env, a, sub)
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

func setBitAt(env *Env, a, n, v datum.Datum) (datum.Datum, error) {
	s := a.ByteString()
	if err := bitIndex(s, n.Int()); err != nil {
		return datum.Null, err
	}
	if v.Int() != 0 && v.Int() != 1 {
		return datum.Null, pgerror.New(pgerror.InvalidParameterValue, "new bit must be 0 or 1")
	}
	out, err := env.concat(s[:n.Int()], strconv.FormatInt(v.Int(), 10), s[n.Int()+1:])
	return datum.NewByteString(out), err
}
