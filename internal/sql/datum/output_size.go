package datum

// MinOutputBytes returns a lower bound for the size of the output of AppendText or AppendBinary, so that callers
// can reserve memory first. It is exact for text and JSON. It ignores the quotes and escapes in arrays and bytea.
func (d *Datum) MinOutputBytes() int64 {
	switch d.kind {
	case KindText:
		return int64(len(d.s)) + d.n
	case KindJSON, KindJSONB, KindBytes, KindEnum, KindCIText:
		return int64(len(d.s))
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
