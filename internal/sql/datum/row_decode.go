package datum

import (
	"encoding/binary"
	"encoding/json"
	"math"
	"slices"
	"unsafe"

	"github.com/cockroachdb/apd/v3"

	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/resource/timeslice"
)

// DecodeDatum is the inverse of AppendDatum. It also returns the remaining bytes. The value does not retain b.
func DecodeDatum(b []byte) (d Datum, rest []byte, err error) {
	rest, err = decodeDatum(&d, b, copied)
	return d, rest, err
}

// decodeFlags controls how a value is decoded.
type decodeFlags uint8

const (
	inPlace  decodeFlags = 1 << iota // strings point into the input instead of being copied
	inArray                          // reject nested arrays, so that corrupt input cannot recurse
	inRecord                         // added once per enclosing row value, to count the depth

	copied decodeFlags = 0
)

// text converts b to a string. It copies b unless inPlace is set.
func (how decodeFlags) text(b []byte) string {
	if how&inPlace != 0 {
		return unsafe.String(unsafe.SliceData(b), len(b))
	}
	return string(b)
}

// decodeDatum decodes a value into *d, because a Datum is too large to return in registers. After an error, *d is
// undefined.
func decodeDatum(d *Datum, b []byte, how decodeFlags) (rest []byte, err error) {
	if len(b) == 0 {
		return nil, malformed("too short")
	}
	tag := b[0]
	b = b[1:]
	switch {
	case tag >= tagSmallInt:
		*d = Datum{kind: KindInt, n: int64(tag - tagSmallInt)}
		return b, nil
	case tag >= tagShortText:
		n := int(tag - tagShortText)
		if n > len(b) {
			return nil, malformed("too short")
		}
		*d = Datum{kind: KindText, s: how.text(b[:n])}
		return b[n:], nil
	}
	switch tag {
	case tagNull:
		*d = Datum{}
		return b, nil
	case tagFalse, tagTrue:
		*d = NewBool(tag == tagTrue)
		return b, nil
	case tagInt, tagDate, tagTime:
		v, n := binary.Varint(b)
		if n <= 0 {
			return nil, malformed("not a number")
		}
		*d = Datum{kind: kindOfTag(tag), n: v}
		return b[n:], nil
	case tagInt4:
		if len(b) < 4 {
			return nil, malformed("too short")
		}
		*d = Datum{kind: KindInt, n: int64(int32(binary.LittleEndian.Uint32(b)))}
		return b[4:], nil
	case tagFloat, tagTimestamp, tagTimestampTZ:
		if len(b) < 8 {
			return nil, malformed("too short")
		}
		n := binary.LittleEndian.Uint64(b)
		if tag == tagFloat {
			*d = NewFloat(math.Float64frombits(n))
		} else {
			*d = Datum{kind: kindOfTag(tag), n: int64(n)}
		}
		return b[8:], nil
	case tagUUID:
		if len(b) < 16 {
			return nil, malformed("too short")
		}
		*d = Datum{kind: KindUUID, n: int64(be64(b)), m: int64(be64(b[8:]))}
		return b[16:], nil
	case tagInterval:
		*d, b, err = decodeInterval(b)
		return b, err
	case tagText, tagNumeric:
		if len(b) == 0 || b[0] >= 0x80 || int(b[0]) >= len(b) { // the length does not fit in one byte
			break
		}
		payload, rest := b[1:1+b[0]], b[1+b[0]:]
		if tag == tagNumeric {
			return rest, decodeNumeric(d, payload)
		}
		*d = Datum{kind: KindText, s: how.text(payload)}
		return rest, nil
	}
	*d, b, err = decodeSized(nil, tag, b, how)
	return b, err
}

func kindOfTag(tag byte) Kind {
	switch tag {
	case tagInt:
		return KindInt
	case tagDate:
		return KindDate
	case tagTime:
		return KindTime
	case tagTimestamp:
		return KindTimestamp
	}
	return KindTimestampTZ
}

func decodeInterval(b []byte) (Datum, []byte, error) {
	var part [3]int64
	for i := range part {
		v, n := binary.Varint(b)
		if n <= 0 || i < 2 && v != int64(int32(v)) {
			return Datum{}, nil, malformed("not an interval")
		}
		part[i], b = v, b[n:]
	}
	return NewInterval(IntervalValue{int32(part[0]), int32(part[1]), part[2]}), b, nil
}

// decodeSized decodes a length-prefixed value.
func decodeSized(stop timeslice.Stopper, tag byte, b []byte, how decodeFlags) (Datum, []byte, error) {
	size, n := binary.Uvarint(b)
	if n <= 0 || size > uint64(len(b)-n) {
		return Datum{}, nil, malformed("too short")
	}
	payload, rest := b[n:n+int(size)], b[n+int(size):]
	if size > meterChunkBytes && how&inPlace == 0 && tag != tagArray && tag != tagRecord {
		var err error
		if payload, err = timeslice.Append(stop, nil, payload); err != nil {
			return Datum{}, nil, err
		}
		how |= inPlace
	}
	switch tag {
	case tagText:
		return NewText(how.text(payload)), rest, nil
	case tagBytes:
		return NewByteString(how.text(payload)), rest, nil
	case tagCIText:
		return NewCIText(how.text(payload)), rest, nil
	case tagJSON:
		return NewJSON(how.text(payload)), rest, nil
	case tagJSONB:
		return NewJSONB(how.text(payload)), rest, nil
	case tagNumeric:
		var d Datum
		err := decodeNumeric(&d, payload)
		return d, rest, err
	case tagChar:
		blanks, n := binary.Varint(payload)
		if n <= 0 || blanks <= 0 || blanks > MaxCharLen {
			return Datum{}, nil, malformed("not a bpchar")
		}
		return Datum{kind: KindText, s: how.text(payload[n:]), n: blanks}, rest, nil
	case tagEnum:
		place, n := binary.Varint(payload)
		if n <= 0 {
			return Datum{}, nil, malformed("not an enum")
		}
		return NewEnum(place, how.text(payload[n:])), rest, nil
	case tagArray:
		if how&inArray != 0 {
			return Datum{}, nil, malformed("array in an array")
		}
		d, err := decodeArray(stop, payload, how)
		return d, rest, err
	case tagRecord:
		d, err := decodeRecord(stop, payload, how)
		return d, rest, err
	case tagRange:
		d, err := decodeRange(how.text(payload))
		return d, rest, err
	}
	return Datum{}, nil, malformed("unknown kind of value")
}

func decodeNumeric(d *Datum, b []byte) error {
	if len(b) == 0 {
		return malformed("not a numeric")
	}
	form := b[0]
	switch form {
	case formNaN:
		*d = NewNumeric(&apd.Decimal{Form: apd.NaN})
		return nil
	case formInfinity, formMinusInfinity:
		*d = NewNumeric(&apd.Decimal{Form: apd.Infinite, Negative: form == formMinusInfinity})
		return nil
	case formPositive, formNegative:
	default:
		return malformed("invalid numeric form")
	}
	scale, n := binary.Uvarint(b[1:])
	if n <= 0 || scale > MaxNumericScale {
		return malformed("invalid numeric scale")
	}
	coeff := b[1+n:]
	if v, ok := smallCoefficient(coeff); ok {
		if form == formNegative {
			v = -v
		}
		*d = Datum{kind: KindNumeric, n: v, m: int64(scale)}
		return nil
	}
	x := &outOfLineData{}
	x.dec.Coeff.SetBytes(coeff)
	x.dec.Exponent = -int32(scale)
	x.dec.Negative = form == formNegative && x.dec.Coeff.Sign() != 0
	if CheckNumeric(&x.dec) != nil {
		return malformed("numeric is too large")
	}
	*d = numericOf(x)
	return nil
}

// smallCoefficient decodes a big-endian number. It returns false if the number needs more than 63 bits.
func smallCoefficient(b []byte) (int64, bool) {
	if len(b) > 8 || len(b) == 8 && b[0] > 127 {
		return 0, false
	}
	v := int64(0)
	for _, c := range b {
		v = v<<8 | int64(c)
	}
	return v, true
}

// decodeArrayHead decodes an array's header, and returns the number of elements that follow.
func decodeArrayHead(b []byte) (a Array, elements int, rest []byte, err error) {
	oid, n := binary.Uvarint(b)
	if n <= 0 || oid > 1<<32-1 || infoOf(uint32(oid)) == nil {
		return a, 0, nil, malformed("invalid array element type")
	}
	b = b[n:]
	ndim, n := binary.Uvarint(b)
	if n <= 0 || ndim > MaxDims {
		return a, 0, nil, malformed("invalid number of array dimensions")
	}
	b = b[n:]
	a.Elem = Type{uint32(oid), -1}
	total := uint64(0)
	if ndim > 0 {
		a.Dims, total = make([]Dim, ndim), 1
	}
	for i := range a.Dims {
		length, n := binary.Uvarint(b)
		if n <= 0 || length > uint64(len(b)) {
			return a, 0, nil, malformed("invalid array length")
		}
		lower, m := binary.Varint(b[n:])
		if m <= 0 || lower != int64(int32(lower)) {
			return a, 0, nil, malformed("invalid array lower bound")
		}
		a.Dims[i] = Dim{int32(length), int32(lower)}
		b = b[n+m:]
		total *= length
		if total > uint64(len(b)) {
			return a, 0, nil, malformed("invalid array length")
		}
	}
	return a, int(total), b, nil
}

// decodeArray decodes an array's payload. If stop is not nil, it also calls Datum.CacheSize on the array. The size
// of a long array would otherwise be computed on first use, when the computation cannot be canceled.
func decodeArray(stop timeslice.Stopper, b []byte, how decodeFlags) (Datum, error) {
	head, total, b, err := decodeArrayHead(b)
	if err != nil {
		return Datum{}, err
	}
	x := &outOfLineData{arr: head}
	if x.arr.Elems, err = timeslice.Grow(stop, x.arr.Elems, total); err != nil {
		return Datum{}, err
	}
	x.arr.Elems = x.arr.Elems[:total]
	if b, err = decodeValues(stop, x.arr.Elems, b, how&^inPlace|inArray); err != nil {
		return Datum{}, err
	}
	if len(b) > 0 {
		return Datum{}, malformed("trailing bytes")
	}
	d := Datum{kind: KindArray, x: x}
	if stop != nil {
		err = d.CacheSize(stopperMeter{stop})
	}
	return d, err
}

// skipDatum skips one encoded value and returns the remaining bytes.
func skipDatum(b []byte) ([]byte, error) {
	if len(b) == 0 {
		return nil, malformed("too short")
	}
	tag := b[0]
	b = b[1:]
	size := 0
	switch {
	case tag >= tagSmallInt:
	case tag >= tagShortText:
		size = int(tag - tagShortText)
	default:
		switch tag {
		case tagNull, tagFalse, tagTrue:
		case tagInt4:
			size = 4
		case tagFloat, tagTimestamp, tagTimestampTZ:
			size = 8
		case tagUUID:
			size = 16
		case tagInt, tagDate, tagTime:
			return skipVarints(b, 1)
		case tagInterval:
			return skipVarints(b, 3)
		default:
			if !isSized(tag) {
				return nil, malformed("unknown kind of value")
			}
			v, n := binary.Uvarint(b)
			if n <= 0 || v > uint64(len(b)-n) {
				return nil, malformed("too short")
			}
			size = n + int(v)
		}
	}
	if size > len(b) {
		return nil, malformed("too short")
	}
	return b[size:], nil
}

func skipVarints(b []byte, count int) ([]byte, error) {
	for ; count > 0; count-- {
		_, n := binary.Uvarint(b)
		if n <= 0 {
			return nil, malformed("not a number")
		}
		b = b[n:]
	}
	return b, nil
}

// DecodeTuple is the inverse of AppendTuple. b must hold exactly one tuple. The values are appended to into, and do
// not retain b.
func DecodeTuple(b []byte, into []Datum) ([]Datum, error) { return decodeTuple(nil, b, into, copied) }

// DecodeTupleCancelable is like DecodeTuple, but fails soon after stop reports an error. stop may be nil.
func DecodeTupleCancelable(stop timeslice.Stopper, b []byte, into []Datum) ([]Datum, error) {
	return decodeTuple(stop, b, into, copied)
}

// MarshalJSON encodes the value as a one-element tuple in a base64 string.
func (d Datum) MarshalJSON() ([]byte, error) { return json.Marshal(AppendTuple(nil, []Datum{d})) }

// UnmarshalJSON is the inverse of MarshalJSON.
func (d *Datum) UnmarshalJSON(text []byte) error {
	var b []byte
	if err := format.Unmarshal(text, &b); err != nil {
		return err
	}
	values, err := DecodeTuple(b, nil)
	if err != nil || len(values) != 1 {
		return malformed("expected exactly one value")
	}
	*d = values[0]
	return nil
}

// DecodeTupleInPlace is like DecodeTupleCancelable, but the strings in the result point into b. The caller must not
// modify b afterwards.
func DecodeTupleInPlace(stop timeslice.Stopper, b []byte, into []Datum) ([]Datum, error) {
	return decodeTuple(stop, b, into, inPlace)
}

func decodeTuple(stop timeslice.Stopper, b []byte, into []Datum, how decodeFlags) ([]Datum, error) {
	count, b, err := decodeCount(b)
	if err != nil {
		return into, err
	}
	first := len(into)
	into = slices.Grow(into, count)[:first+count]
	if b, err = decodeValues(stop, into[first:], b, how); err != nil {
		return into, err
	}
	if len(b) > 0 {
		return into, malformed("trailing bytes")
	}
	return into, nil
}

func decodeCount(b []byte) (int, []byte, error) {
	count, n := binary.Uvarint(b)
	if n <= 0 || count > uint64(len(b)-n) {
		return 0, nil, malformed("invalid value count")
	}
	return int(count), b[n:], nil
}

// smallTupleBytes is the encoded size below which a tuple counts as small. The array elements of a small tuple take
// less than a megabyte once decoded.
const smallTupleBytes = 16 << 10

// TupleElements counts the array elements in an encoded tuple, up to the first malformed value. It returns 0 for a
// tuple that is too small to hold many.
func TupleElements(tuple []byte) int {
	if len(tuple) < smallTupleBytes {
		return 0
	}
	_, b, _ := decodeCount(tuple)
	return encodedElements(b, 0)
}

// RowElements is like TupleElements for a stored row, which may be nil.
func RowElements(row []byte) int { return TupleElements(row[min(len(row), 1):]) }

// encodedElements counts the array elements in a sequence of encoded values. depth is the number of enclosing row
// values.
func encodedElements(values []byte, depth int) (elements int) {
	for len(values) > 0 && depth < int(maxRecordDepth) {
		rest, err := skipDatum(values)
		if err != nil {
			break
		}
		if tag := values[0]; tag == tagArray || tag == tagRecord {
			_, n := binary.Uvarint(values[1:])
			payload := values[1+n : len(values)-len(rest)]
			if tag == tagArray {
				_, n, _, _ = decodeArrayHead(payload)
			} else {
				_, fields, _ := decodeRowType(payload)
				n = encodedElements(fields, depth+1)
			}
			elements += n
		}
		values = rest
	}
	return elements
}
