package datum

// MinOutputBytes returns a lower bound for the size of the output of AppendText or AppendBinary, so that callers
// can reserve memory first. It is exact for text and JSON. It ignores the quotes and escapes in arrays and bytea.
func (d *Datum) MinOutputBytes() int64 {
	switch d.kind {
	case KindText:
		return int64(len(d.s)) + d.n
	case KindJSON, KindJSONB, KindBytes, KindCIText:
		return int64(len(d.s))
	case KindEnum: // its current label may be empty
		return 0
	case KindRange:
		return int64(len(d.s) / 4)
	case KindArray, KindRecord:
		n := int64(2)
		if s := d.x.summary(); s != nil {
			return n + s.minOutput + int64(len(d.x.arr.Elems))
		}
		for i := range d.x.arr.Elems {
			n += d.x.arr.Elems[i].MinOutputBytes() + 1
		}
		return n
	}
	return 1
}

// MinOutputBytesAs is like MinOutputBytes, but includes the padding that the type modifiers of character(n) add to the output.
func (d *Datum) MinOutputBytesAs(t Type) int64 {
	if d.kind != KindArray && d.kind != KindRecord && t.OID != Char.OID {
		return d.MinOutputBytes()
	}
	return max(d.MinOutputBytes(), d.paddedBytes(t))
}

// paddedBytes returns the total declared length of the character(n) values in d.
func (d *Datum) paddedBytes(t Type) (sum int64) {
	switch d.kind {
	case KindText:
		if n, ok := t.MaxLen(); ok && t.OID == Char.OID {
			return int64(n)
		}
	case KindArray:
		if elem, _ := t.Elem(); elem.OID == Char.OID || elem.Kind() == KindRecord {
			for i := range d.x.arr.Elems {
				sum += d.x.arr.Elems[i].paddedBytes(elem)
			}
		}
	case KindRecord:
		row, fields := d.Record()
		for i := range fields {
			sum += fields[i].paddedBytes(row.Types[i])
		}
	}
	return sum
}
