package datum

import (
	"cmp"
	"encoding/binary"
	"unsafe"

	"github.com/ssmr/ssmr/internal/resource/timeslice"
)

// The functions in this file encode and decode values that may be long. They check stop, which may be nil, after
// every meterChunkBytes, and return its error.

// AppendTupleCancelable is like AppendTuple, but can be canceled through stop.
func AppendTupleCancelable(stop timeslice.Stopper, dst []byte, values []Datum) ([]byte, error) {
	return AppendValuesCancelable(stop, binary.AppendUvarint(dst, uint64(len(values))), values)
}

// AppendRowCancelable is like AppendRow, but can be canceled through stop.
func AppendRowCancelable(stop timeslice.Stopper, dst []byte, values []Datum) ([]byte, error) {
	if stop == nil || TupleBytes(values) < meterChunkBytes {
		return AppendRow(dst, values), nil
	}
	return AppendTupleCancelable(stop, append(dst, rowFormat), values)
}

// AppendValuesCancelable appends each value as AppendDatum does. It can be canceled through stop.
func AppendValuesCancelable(stop timeslice.Stopper, dst []byte, values []Datum) ([]byte, error) {
	end := len(dst) + meterChunkBytes
	for i := range values {
		if v := &values[i]; stop != nil && (len(dst)+len(v.s) > end || v.x != nil && v.extraEncoded() > minSummarizedLen) {
			e := cancelableEncoder{stop: stop, b: dst, checkedAt: len(dst)}
			e.grow(int(TupleBytes(values[i:])) + 8*len(values))
			e.values(values[i:])
			return e.b, e.err
		}
		dst = appendDatum(dst, &values[i])
	}
	return dst, nil
}

// cancelableEncoder appends encoded values to b and periodically checks for cancellation. After an error it does
// nothing.
type cancelableEncoder struct {
	stop      timeslice.Stopper
	b         []byte
	checkedAt int // length of b when stop was last checked
	err       error
}

func (e *cancelableEncoder) grow(n int) {
	if e.err == nil {
		e.b, e.err = timeslice.Grow(e.stop, e.b, n)
	}
}

func (e *cancelableEncoder) values(list []Datum) {
	const fixed = 32 // maximum encoded size of a value, excluding its string
	for i := 0; i < len(list) && e.err == nil; i++ {
		v := &list[i]
		if len(e.b)-e.checkedAt > meterChunkBytes {
			e.checkedAt, e.err = len(e.b), e.stop.Err()
		}
		if need := fixed + len(v.s); need > cap(e.b)-len(e.b) {
			e.grow(need)
		}
		switch {
		case e.err != nil:
		case v.kind == KindInt:
			e.b = appendInt(e.b, v.n)
		case v.kind == KindArray || v.kind == KindRecord || len(v.s) > meterChunkBytes:
			e.long(v)
		default:
			e.grow(int(v.x.bytes()))
			e.b = AppendDatum(e.b, *v)
		}
	}
}

// long appends a length-prefixed value that may be long.
func (e *cancelableEncoder) long(v *Datum) {
	if v.kind == kindEncoded {
		e.b, e.err = timeslice.Append(e.stop, e.b, bytesOf(v.s))
		return
	}
	e.b = append(e.b, v.sizedTag())
	start := len(e.b)
	switch {
	case v.kind == KindArray:
		e.b = appendArrayHead(e.b, &v.x.arr)
	case v.kind == KindRecord:
		e.b = appendRowType(e.b, v.x.row)
	case v.kind == KindEnum || v.kind == KindText && v.n > 0:
		e.b = binary.AppendVarint(e.b, v.n)
	}
	if v.kind == KindArray || v.kind == KindRecord {
		e.values(v.x.arr.Elems)
	} else {
		e.b, e.err = timeslice.Append(e.stop, e.b, bytesOf(v.s))
	}
	e.insertLength(start)
}

// insertLength inserts the length of e.b[start:] at offset start.
func (e *cancelableEncoder) insertLength(start int) {
	var head [binary.MaxVarintLen64]byte
	end := len(e.b)
	n := binary.PutUvarint(head[:], uint64(end-start))
	if e.grow(n); e.err != nil {
		return
	}
	e.b = e.b[:end+n]
	for end > start && e.err == nil {
		from := max(start, end-16*meterChunkBytes)
		copy(e.b[from+n:], e.b[from:end])
		if end = from; end > start {
			e.err = e.stop.Err()
		}
	}
	copy(e.b[start:], head[:n])
}

// bytesOf returns the bytes of s without copying. They must not be modified.
func bytesOf(s string) []byte { return unsafe.Slice(unsafe.StringData(s), len(s)) }

// DecodeDatumCancelable is like DecodeDatum, but can be canceled through stop.
func DecodeDatumCancelable(stop timeslice.Stopper, b []byte) (Datum, []byte, error) {
	var one [1]Datum
	rest, err := decodeValues(stop, one[:], b, copied)
	return one[0], rest, err
}

// decodeValues decodes len(into) values.
func decodeValues(stop timeslice.Stopper, into []Datum, b []byte, how decodeFlags) (rest []byte, err error) {
	if stop == nil || len(b) < smallTupleBytes {
		for i := range into {
			if b, err = decodeDatum(&into[i], b, how); err != nil {
				return nil, err
			}
		}
		return b, nil
	}
	for i, asked := 0, len(b); i < len(into) && err == nil; i++ {
		if len(b) > 0 && isSized(b[0]) {
			into[i], b, err = decodeSized(stop, b[0], b[1:], how)
		} else {
			b, err = decodeDatum(&into[i], b, how)
		}
		if asked-len(b) > smallTupleBytes {
			asked, err = len(b), cmp.Or(err, stop.Err())
		}
	}
	return b, err
}
