package datum

import (
	"math"
	"strings"
	"sync/atomic"
	"unsafe"

	"github.com/cockroachdb/apd/v3"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// Kind identifies the representation of a Datum. Several SQL types can share a kind.
type Kind uint8

// The kinds of values.
const (
	KindNull        Kind = iota
	KindBool             // bool
	KindInt              // int2, int4, int8, oid
	KindFloat            // float4, float8
	KindNumeric          // numeric
	KindText             // text, varchar, char, name, unknown
	KindBytes            // bytea
	KindUUID             // uuid
	KindDate             // date: days since 2000-01-01
	KindTime             // time: microseconds since midnight
	KindTimestamp        // timestamp: microseconds since 2000-01-01
	KindTimestampTZ      // timestamptz: microseconds since 2000-01-01 UTC
	KindInterval         // interval
	KindJSON             // json: the unmodified input text
	KindJSONB            // jsonb: normalized text
	KindArray            // arrays of all types
	KindEnum             // user-defined enums
	KindCIText           // citext: case-insensitive text
	KindRecord           // row values (composites)
	KindRange            // ranges and multiranges

	// kindEncoded marks a value that is still in its stored encoding. See DecodeRowForUpdate.
	kindEncoded Kind = 0xff
)

// String returns the name of the kind.
func (k Kind) String() string {
	names := [...]string{"null", "bool", "int", "float", "numeric", "text", "bytes", "uuid", "date", "time",
		"timestamp", "timestamptz", "interval", "json", "jsonb", "array", "enum", "citext", "record", "range"}
	if int(k) < len(names) {
		return names[k]
	}
	return "unknown"
}

// Datum is one SQL value. The zero Datum is NULL. A Datum is immutable and can be copied freely. Do not compare
// Datums with ==.
//
// An accessor that does not match the value's kind returns a zero value. The most frequently used accessors have
// pointer receivers, because the compiler would otherwise copy the whole Datum to read one field.
type Datum struct {
	kind Kind
	n, m int64  // a number, the halves of a uuid, or an interval (microseconds, months<<32|days); see also NewSmallNumeric and NewChar
	s    string // contents of a text, bytea or JSON value
	x    *outOfLineData
}

// outOfLineData is the heap-allocated part of a large numeric, an array, a row value or a large jsonb. It is immutable
// except for sum and the contents of json.
type outOfLineData struct {
	dec  apd.Decimal
	arr  Array                        // elements of an array, or fields of a row value
	row  *RowType                     // type of a row value
	sum  atomic.Pointer[arraySummary] // cached summary of a long array; computed on first use
	json *jsonIndex                   // index of a jsonb, whose text stays in Datum.s
}

// Null is the NULL value.
var Null = Datum{}

// IntervalValue is the value of an interval. As in PostgreSQL, months, days and microseconds are stored separately.
type IntervalValue struct {
	Months, Days int32
	Micros       int64
}

// Sentinel values for infinite dates and timestamps.
const (
	DateInfinity           = math.MaxInt32
	DateMinusInfinity      = math.MinInt32
	TimestampInfinity      = math.MaxInt64
	TimestampMinusInfinity = math.MinInt64
)

// NewBool returns a boolean value.
func NewBool(b bool) Datum {
	if b {
		return Datum{kind: KindBool, n: 1}
	}
	return Datum{kind: KindBool}
}

// NewInt returns an integer of any width, or an oid.
func NewInt(n int64) Datum { return Datum{kind: KindInt, n: n} }

// NewFloat returns a real or double precision value. For a real, f must be representable as a float32. All NaNs are
// converted to one canonical NaN.
func NewFloat(f float64) Datum {
	if f != f {
		return Datum{kind: KindFloat, n: canonicalNaN}
	}
	return Datum{kind: KindFloat, n: int64(math.Float64bits(f))}
}

// canonicalNaN is the bit pattern of the NaN that PostgreSQL uses.
const canonicalNaN = 0x7ff8 << 48

// NewNumeric returns a numeric with a copy of d. The negated exponent is the display scale, and a positive exponent
// is normalized to 0. A signaling NaN becomes NaN, and negative zero becomes zero.
func NewNumeric(d *apd.Decimal) Datum {
	if small, ok := smallNumericOf(d); ok {
		return small
	}
	x := &outOfLineData{}
	setNumeric(&x.dec, d)
	return numericOf(x)
}

// NewText returns a text value. s must be valid UTF-8 without NUL bytes. A character(n) value is stored without
// trailing spaces, and AppendText pads it.
func NewText(s string) Datum { return Datum{kind: KindText, s: s} }

// NewChar returns a value of bpchar without a length modifier. Trailing spaces are stored only as a count. They
// appear in the output, but Text and Compare ignore them. A character(n) value needs no count, because its type
// determines the padding.
func NewChar(s string) Datum {
	text := strings.TrimRight(s, " ")
	return Datum{kind: KindText, s: text, n: int64(len(s) - len(text))}
}

// BlankPadded converts d from the character(n) type t to bpchar without a length modifier. The new type no longer
// determines the padding, so the result stores the number of trailing spaces itself (see NewChar).
func (d Datum) BlankPadded(t Type) Datum {
	if n, ok := t.MaxLen(); ok && d.kind == KindText {
		_, missing := byteOffset(d.s, n)
		d.n = int64(missing)
	}
	return d
}

// NewBytes returns a bytea with a copy of b.
func NewBytes(b []byte) Datum { return Datum{kind: KindBytes, s: string(b)} }

// NewByteString returns a bytea with the bytes of s, without copying them.
func NewByteString(s string) Datum { return Datum{kind: KindBytes, s: s} }

// NewUUID returns a uuid value.
func NewUUID(u [16]byte) Datum {
	return Datum{kind: KindUUID, n: int64(be64(u[:8])), m: int64(be64(u[8:]))}
}

// NewDate returns a date. days counts from 2000-01-01, or is DateInfinity or DateMinusInfinity.
func NewDate(days int64) Datum { return Datum{kind: KindDate, n: days} }

// NewTime returns a time from microseconds since midnight. 24:00 is allowed.
func NewTime(micros int64) Datum { return Datum{kind: KindTime, n: micros} }

// NewTimestamp returns a timestamp from microseconds since 2000-01-01 00:00.
func NewTimestamp(micros int64) Datum { return Datum{kind: KindTimestamp, n: micros} }

// NewTimestampTZ returns a timestamptz from microseconds since 2000-01-01 00:00 UTC.
func NewTimestampTZ(micros int64) Datum { return Datum{kind: KindTimestampTZ, n: micros} }

// NewInterval returns an interval value.
func NewInterval(v IntervalValue) Datum {
	return Datum{kind: KindInterval, n: v.Micros, m: int64(v.Months)<<32 | int64(uint32(v.Days))}
}

// NewJSON returns a json value. s must be valid JSON, as accepted by ParseText.
func NewJSON(s string) Datum { return Datum{kind: KindJSON, s: s} }

// NewJSONB returns a jsonb value. The text must be normalized, as returned by NormalizeJSON.
func NewJSONB(normalised string) Datum {
	d := Datum{kind: KindJSONB, s: normalised}
	if hasIndexedSize(normalised) {
		d.x = &outOfLineData{json: new(jsonIndex)}
	}
	return d
}

// Dim is one dimension of an array: its length and the index of its first
// element, usually 1.
type Dim struct{ Len, Lower int32 }

// Array is the value of an array. It must not be modified.
type Array struct {
	Elem Type
	// Dims holds the dimensions, outermost first. An empty array has none.
	Dims []Dim
	// Elems holds the elements in row-major order.
	Elems []Datum
}

// MaxElements limits the length of arrays that are parsed from input or built by a function. An array of this
// length takes 64 MiB.
const MaxElements = 64 << 20 / 48

// CheckElements returns a 54000 error if n exceeds MaxElements.
func CheckElements(n int) error {
	if n <= MaxElements {
		return nil
	}
	return pgerror.New(pgerror.ProgramLimitExceeded, "array size exceeds the maximum allowed (%d)", MaxElements)
}

// MaxDims is the maximum number of dimensions of an array.
const MaxDims = 6

// NewArray returns a one-dimensional array with lower bound 1. It retains elems.
func NewArray(elem Type, elems []Datum) Datum {
	a := Array{Elem: elem.WithMod(-1), Elems: elems}
	if len(elems) > 0 {
		a.Dims = []Dim{{int32(len(elems)), 1}}
	}
	return Datum{kind: KindArray, x: &outOfLineData{arr: a}}
}

// NewArrayDims returns an array with the given dimensions. The product of their lengths must equal len(elems). It
// retains dims and elems.
func NewArrayDims(elem Type, dims []Dim, elems []Datum) Datum {
	return Datum{kind: KindArray, x: &outOfLineData{arr: Array{Elem: elem.WithMod(-1), Dims: dims, Elems: elems}}}
}

// MemoryID identifies the heap memory that a value refers to. Values that share that memory have equal MemoryIDs. A
// MemoryID keeps the memory from being garbage collected.
type MemoryID struct {
	text  *byte
	bytes int
	extra *outOfLineData
}

// MemoryID returns the identity of the value's heap memory.
func (d Datum) MemoryID() MemoryID { return MemoryID{unsafe.StringData(d.s), len(d.s), d.x} }

// IsNull reports whether the value is NULL.
func (d *Datum) IsNull() bool { return d.kind == KindNull }

// HasNull reports whether any of the values is NULL.
func HasNull(values []Datum) bool {
	for i := range values {
		if values[i].IsNull() {
			return true
		}
	}
	return false
}

// Kind returns the kind of the value.
func (d *Datum) Kind() Kind { return d.kind }

// Bool returns a boolean.
func (d *Datum) Bool() bool { return d.kind == KindBool && d.n != 0 }

// Int returns an integer, or the number of days or microseconds of a date,
// time, timestamp or timestamptz.
func (d *Datum) Int() int64 {
	if d.kind == KindInt || d.kind >= KindDate && d.kind <= KindTimestampTZ {
		return d.n
	}
	return 0
}

// Float returns a real or double precision.
func (d *Datum) Float() float64 {
	if d.kind != KindFloat {
		return 0
	}
	return math.Float64frombits(uint64(d.n))
}

// Numeric returns the value of a numeric, or nil for other kinds. The result must not be modified.
func (d Datum) Numeric() *apd.Decimal {
	switch {
	case d.kind != KindNumeric:
		return nil
	case d.x != nil:
		return &d.x.dec
	}
	return apd.New(d.n, int32(-d.m))
}

// Text returns the string of a text, citext, json or jsonb, or the stored label of an enum value.
func (d *Datum) Text() string {
	switch d.kind {
	case KindText, KindJSON, KindJSONB, KindEnum, KindCIText:
		return d.s
	}
	return ""
}

// Bytes returns a copy of a bytea.
func (d Datum) Bytes() []byte { return []byte(d.ByteString()) }

// ByteString returns a bytea's bytes as a string, without a copy.
func (d *Datum) ByteString() string {
	if d.kind != KindBytes {
		return ""
	}
	return d.s
}

// UUID returns a uuid.
func (d Datum) UUID() (u [16]byte) {
	if d.kind == KindUUID {
		putBE64(u[:8], uint64(d.n))
		putBE64(u[8:], uint64(d.m))
	}
	return u
}

// Interval returns an interval.
func (d Datum) Interval() IntervalValue {
	if d.kind != KindInterval {
		return IntervalValue{}
	}
	return IntervalValue{Months: int32(d.m >> 32), Days: int32(d.m), Micros: d.n}
}

// Array returns the value of an array, or nil for other kinds.
func (d *Datum) Array() *Array {
	if d.kind != KindArray {
		return nil
	}
	return &d.x.arr
}

func be64(b []byte) uint64 {
	_ = b[7]
	return uint64(b[0])<<56 | uint64(b[1])<<48 | uint64(b[2])<<40 | uint64(b[3])<<32 |
		uint64(b[4])<<24 | uint64(b[5])<<16 | uint64(b[6])<<8 | uint64(b[7])
}

func putBE64(b []byte, v uint64) {
	_ = b[7]
	for i := range 8 {
		b[i] = byte(v >> (56 - 8*i))
	}
}
