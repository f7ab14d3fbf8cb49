package textfn

import (
	"encoding/binary"
	"math"
	"strings"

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
	const seed, step = 0x7a5b22367996dcfd, 0x49a0f4dd15e5a8e3
	for i, v := range key {
		bytesOf := hashedBytes(typeOf(i))
		if bytesOf == nil {
			return 0, pgerror.NotSupported("PARTITION BY HASH on type %s", typeOf(i)).WithHint("Partition by an expression of an integer or text type.")
		}
		if v.IsNull() {
			continue
		}
		h, err := hashBytes(env, bytesOf(v), seed)
		if err != nil {
			return 0, err
		}
		sum ^= h + step + sum<<54 + sum>>7
	}
	return sum, nil
}

// hashedBytes returns the function that converts a value to the input of the hash, or nil if t is not supported.
func hashedBytes(t datum.Type) func(datum.Datum) string {
	switch {
	case t.IsInteger(), t.Is(datum.Timestamp), t.Is(datum.TimestampTZ), t.Is(datum.Time):
		return func(v datum.Datum) string { return foldedInteger(v.Int()) }
	case t.Is(datum.Date):
		return func(v datum.Datum) string { return foldedInteger(min(max(v.Int(), math.MinInt32), math.MaxInt32)) }
	case t.Is(datum.Bool):
		return func(v datum.Datum) string { return foldedInteger(map[bool]int64{true: 1}[v.Bool()]) }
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
