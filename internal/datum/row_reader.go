package datum

import "unsafe"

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
