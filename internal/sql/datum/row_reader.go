package datum

import "unsafe"

// DecodeRow decodes a stored row into the given slice, which has one element per table column. It decodes only the
// columns in the needed set, or all columns if that set is nil, and leaves the other elements unchanged. The row may
// have more columns than the slice. The values do not retain b.
//
// If column i was added after the row was written, its value is missing[i] (the decoded catalog.Column.Missing), or
// NULL if i >= len(missing).
func DecodeRow(b []byte, into []Datum, needed ColumnSet, missing []Datum) error {
	return DecodeRowWith(nil, b, into, needed, missing)
}

// DecodeRowWith is like DecodeRow, but uses the given ArrayDecoder for the arrays of large rows. The ArrayDecoder
// may be nil.
func DecodeRowWith(arrays ArrayDecoder, b []byte, into []Datum, needed ColumnSet, missing []Datum) error {
	last := len(into)
	if needed != nil {
		last = min(last, needed.End())
	}
	r := RowReader{Arrays: arrays, how: copied, passThrough: ColumnSet{}}
	err := r.start(b)
	if err == nil {
		err = r.Read(into, last, needed, missing)
	}
	return err
}

// DecodeRowForUpdate is like DecodeRowWith, for a caller that will encode the row again. Columns that are not
// needed are returned in undecoded form and share memory with b. They may only be tested for NULL or passed to
// AppendRow, which writes them unchanged.
func DecodeRowForUpdate(arrays ArrayDecoder, b []byte, into []Datum, needed ColumnSet, missing []Datum) error {
	r := RowReader{Arrays: arrays, how: copied} // a nil passThrough covers all columns
	err := r.start(b)
	if err == nil {
		err = r.Read(into, len(into), needed, missing)
	}
	return err
}

// ArrayDecoder decodes the arrays of large rows, so that the caller can account for their memory. An element may
// take one byte when encoded, but takes SlotBytes once decoded.
type ArrayDecoder interface {
	// DecodeArray decodes one array as DecodeDatum does. elements is the number of array elements in the row so
	// far, including this array.
	DecodeArray(encoded []byte, elements int) (Datum, error)
}

// RowReader decodes a stored row incrementally, from its first column on. Decoded strings point into the row, so
// the values are valid only while its bytes are unchanged. Use Datum.Clone to keep a value longer.
type RowReader struct {
	Arrays ArrayDecoder // may be nil

	large    bool // the row is large enough that its arrays are decoded by Arrays
	elements int  // number of elements that Arrays has decoded in this row

	rest        []byte
	how         decodeFlags
	passThrough ColumnSet // unneeded columns to return undecoded; see Start
	count       int       // number of columns in the row
	at          int       // index of the next column
}

// Start begins reading the row b. The second argument is the set of pass-through columns, and nil means all columns.
// It only affects columns that Read is not asked to decode. Read returns such a column in undecoded form if it is in
// the set, as DecodeRowForUpdate does. Otherwise Read leaves the column's element of the output slice unchanged.
func (r *RowReader) Start(b []byte, passed ColumnSet) error {
	r.how, r.passThrough = inPlace, passed
	return r.start(b)
}

// TupleOf returns a stored row in the encoding of AppendTuple. It returns nil unless the row has exactly the given
// number of columns.
func TupleOf(row []byte, columns int) []byte {
	if count, _, err := rowCount(row); err != nil || count != columns {
		return nil
	}
	return row[1:]
}

func (r *RowReader) start(b []byte) (err error) {
	r.at, r.elements, r.large = 0, 0, r.Arrays != nil && len(b) >= smallTupleBytes
	r.count, r.rest, err = rowCount(b)
	return err
}

// Read decodes the columns up to but not including end, as DecodeRow does.
func (r *RowReader) Read(into []Datum, end int, needed ColumnSet, missing []Datum) (err error) {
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
		if r.passThrough.Has(r.at) {
			into[r.at] = encoded(b[:len(b)-len(rest)])
		}
		b = rest
	}
	r.rest = b
	for ; r.at < end; r.at++ {
		if !needed.Has(r.at) && !r.passThrough.Has(r.at) {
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

// encoded wraps an encoded value in a Datum without decoding or copying it.
func encoded(b []byte) Datum {
	if b[0] == tagNull {
		return Datum{}
	}
	return Datum{kind: kindEncoded, s: unsafe.String(&b[0], len(b))}
}

// rowCount returns the number of columns stored in a row, and the bytes that follow the count.
func rowCount(b []byte) (int, []byte, error) {
	if len(b) == 0 || b[0] != rowFormat {
		return 0, nil, malformed("unknown row format")
	}
	return decodeCount(b[1:])
}
