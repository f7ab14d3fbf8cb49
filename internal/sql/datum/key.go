package datum

import (
	"cmp"
	"math"
	"strings"

	"github.com/cockroachdb/apd/v3"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// The key encoding of each kind. It is stored on disk and must not change.
//
//	NULL                     FE
//	integers, dates, times   order-preserving integer: 80 to FD, then 0 to 8 bytes
//	booleans                 01 or 02
//	texts, byteas            01, the bytes with 00 escaped as 00 FF, 00 01
//	citexts                  like texts, in lowercase
//	floats                   01, 8 bytes: IEEE 754 bits, transformed to sort bytewise
//	uuids                    01, 16 bytes
//	enums                    the sort order as an integer, the label as a text
//	intervals                days and microseconds, as two integers
//	numerics                 see appendNumericKey
//	arrays                   01 before each element, 00, the dimensions
//	ranges, multiranges      the bounds (see appendRangeKey), 00
const (
	keyNull   = 0xfe
	keyMarker = 0x01

	keyIntZero  = 0x88 // encoding of the integer 0
	keyIntSmall = 109  // largest integer that is encoded in one byte
	keyIntMax   = 0xfd // first byte of a positive 8-byte integer
)

// AppendKey appends the key encoding of d, a value of type t. Encodings sort bytewise in the same order as the
// values, with NULL last, and equal values have equal encodings. No encoding is a prefix of another, so columns can
// be concatenated. The encoding of the leading columns is then a prefix of all keys that start with those values
// (see PrefixEnd). For jsonb, the encoding preserves equality but not order. json is rejected with 0A000.
//
// A value of MaxKeyPart bytes or more is truncated. No stored key is that long, so the truncated key sorts among
// stored keys exactly as the full value would.
func AppendKey(dst []byte, d Datum, t Type) ([]byte, error) {
	if len(d.s) > MaxKeyPart || d.kind == KindArray || d.kind == KindRange {
		key, err := appendLongKey(nil, &d, t, MaxKeyPart, nil) // passing dst would make it escape to the heap
		return append(dst, key...), err
	}
	return appendShortKey(dst, &d, t)
}

// appendShortKey encodes any value other than an array, a range or a multirange.
func appendShortKey(dst []byte, d *Datum, t Type) ([]byte, error) {
	switch d.kind {
	case KindNull:
		return append(dst, keyNull), nil
	case KindInt, KindDate, KindTime, KindTimestamp, KindTimestampTZ:
		return appendKeyInt(dst, d.n), nil
	case KindText, KindBytes:
		dst = AppendKeyPrefix(dst, *d)
		return append(dst, 0, 1), nil
	case KindCIText:
		return append(AppendKeyPrefix(dst, Datum{s: strings.ToLower(d.s)}), 0, 1), nil
	case KindJSONB:
		return appendJSONBKey(dst, d.s, math.MaxInt, nil)
	case KindBool:
		return append(dst, 1+byte(d.n)), nil
	case KindUUID:
		return appendUint64(appendUint64(append(dst, keyMarker), uint64(d.n)), uint64(d.m)), nil
	case KindEnum:
		return append(AppendKeyPrefix(appendKeyInt(dst, d.n), *d), 0, 1), nil
	case KindFloat:
		return appendUint64(append(dst, keyMarker), floatKey(math.Float64frombits(uint64(d.n)))), nil
	case KindInterval:
		days, micros := normalizeInterval(d.Interval())
		return appendKeyInt(appendKeyInt(dst, days), micros), nil
	case KindNumeric:
		var buf apd.Decimal
		return appendNumericKey(dst, d.decimal(&buf)), nil
	}
	return dst, pgerror.NotSupported("a key of type %s", t)
}

// appendJSONBKey encodes the text of a jsonb, with trailing zeros removed from the fractions of its numbers. Equal
// jsonb values can differ only in these zeros. The value is truncated once len(dst) >= end.
func appendJSONBKey(dst []byte, s string, end int, m WorkMeter) (_ []byte, err error) {
	for dst = append(dst, keyMarker); s != "" && len(dst) < end; {
		piece := s[:min(len(s), MaxKeyPart)]
		n := strings.IndexAny(piece, `".`)
		token := piece
		switch {
		case n < 0:
			n = len(piece)
		case n > 0:
			token = s[:n]
		case s[0] == '"':
			n = jsonValueLen(s[:min(len(s), end-len(dst))], m)
			token = s[:n]
		default:
			n = len(s) - len(strings.TrimLeft(s[1:], "0123456789"))
			token = strings.TrimSuffix(strings.TrimRight(s[:n], "0"), ".")
		}
		if dst, err = grow(m, dst, len(token)+2); err == nil {
			err = ChargeBytes(m, n)
		}
		if err != nil {
			return dst, err
		}
		dst, s = append(dst, token...), s[n:]
	}
	return append(dst, 0, 1), nil
}

// MaxKeyPart is the size in bytes at which AppendKey truncates a value.
const MaxKeyPart = 64 << 10

// AppendUntruncatedKey is like AppendKey, but never truncates. It charges m, which may be nil, and fails if m does.
func AppendUntruncatedKey(dst []byte, d Datum, t Type, m WorkMeter) ([]byte, error) {
	return appendLongKey(dst, &d, t, math.MaxInt, m)
}

// appendLongKey encodes a value that may be long. The value is truncated once len(dst) >= end.
func appendLongKey(dst []byte, d *Datum, t Type, end int, m WorkMeter) (_ []byte, err error) {
	switch {
	case d.kind == KindArray:
		return appendArrayKey(dst, &d.x.arr, end, m)
	case d.kind == KindJSONB:
		return appendJSONBKey(dst, d.s, end, m)
	case d.kind == KindRange:
		return appendRangeKey(dst, d, end)
	case d.kind != KindText && d.kind != KindBytes && d.kind != KindCIText:
		return appendShortKey(dst, d, t)
	}
	capacity := end - len(dst)
	dst = append(dst, keyMarker)
	for piece := range d.chunks(m) {
		piece = piece[:min(len(piece), capacity)]
		if dst, err = grow(m, dst, 2*len(piece)+2); err != nil {
			return dst, err
		}
		if dst, capacity = appendKeyBytes(dst, piece), capacity-len(piece); capacity == 0 {
			break
		}
	}
	return append(dst, 0, 1), ChargeBytes(m, len(d.s))
}

// AppendKeyPrefix appends the common prefix of the keys of all text or bytea values that start with d. It is used
// for LIKE 'abc%'.
func AppendKeyPrefix(dst []byte, d Datum) []byte {
	return appendKeyBytes(append(dst, keyMarker), d.s[:min(len(d.s), MaxKeyPart)])
}

func appendKeyBytes(dst []byte, s string) []byte {
	for {
		i := strings.IndexByte(s, 0)
		if i < 0 {
			return append(dst, s...)
		}
		dst = append(append(dst, s[:i]...), 0, 0xff)
		s = s[i+1:]
	}
}

// PrefixEnd returns the smallest key that is greater than all keys with the given prefix, or nil if there is none.
// It does not modify prefix.
func PrefixEnd(prefix []byte) []byte {
	n := len(prefix)
	for n > 0 && prefix[n-1] == 0xff {
		n--
	}
	if n == 0 {
		return nil
	}
	end := append([]byte(nil), prefix[:n]...)
	end[n-1]++
	return end
}

// appendKeyInt appends an order-preserving integer. A small one takes a single byte. Any other takes a byte for the
// sign and length, followed by as few bytes as possible.
func appendKeyInt(dst []byte, n int64) []byte {
	if n >= 0 && n <= keyIntSmall {
		return append(dst, keyIntZero+byte(n))
	}
	size := 1
	if n > 0 {
		for size < 8 && n>>(8*size) != 0 {
			size++
		}
		dst = append(dst, byte(keyIntMax-8+size))
	} else {
		for size < 8 && n>>(8*size) != -1 {
			size++
		}
		dst = append(dst, byte(keyIntZero-size))
	}
	for i := size - 1; i >= 0; i-- {
		dst = append(dst, byte(n>>(8*i)))
	}
	return dst
}

func decodeKeyInt(b []byte) (int64, []byte, error) {
	if len(b) == 0 || b[0] < keyIntZero-8 || b[0] > keyIntMax {
		return 0, nil, malformed("invalid integer in key")
	}
	head := b[0]
	if head >= keyIntZero && head <= keyIntZero+keyIntSmall {
		return int64(head - keyIntZero), b[1:], nil
	}
	size, n := int(head)-(keyIntMax-8), int64(0)
	if head < keyIntZero {
		size, n = keyIntZero-int(head), -1
	}
	if len(b) <= size {
		return 0, nil, malformed("invalid integer in key")
	}
	for _, c := range b[1 : 1+size] {
		n = n<<8 | int64(c)
	}
	var again [9]byte
	if string(appendKeyInt(again[:0], n)) != string(b[:1+size]) {
		return 0, nil, malformed("invalid integer in key")
	}
	return n, b[1+size:], nil
}

// floatKey maps a float to an unsigned integer with the same order. -0 equals 0, and NaN is the greatest.
func floatKey(f float64) uint64 {
	switch {
	case f == 0:
		return 1 << 63
	case math.IsNaN(f):
		return math.MaxUint64
	}
	bits := math.Float64bits(f)
	if bits>>63 != 0 {
		return ^bits
	}
	return bits | 1<<63
}

func floatOfKey(v uint64) float64 {
	switch {
	case v == math.MaxUint64:
		return math.NaN()
	case v>>63 != 0:
		return math.Float64frombits(v &^ (1 << 63))
	}
	return math.Float64frombits(^v)
}

func appendUint64(dst []byte, v uint64) []byte {
	return append(dst, byte(v>>56), byte(v>>48), byte(v>>40), byte(v>>32), byte(v>>24), byte(v>>16), byte(v>>8), byte(v))
}

// The first byte of an encoded numeric, in sort order.
const (
	keyMinusInfinity = iota + 1
	keyNegative
	keyZero
	keyPositive
	keyInfinity
	keyNaN
)

// appendNumericKey appends the key encoding of a numeric. A finite, nonzero number is written as 0.d1d2d3... x
// 10^e, without leading or trailing zeros. The first byte is followed by e as an integer, then each pair of digits
// as a byte from 1 to 100, then 0. For a negative number, all bytes but the first are complemented.
func appendNumericKey(dst []byte, d *apd.Decimal) []byte {
	switch {
	case d.Form == apd.Infinite && d.Negative:
		return append(dst, keyMinusInfinity)
	case d.Form == apd.Infinite:
		return append(dst, keyInfinity)
	case d.Form != apd.Finite:
		return append(dst, keyNaN)
	case d.Coeff.Sign() == 0:
		return append(dst, keyZero)
	}
	head := byte(keyPositive)
	if d.Negative {
		head = keyNegative
	}
	dst = append(dst, head)
	start := len(dst)
	var buf [40]byte
	digits := d.Coeff.Append(buf[:0], 10)
	dst = appendKeyInt(dst, int64(len(digits))+int64(d.Exponent))
	for len(digits) > 0 && digits[len(digits)-1] == '0' {
		digits = digits[:len(digits)-1]
	}
	for i := 0; i < len(digits); i += 2 {
		pair := (digits[i] - '0') * 10
		if i+1 < len(digits) {
			pair += digits[i+1] - '0'
		}
		dst = append(dst, pair+1)
	}
	dst = append(dst, 0)
	if d.Negative {
		for i := start; i < len(dst); i++ {
			dst[i] = ^dst[i]
		}
	}
	return dst
}

func appendArrayKey(dst []byte, a *Array, end int, m WorkMeter) (_ []byte, err error) {
	pace := meteredProgress{meter: m, charged: len(dst)}
	for i := range a.Elems {
		if a.Elems[i].kind == KindArray {
			return dst, pgerror.NotSupported("a key of arrays of arrays")
		}
		if dst, err = grow(m, dst, 32); err == nil {
			dst, err = appendLongKey(append(dst, keyMarker), &a.Elems[i], a.Elem, end, m)
		}
		if err = cmp.Or(err, pace.reached(len(dst))); err != nil {
			return dst, err
		}
		if len(dst) >= end {
			a = &Array{Dims: []Dim{{Len: int32(i + 1), Lower: 1}}}
			break
		}
	}
	dst = appendKeyInt(append(dst, 0), int64(len(a.Dims)))
	for _, dim := range a.Dims {
		dst = appendKeyInt(dst, int64(dim.Len))
	}
	for _, dim := range a.Dims {
		dst = appendKeyInt(dst, int64(dim.Lower))
	}
	return dst, nil
}
