package datum

// LeastBytes is what a value takes at least where AppendText or AppendBinary writes it, for
// who has to know before there is memory for it. It is exact for texts and JSON; quotes and
// escapes within arrays and bytea are not counted.
func (d *Datum) LeastBytes() int64 {
	switch d.kind {
	case KindText:
		return int64(len(d.s)) + d.n
	case KindJSON, KindJSONB, KindBytes, KindEnum, KindCIText:
		return int64(len(d.s))
	case KindArray, KindRecord:
		n := int64(2)
		if s := d.x.summary(); s != nil {
			return n + s.least + int64(len(d.x.arr.Elems))
		}
		for i := range d.x.arr.Elems {
			n += d.x.arr.Elems[i].LeastBytes() + 1
		}
		return n
	}
	return 1
}
