package datum

import (
	"encoding/binary"
	"math"
	"math/bits"
	"slices"
	"unsafe"

	"github.com/cockroachdb/apd/v3"
)

// DecodeDatum is the inverse of AppendDatum; it returns what follows the value.
// The value does not keep b.
func DecodeDatum(b []byte) (d Datum, rest []byte, err error) {
	rest, err = decodeDatum(&d, b, copied)
	return d, rest, err
}

// decoding says how a value is decoded.
type decoding uint8

const (
	inPlace  decoding = 1 << iota // texts point into the encoding
	inArray                       // refuses an array, so that rubbish does not nest
	inRecord                      // for each row that the value is within

	copied decoding = 0
)

// text makes the string of a value.
func (how decoding) text(b []byte) string {
	if how&inPlace != 0 {
		return unsafe.String(unsafe.SliceData(b), len(b))
	}
	return string(b)
}

// decodeDatum decodes a value into the place where it is wanted: it is too wide for registers. After an error
// nothing can be said of what is there.
func decodeDatum(d *Datum, b []byte, how decoding) (rest []byte, err error) {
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
	}
	*d, b, err = decodeSized(tag, b, how)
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

// decodeSized decodes a value whose length precedes it.
func decodeSized(tag byte, b []byte, how decoding) (Datum, []byte, error) {
	size, n := binary.Uvarint(b)
	if n <= 0 || size > uint64(len(b)-n) {
		return Datum{}, nil, malformed("too short")
	}
	payload, rest := b[n:n+int(size)], b[n+int(size):]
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
		d, err := decodeNumeric(payload)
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
		d, err := decodeArray(payload, how)
		return d, rest, err
	case tagRecord:
		d, err := decodeRecord(payload, how)
		return d, rest, err
	}
	return Datum{}, nil, malformed("unknown kind of value")
}

func decodeNumeric(b []byte) (Datum, error) {
	if len(b) == 0 {
		return Datum{}, malformed("not a numeric")
	}
	form := b[0]
	switch form {
	case formNaN:
		return NewNumeric(&apd.Decimal{Form: apd.NaN}), nil
	case formInfinity, formMinusInfinity:
		return NewNumeric(&apd.Decimal{Form: apd.Infinite, Negative: form == formMinusInfinity}), nil
	case formPositive, formNegative:
	default:
		return Datum{}, malformed("form of a numeric")
	}
	scale, n := binary.Uvarint(b[1:])
	if n <= 0 || scale > MaxNumericScale {
		return Datum{}, malformed("scale of a numeric")
	}
	coeff := b[1+n:]
	if v, ok := smallCoefficient(coeff); ok {
		if form == formNegative {
			v = -v
		}
		return NewSmallNumeric(v, int(scale)), nil
	}
	x := &extra{}
	x.dec.Coeff.SetBytes(coeff)
	x.dec.Exponent = -int32(scale)
	x.dec.Negative = form == formNegative && x.dec.Coeff.Sign() != 0
	if CheckNumeric(&x.dec) != nil {
		return Datum{}, malformed("numeric is too large")
	}
	return numericOf(x), nil
}

// smallCoefficient reads a big endian number; false if it needs more than 63 bits.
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

// decodeArrayHead decodes what is before the elements of an array, and counts these.
func decodeArrayHead(b []byte) (a Array, elements int, rest []byte, err error) {
	oid, n := binary.Uvarint(b)
	if n <= 0 || oid > 1<<32-1 || infoOf(uint32(oid)) == nil {
		return a, 0, nil, malformed("type of an array's elements")
	}
	b = b[n:]
	ndim, n := binary.Uvarint(b)
	if n <= 0 || ndim > MaxDims {
		return a, 0, nil, malformed("dimensions of an array")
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
			return a, 0, nil, malformed("length of an array")
		}
		lower, m := binary.Varint(b[n:])
		if m <= 0 || lower != int64(int32(lower)) {
			return a, 0, nil, malformed("lower bound of an array")
		}
		a.Dims[i] = Dim{int32(length), int32(lower)}
		b = b[n+m:]
		total *= length
		if total > uint64(len(b)) {
			return a, 0, nil, malformed("length of an array")
		}
	}
	return a, int(total), b, nil
}

func decodeArray(b []byte, how decoding) (Datum, error) {
	head, total, b, err := decodeArrayHead(b)
	if err != nil {
		return Datum{}, err
	}
	x := &extra{arr: head}
	if total > 0 {
		x.arr.Elems = make([]Datum, total)
	}
	for i := range x.arr.Elems {
		if b, err = decodeDatum(&x.arr.Elems[i], b, how&^inPlace|inArray); err != nil {
			return Datum{}, err
		}
	}
	if len(b) > 0 {
		return Datum{}, malformed("bytes are left over")
	}
	return Datum{kind: KindArray, x: x}, nil
}

// skipDatum returns what follows a value.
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
		case tagNumeric, tagText, tagBytes, tagJSON, tagJSONB, tagArray, tagEnum, tagChar, tagCIText, tagRecord:
			v, n := binary.Uvarint(b)
			if n <= 0 || v > uint64(len(b)-n) {
				return nil, malformed("too short")
			}
			size = n + int(v)
		default:
			return nil, malformed("unknown kind of value")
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

// DecodeTuple is the inverse of AppendTuple for all of b: it appends the values
// to into and returns it. The values do not keep b.
func DecodeTuple(b []byte, into []Datum) ([]Datum, error) { return decodeTuple(b, into, copied) }

// GobEncode implements gob.GobEncoder.
func (d Datum) GobEncode() ([]byte, error) { return AppendTuple(nil, []Datum{d}), nil }

// GobDecode implements gob.GobDecoder.
func (d *Datum) GobDecode(b []byte) error {
	values, err := DecodeTuple(b, nil)
	if err != nil || len(values) != 1 {
		return malformed("not one value")
	}
	*d = values[0]
	return nil
}

// DecodeTupleInPlace is DecodeTuple for a b that does not change any more: texts and their like point into it.
func DecodeTupleInPlace(b []byte, into []Datum) ([]Datum, error) {
	return decodeTuple(b, into, inPlace)
}

func decodeTuple(b []byte, into []Datum, how decoding) ([]Datum, error) {
	count, b, err := decodeCount(b)
	if err != nil {
		return into, err
	}
	for range count {
		into = append(into, Datum{})
		if b, err = decodeDatum(&into[len(into)-1], b, how); err != nil {
			return into, err
		}
	}
	if len(b) > 0 {
		return into, malformed("bytes are left over")
	}
	return into, nil
}

func decodeCount(b []byte) (int, []byte, error) {
	count, n := binary.Uvarint(b)
	if n <= 0 || count > uint64(len(b)-n) {
		return 0, nil, malformed("number of values")
	}
	return int(count), b[n:], nil
}

// Columns is a set of column indexes; nil is the set of all columns.
type Columns []uint64

// ColumnsOf is the set of the columns that expressions refer to, as expr.Columns tells them.
func ColumnsOf(used map[int]bool) Columns {
	set := Columns{}
	for c := range used {
		if c >= 0 && c < 1<<14 {
			set = set.With(c)
		}
	}
	return set
}

// With returns the set with a column added; a nil set is taken for an empty
// one. The set that it was called on must not be used any more.
func (c Columns) With(column int) Columns {
	if c == nil {
		c = Columns{}
	}
	for len(c) <= column/64 {
		c = append(c, 0)
	}
	c[column/64] |= 1 << (column % 64)
	return c
}

// Has reports whether the column is in the set.
func (c Columns) Has(column int) bool {
	return c == nil || column/64 < len(c) && c[column/64]>>(column%64)&1 == 1
}

// Union returns the columns that are in either set.
func (c Columns) Union(o Columns) Columns {
	if c == nil || o == nil {
		return nil
	}
	if len(c) < len(o) {
		c, o = o, c
	}
	c = slices.Clone(c)
	for i, word := range o {
		c[i] |= word
	}
	return c
}

// Count is the number of columns in a set that is not nil.
func (c Columns) Count() (n int) {
	for _, word := range c {
		n += bits.OnesCount64(word)
	}
	return n
}

// End is behind the last column of a set that is not nil.
func (c Columns) End() int {
	end := 64 * len(c)
	for end > 0 && !c.Has(end-1) {
		end--
	}
	return end
}

// DecodeRow decodes the columns of a stored row that are needed (nil: all) into
// into, whose length is that of the table's columns. Columns that are absent
// from the row get missing's value (catalog.Column.Missing, decoded), NULL where
// missing is shorter. Columns that are not needed keep what into held. The row
// may have more columns than into. The values do not keep b.
func DecodeRow(b []byte, into []Datum, needed Columns, missing []Datum) error {
	return DecodeRowBy(nil, b, into, needed, missing)
}

// DecodeRowBy is DecodeRow with an ArrayDecoder, which may be nil.
func DecodeRowBy(arrays ArrayDecoder, b []byte, into []Datum, needed Columns, missing []Datum) error {
	last := len(into)
	if needed != nil {
		last = min(last, needed.End())
	}
	r := RowReader{Arrays: arrays, how: copied, passed: Columns{}}
	err := r.start(b)
	if err == nil {
		err = r.Read(into, last, needed, missing)
	}
	return err
}

// DecodeRowPart is DecodeRowBy for who is to write the row again, changed or not: columns that are not
// needed are not NULL where the row's are not, and AppendRow writes them as they were. Nothing else may be
// done with them. They share memory with b.
func DecodeRowPart(arrays ArrayDecoder, b []byte, into []Datum, needed Columns, missing []Datum) error {
	r := RowReader{Arrays: arrays, how: copied} // all columns are passed on
	err := r.start(b)
	if err == nil {
		err = r.Read(into, len(into), needed, missing)
	}
	return err
}

// ArrayDecoder decodes the arrays of large rows. An element may have one byte there, and takes SlotBytes in memory.
type ArrayDecoder interface {
	// DecodeArray is DecodeDatum of an array, with which so many elements of its row are decoded.
	DecodeArray(encoded []byte, elements int) (Datum, error)
}

// RowReader decodes a stored row from its first column on, in as many steps as one likes. The values are to be
// used only while the row stays as it is: texts and their like point into it. Who keeps one longer keeps a Clone.
type RowReader struct {
	Arrays ArrayDecoder // may be nil

	large    bool // the row's arrays are for Arrays
	elements int  // of those that were

	rest   []byte
	how    decoding
	passed Columns // of those that are not needed; see Start
	count  int     // of the columns in the row
	at     int     // the next column
}

// Start begins with a row. Of the columns that are not needed, those in passed (nil: all) become values that can be
// written again, as DecodeRowPart has them; the others keep what was there.
func (r *RowReader) Start(b []byte, passed Columns) error {
	r.how, r.passed = inPlace, passed
	return r.start(b)
}

// TupleOf returns a stored row as AppendTuple writes it, if it has so many columns; nil otherwise.
func TupleOf(row []byte, columns int) []byte {
	if count, _, err := rowCount(row); err != nil || count != columns {
		return nil
	}
	return row[1:]
}

func (r *RowReader) start(b []byte) (err error) {
	r.at, r.elements, r.large = 0, 0, r.Arrays != nil && len(b) >= fewElements
	r.count, r.rest, err = rowCount(b)
	return err
}

// Read decodes the columns up to end, which is not among them, as DecodeRow does.
func (r *RowReader) Read(into []Datum, end int, needed Columns, missing []Datum) (err error) {
	b := r.rest
	for last := min(end, r.count); r.at < last; r.at++ {
		if needed.Has(r.at) {
			if r.large && len(b) > 0 && b[0] == tagArray {
				b, err = r.readArray(&into[r.at], b)
			} else {
				b, err = decodeDatum(&into[r.at], b, r.how)
			}
			if err != nil {
				return err
			}
			continue
		}
		rest, err := skipDatum(b)
		if err != nil {
			return err
		}
		if r.passed.Has(r.at) {
			into[r.at] = encoded(b[:len(b)-len(rest)])
		}
		b = rest
	}
	r.rest = b
	for ; r.at < end; r.at++ {
		if !needed.Has(r.at) && !r.passed.Has(r.at) {
			continue
		}
		into[r.at] = Datum{}
		if r.at < len(missing) {
			into[r.at] = missing[r.at]
		}
	}
	return nil
}

func (r *RowReader) readArray(d *Datum, b []byte) (rest []byte, err error) {
	if rest, err = skipDatum(b); err != nil {
		return nil, err
	}
	b = b[:len(b)-len(rest)]
	r.elements += encodedElements(b, 0)
	*d, err = r.Arrays.DecodeArray(b, r.elements)
	return rest, err
}

// encoded makes a value of its encoding, without a copy.
func encoded(b []byte) Datum {
	if b[0] == tagNull {
		return Datum{}
	}
	return Datum{kind: kindEncoded, s: unsafe.String(&b[0], len(b))}
}

// rowCount returns the number of columns that are in the row, and what follows it. Those with an
// index at or above it are absent.
func rowCount(b []byte) (int, []byte, error) {
	if len(b) == 0 || b[0] != rowFormat {
		return 0, nil, malformed("format of a row")
	}
	return decodeCount(b[1:])
}

// HasLongArray reports whether a tuple has an array that may be of ManyElements, or more.
func HasLongArray(tuple []byte) bool {
	if len(tuple) < ManyElements {
		return false
	}
	_, b, err := decodeCount(tuple)
	nested := 0
	for err == nil && len(b) > 0 {
		value := b
		if b, err = skipDatum(b); value[0] == tagArray || value[0] == tagRecord {
			nested += len(value) - len(b)
		}
	}
	return nested >= ManyElements
}

// fewElements take less than a megabyte.
const fewElements = 16 << 10

// TupleElements counts the elements of the arrays in a tuple, as far as it is well formed; 0 where they can be but few.
func TupleElements(tuple []byte) int {
	if len(tuple) < fewElements {
		return 0
	}
	_, b, _ := decodeCount(tuple)
	return encodedElements(b, 0)
}

// encodedElements is TupleElements of encoded values, which lie within so many rows.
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
