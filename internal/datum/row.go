package datum

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/cockroachdb/apd/v3"

	"github.com/ssmr/ssmr/internal/turns"
)

// ErrMalformed is in the chain of every error of the decoders of stored values:
// the bytes are not what the encoder of this version, or an older one, writes.
var ErrMalformed = errors.New("malformed value encoding")

func malformed(what string) error { return fmt.Errorf("%w: %s", ErrMalformed, what) }

// The first byte of a value: its kind and, where one of the two upper bits is
// set, also a small number or a short text's length. On disk and on the wire:
// append only.
const (
	tagNull byte = iota
	tagFalse
	tagTrue
	tagInt         // varint
	tagFloat       // 8 bytes, little endian
	tagNumeric     // length, payload
	tagText        // length, bytes
	tagBytes       // length, bytes
	tagUUID        // 16 bytes
	tagDate        // varint
	tagTime        // varint
	tagTimestamp   // 8 bytes, little endian
	tagTimestampTZ // 8 bytes, little endian
	tagInterval    // varints: months, days, microseconds
	tagJSON        // length, bytes
	tagJSONB       // length, bytes
	tagArray       // length, payload
	tagInt4        // 4 bytes, little endian: an integer beyond three bytes of varint
	tagEnum        // length, then the place (varint) and the label
	tagChar        // length, then the number of blanks at the end (varint) and the text before them
	tagCIText      // length, bytes
	tagRecord      // length, payload

	tagShortText byte = 0x40 // + length, below 64
	tagSmallInt  byte = 0x80 // + value, 0 to 127
)

// AppendDatum appends the self-describing encoding of a value. It is on disk and
// on the wire, and does not change. Values that differ in any way, also in what
// Compare does not see, have different encodings; the same value always has the
// same.
func AppendDatum(dst []byte, d Datum) []byte { return appendDatum(dst, &d) }

func appendDatum(dst []byte, d *Datum) []byte {
	switch d.kind {
	case KindBool:
		return append(dst, tagFalse+byte(d.n))
	case KindInt:
		return appendInt(dst, d.n)
	case KindFloat:
		return binary.LittleEndian.AppendUint64(append(dst, tagFloat), uint64(d.n))
	case KindText:
		if d.n > 0 {
			return appendSized(append(dst, tagChar), func(b []byte) []byte { return append(binary.AppendVarint(b, d.n), d.s...) })
		}
		if len(d.s) < 64 {
			dst = append(dst, tagShortText+byte(len(d.s)))
			return append(dst, d.s...)
		}
		return appendTagged(dst, tagText, d.s)
	case KindBytes, KindCIText, KindJSON, KindJSONB:
		return appendTagged(dst, d.sizedTag(), d.s)
	case KindUUID:
		dst = binary.BigEndian.AppendUint64(append(dst, tagUUID), uint64(d.n))
		return binary.BigEndian.AppendUint64(dst, uint64(d.m))
	case KindDate:
		return binary.AppendVarint(append(dst, tagDate), d.n)
	case KindTime:
		return binary.AppendVarint(append(dst, tagTime), d.n)
	case KindTimestamp:
		return binary.LittleEndian.AppendUint64(append(dst, tagTimestamp), uint64(d.n))
	case KindTimestampTZ:
		return binary.LittleEndian.AppendUint64(append(dst, tagTimestampTZ), uint64(d.n))
	case KindInterval:
		v := d.Interval()
		dst = binary.AppendVarint(append(dst, tagInterval), int64(v.Months))
		dst = binary.AppendVarint(dst, int64(v.Days))
		return binary.AppendVarint(dst, v.Micros)
	case KindNumeric:
		var buf apd.Decimal
		return appendNumericPayload(append(dst, tagNumeric), d.decimal(&buf))
	case KindEnum:
		return appendSized(append(dst, tagEnum), func(b []byte) []byte { return append(binary.AppendVarint(b, d.n), d.s...) })
	case KindArray:
		return appendSized(append(dst, tagArray), func(b []byte) []byte { return appendArrayPayload(b, &d.x.arr) })
	case KindRecord:
		return appendSized(append(dst, tagRecord), func(b []byte) []byte { return appendRecordPayload(b, *d) })
	case kindEncoded:
		return append(dst, d.s...)
	}
	return append(dst, tagNull)
}

// sizedTag is the tag of a value that is no number, and is written behind its length.
func (d *Datum) sizedTag() byte {
	if d.kind == KindText && d.n > 0 {
		return tagChar
	}
	return sizedTags[d.kind]
}

var sizedTags = [...]byte{KindText: tagText, KindBytes: tagBytes, KindCIText: tagCIText, KindJSON: tagJSON, KindJSONB: tagJSONB,
	KindEnum: tagEnum, KindArray: tagArray, KindRecord: tagRecord}

// isSized reports whether the length of its value follows a tag.
func isSized(tag byte) bool {
	const sized = 1<<tagNumeric | 1<<tagText | 1<<tagBytes | 1<<tagJSON | 1<<tagJSONB | 1<<tagArray | 1<<tagEnum | 1<<tagChar | 1<<tagCIText | 1<<tagRecord
	return uint32(sized)>>tag&1 == 1
}

func appendInt(dst []byte, n int64) []byte {
	switch {
	case n >= 0 && n < 128:
		return append(dst, tagSmallInt+byte(n))
	case n >= -1<<20 && n < 1<<20, n < math.MinInt32, n > math.MaxInt32:
		return binary.AppendVarint(append(dst, tagInt), n)
	}
	return binary.LittleEndian.AppendUint32(append(dst, tagInt4), uint32(n))
}

func appendTagged(dst []byte, tag byte, s string) []byte {
	dst = binary.AppendUvarint(append(dst, tag), uint64(len(s)))
	return append(dst, s...)
}

// appendSized appends what f appends behind its length.
func appendSized(dst []byte, f func([]byte) []byte) []byte {
	start := len(dst)
	dst = f(dst)
	var head [binary.MaxVarintLen64]byte
	n := binary.PutUvarint(head[:], uint64(len(dst)-start))
	dst = append(dst, head[:n]...)
	copy(dst[start+n:], dst[start:])
	copy(dst[start:], head[:n])
	return dst
}

// The forms of a numeric, its payload's first byte; then, of a finite one, the
// display scale (uvarint) and the coefficient (big endian).
const (
	formPositive byte = iota
	formNegative
	formNaN
	formInfinity
	formMinusInfinity
)

func appendNumericPayload(dst []byte, d *apd.Decimal) []byte {
	form := formPositive
	switch {
	case d.Form == apd.Infinite && d.Negative:
		form = formMinusInfinity
	case d.Form == apd.Infinite:
		form = formInfinity
	case d.Form != apd.Finite:
		form = formNaN
	case d.Negative:
		form = formNegative
	}
	if form >= formNaN {
		return append(dst, 1, form)
	}
	var scale [binary.MaxVarintLen64]byte
	n := binary.PutUvarint(scale[:], uint64(-d.Exponent))
	size := (d.Coeff.BitLen() + 7) / 8
	dst = binary.AppendUvarint(dst, uint64(1+n+size))
	dst = append(append(dst, form), scale[:n]...)
	if d.Coeff.IsUint64() {
		v := d.Coeff.Uint64()
		for i := size - 1; i >= 0; i-- {
			dst = append(dst, byte(v>>(8*i)))
		}
		return dst
	}
	start := len(dst)
	dst = append(dst, make([]byte, size)...)
	d.Coeff.FillBytes(dst[start:])
	return dst
}

// appendArrayHead: OID of the elements, number of dimensions, each one's length and lower bound.
func appendArrayHead(dst []byte, a *Array) []byte {
	dst = binary.AppendUvarint(dst, uint64(a.Elem.OID))
	dst = binary.AppendUvarint(dst, uint64(len(a.Dims)))
	for _, dim := range a.Dims {
		dst = binary.AppendUvarint(dst, uint64(dim.Len))
		dst = binary.AppendVarint(dst, int64(dim.Lower))
	}
	return dst
}

// appendArrayPayload: the head, then the elements.
func appendArrayPayload(dst []byte, a *Array) []byte {
	dst = appendArrayHead(dst, a)
	for i := range a.Elems {
		if cap(dst)-len(dst) < 16 { // append would copy a long array five times
			dst = slices.Grow(dst, (len(a.Elems)-i)*min(4+len(a.Elems[i].s), 16))
		}
		if e := &a.Elems[i]; e.kind == KindInt {
			dst = appendInt(dst, e.n)
		} else {
			dst = AppendDatum(dst, *e)
		}
	}
	return dst
}

// AppendTuple appends the encoding of a sequence of values.
func AppendTuple(dst []byte, values []Datum) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(values)))
	for i := range values {
		dst = appendDatum(dst, &values[i])
	}
	return dst
}

// TupleBytes is about what AppendTuple needs for the long parts of values, for who has to know before: values of a row may
// share their memory, and their encodings do not.
func TupleBytes(values []Datum) (n int64) {
	for i := range values {
		if v := &values[i]; v.x == nil {
			n += int64(len(v.s))
		} else {
			n += v.extraEncoded()
		}
	}
	return n
}

func (d *Datum) extraEncoded() int64 {
	if d.kind == KindRecord {
		return d.m
	}
	if s := d.x.summary(); s != nil {
		return int64(len(d.x.arr.Elems)) + s.tuple
	}
	return int64(d.x.dec.Coeff.BitLen()/8+len(d.x.arr.Elems)) + TupleBytes(d.x.arr.Elems)
}

// AppendColumns is AppendTupleLong of some columns of a row; they may be as DecodeRowPart has them.
func AppendColumns(stop turns.Stopper, dst []byte, row []Datum, columns []int) (_ []byte, err error) {
	dst = binary.AppendUvarint(dst, uint64(len(columns)))
	for _, c := range columns {
		switch v := &row[c]; {
		case v.x != nil || len(dst)+len(v.s) > meterBytes:
			if dst, err = AppendValuesLong(stop, dst, row[c:c+1]); err != nil {
				return dst, err
			}
		case v.kind == kindEncoded:
			dst = append(dst, v.s...)
		default:
			dst = AppendDatum(dst, *v)
		}
	}
	return dst, nil
}

// rowFormat is the first byte of a stored row. A row of another format begins
// with another byte.
const rowFormat = 1

// AppendRow appends the encoding of a stored row: the values of columns 0 to
// len(values)-1. Columns behind are absent: they did not exist when the row was
// written.
func AppendRow(dst []byte, values []Datum) []byte {
	if dst == nil { // in one piece, as a rule
		room := 4
		for i := range values {
			room += 8 + len(values[i].s)
		}
		dst = make([]byte, 0, room)
	}
	return AppendTuple(append(dst, rowFormat), values)
}
