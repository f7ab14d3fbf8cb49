package datum

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/cockroachdb/apd/v3"

	"github.com/ssmr/ssmr/internal/resource/timeslice"
)

// ErrMalformed is wrapped by the errors of the decoders for stored values. It means that the bytes were not written
// by this package.
var ErrMalformed = errors.New("malformed value encoding")

func malformed(what string) error { return fmt.Errorf("%w: %s", ErrMalformed, what) }

// The tag is the first byte of an encoded value, and identifies its kind. If one of the two high bits is set, the
// tag also holds a small integer or the length of a short text. Tags are stored on disk and sent between nodes, so
// only append new ones.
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
	tagInt4        // 4 bytes, little endian; used if a varint would need more than 3 bytes
	tagEnum        // length, sort order (varint), label
	tagChar        // length, number of trailing spaces (varint), text without them
	tagCIText      // length, bytes
	tagRecord      // length, payload
	tagRange       // length, payload

	tagShortText byte = 0x40 // + length, below 64
	tagSmallInt  byte = 0x80 // + value, 0 to 127
)

// AppendDatum appends the self-describing encoding of a value. The encoding is stored on disk and sent between
// nodes, so it must not change. It is deterministic and lossless: values that differ in any way have different
// encodings, even if Compare finds them equal.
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
	case KindBytes, KindCIText, KindJSON, KindJSONB, KindRange:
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

// sizedTag returns the tag of a length-prefixed value other than a numeric.
func (d *Datum) sizedTag() byte {
	if d.kind == KindText && d.n > 0 {
		return tagChar
	}
	return sizedTags[d.kind]
}

var sizedTags = [...]byte{KindText: tagText, KindBytes: tagBytes, KindCIText: tagCIText, KindJSON: tagJSON, KindJSONB: tagJSONB,
	KindEnum: tagEnum, KindArray: tagArray, KindRecord: tagRecord, KindRange: tagRange}

// isSized reports whether tag is followed by a length prefix.
func isSized(tag byte) bool {
	const sized = 1<<tagNumeric | 1<<tagText | 1<<tagBytes | 1<<tagJSON | 1<<tagJSONB | 1<<tagArray | 1<<tagEnum | 1<<tagChar | 1<<tagCIText |
		1<<tagRecord | 1<<tagRange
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

// appendSized appends the output of f with a length prefix.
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

// The first byte of a numeric's payload. For a finite numeric it is followed by the display scale (uvarint) and the
// coefficient (big endian).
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

// appendArrayHead appends the element type's OID, the number of dimensions, and the length and lower bound of each
// dimension.
func appendArrayHead(dst []byte, a *Array) []byte {
	dst = binary.AppendUvarint(dst, uint64(a.Elem.OID))
	dst = binary.AppendUvarint(dst, uint64(len(a.Dims)))
	for _, dim := range a.Dims {
		dst = binary.AppendUvarint(dst, uint64(dim.Len))
		dst = binary.AppendVarint(dst, int64(dim.Lower))
	}
	return dst
}

// appendArrayPayload appends the array's header, then its elements.
func appendArrayPayload(dst []byte, a *Array) []byte {
	dst = appendArrayHead(dst, a)
	for i := range a.Elems {
		if cap(dst)-len(dst) < 16 { // grow in one step; append would copy a long array five times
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

// TupleBytes estimates the size of the variable-length data that AppendTuple writes, so that callers can reserve
// memory first. The estimate can exceed the memory that the values occupy, because values may share storage.
func TupleBytes(values []Datum) (n int64) {
	for i := range values {
		if v := &values[i]; v.x == nil || v.kind == KindJSONB {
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

// AppendColumns is like AppendTupleCancelable for the given columns of row. The columns may be undecoded values
// from DecodeRowForUpdate.
func AppendColumns(stop timeslice.Stopper, dst []byte, row []Datum, columns []int) (_ []byte, err error) {
	dst = binary.AppendUvarint(dst, uint64(len(columns)))
	for _, c := range columns {
		switch v := &row[c]; {
		case v.x != nil || len(dst)+len(v.s) > meterChunkBytes:
			if dst, err = AppendValuesCancelable(stop, dst, row[c:c+1]); err != nil {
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

// rowFormat is the format version, stored as the first byte of every row.
const rowFormat = 1

// AppendRow appends the encoding of a stored row. Element i of values is the value of column i. If the table has
// more columns when the row is decoded, the decoder treats them as added after the row was written (see DecodeRow).
func AppendRow(dst []byte, values []Datum) []byte {
	if dst == nil { // usually needs only one allocation
		capacity := 4
		for i := range values {
			capacity += 8 + len(values[i].s)
		}
		dst = make([]byte, 0, capacity)
	}
	return AppendTuple(append(dst, rowFormat), values)
}
