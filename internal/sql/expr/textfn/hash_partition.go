package textfn

import (
	"encoding/binary"
	"math"
	"strings"

	"github.com/cockroachdb/apd/v3"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// A dump loads each partition of PARTITION BY HASH separately, so a row must have the same remainder as in PostgreSQL.

// PartitionHashFunctions returns the function that tests the bound of a hash partition.
func PartitionHashFunctions() []sqlfn.Def {
	return []sqlfn.Def{sqlfn.Define(5028, "satisfies_hash_partition", "oid,int4,int4,...any", "bool", "in", satisfiesHashPartition)}
}

// satisfiesHashPartition hashes the values by their own types, and therefore needs no table.
func satisfiesHashPartition(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	if a[0].IsNull() || a[1].IsNull() || a[2].IsNull() {
		return datum.NewBool(false), nil
	}
	modulus, remainder := a[1].Int(), a[2].Int()
	if remainder < 0 || remainder >= modulus {
		return datum.Null, pgerror.New(pgerror.InvalidParameterValue, "remainder for hash partition must be less than modulus")
	}
	h, err := PartitionHash(env, a[3:], func(i int) datum.Type { return c.ArgType(3 + i) })
	return datum.NewBool(h%uint64(modulus) == uint64(remainder)), err
}

// PartitionHash returns the hash of a key of PARTITION BY HASH. It fails for a type whose hash ssmr cannot reproduce, even if
// the value is NULL.
func PartitionHash(env *sqlfn.Env, key []datum.Datum, typeOf func(int) datum.Type) (sum uint64, _ error) {
	const step = 0x49a0f4dd15e5a8e3
	for i, v := range key {
		hash := hashOf(typeOf(i))
		if hash == nil {
			return 0, pgerror.NotSupported("PARTITION BY HASH on type %s", typeOf(i)).WithHint("Partition by an expression of an integer or text type.")
		}
		if v.IsNull() {
			continue
		}
		h, err := hash(env, v)
		if err != nil {
			return 0, err
		}
		sum ^= h + step + sum<<54 + sum>>7
	}
	return sum, nil
}

const partitionSeed = 0x7a5b22367996dcfd

// hashOf returns the hash function for the values of t, or nil if t is not supported.
func hashOf(t datum.Type) func(*sqlfn.Env, datum.Datum) (uint64, error) {
	switch {
	case t.Is(datum.Float4), t.Is(datum.Float8):
		return hashFloat
	case t.Is(datum.Numeric):
		return hashNumeric
	case t.Is(datum.TimeTZ):
		return hashTimeTZ
	}
	bytesOf := hashedBytes(t)
	if bytesOf == nil {
		return nil
	}
	return func(env *sqlfn.Env, v datum.Datum) (uint64, error) { return hashBytes(env, bytesOf(v), partitionSeed) }
}

// hashFloat gives both zeros the same hash, and likewise all NaNs.
func hashFloat(env *sqlfn.Env, v datum.Datum) (uint64, error) {
	const quietNaN = 0x7ff8 << 48
	bits := math.Float64bits(v.Float())
	switch {
	case v.Float() == 0:
		return partitionSeed, nil
	case math.IsNaN(v.Float()):
		bits = quietNaN
	}
	return hashBytes(env, string(binary.LittleEndian.AppendUint64(nil, bits)), partitionSeed)
}

// hashNumeric combines the significant digits in base 10,000 with the exponent of the first one. It ignores the sign.
func hashNumeric(env *sqlfn.Env, v datum.Datum) (uint64, error) {
	d := v.Numeric()
	switch {
	case d.Form != apd.Finite:
		return partitionSeed, nil
	case d.IsZero():
		return partitionSeed - 1, nil
	}
	decimals := d.Coeff.String() + "000"[:d.Exponent&3]
	decimals = "000"[:-len(decimals)&3] + decimals
	weight := int64(len(decimals)/4-1) + int64(d.Exponent>>2)
	for strings.HasSuffix(decimals, "0000") {
		decimals = decimals[:len(decimals)-4]
	}
	var digits []byte
	for ; decimals != ""; decimals = decimals[4:] {
		var digit uint16
		for _, c := range decimals[:4] {
			digit = 10*digit + uint16(c-'0')
		}
		digits = binary.LittleEndian.AppendUint16(digits, digit)
	}
	h, err := hashBytes(env, string(digits), partitionSeed)
	return h ^ uint64(weight), err
}

func hashTimeTZ(env *sqlfn.Env, v datum.Datum) (uint64, error) {
	micros, east := v.TimeTZ()
	ofTime, err := hashBytes(env, foldedInteger(micros), partitionSeed)
	if err != nil {
		return 0, err
	}
	ofZone, err := hashBytes(env, foldedInteger(int64(-east)), partitionSeed)
	return ofTime ^ ofZone, err
}

// hashedBytes returns the function that converts a value to the input of the hash, or nil if t is not supported.
func hashedBytes(t datum.Type) func(datum.Datum) string {
	switch {
	case t.IsInteger(), t.Is(datum.OID), t.Is(datum.Timestamp), t.Is(datum.TimestampTZ), t.Is(datum.Time):
		return func(v datum.Datum) string { return foldedInteger(v.Int()) }
	case t.Is(datum.Date):
		return func(v datum.Datum) string { return foldedInteger(min(max(v.Int(), math.MinInt32), math.MaxInt32)) }
	case t.Is(datum.Bool):
		return func(v datum.Datum) string { return foldedInteger(map[bool]int64{true: 1}[v.Bool()]) }
	case t.Is(datum.LSN):
		return func(v datum.Datum) string { return foldedInteger(int64(v.LSN())) }
	case t.Is(datum.Interval):
		return func(v datum.Datum) string {
			const microsPerDay = 86_400_000_000
			i := v.Interval()
			return foldedInteger((30*int64(i.Months)+int64(i.Days))*microsPerDay + i.Micros) // only the low 64 bits count
		}
	case t.Is(datum.Inet), t.Is(datum.CIDR):
		return func(v datum.Datum) string {
			p, family := v.Inet(), byte(3)
			if p.Addr().Is4() {
				family = 2
			}
			return string(append([]byte{family, byte(p.Bits())}, p.Addr().AsSlice()...))
		}
	case t.Is(datum.UUID):
		return func(v datum.Datum) string { u := v.UUID(); return string(u[:]) }
	case t.Is(datum.Bytea):
		return func(v datum.Datum) string { return v.ByteString() }
	case t.Is(datum.Text), t.Is(datum.Varchar), t.Is(datum.Name):
		return func(v datum.Datum) string { return v.Text() }
	case t.Is(datum.Char):
		return func(v datum.Datum) string { return strings.TrimRight(v.Text(), " ") }
	}
	return nil
}

// foldedInteger reduces n to four bytes, such that equal integers of all widths have the same result.
func foldedInteger(n int64) string {
	high := uint32(n >> 32)
	if n < 0 {
		high = ^high
	}
	return string(binary.LittleEndian.AppendUint32(nil, uint32(n)^high))
}
