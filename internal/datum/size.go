package datum

import "unsafe"

// SlotBytes is what any value takes in memory, NULL too. Long ones take more beside it.
const SlotBytes = int64(unsafe.Sizeof(Datum{}))

const extraBytes = int64(unsafe.Sizeof(extra{}))

// MemoryBytes is about what a value takes in memory.
func (d *Datum) MemoryBytes() int64 {
	if d.x == nil {
		return SlotBytes + int64(len(d.s))
	}
	if d.kind == KindRecord {
		return SlotBytes + d.m
	}
	n := SlotBytes + d.x.bytes()
	if s := d.x.summary(); s != nil {
		return n + s.memory
	}
	for i := range d.x.arr.Elems {
		n += d.x.arr.Elems[i].MemoryBytes()
	}
	return n
}

// bytes is what a long number takes, or an array without its elements.
func (x *extra) bytes() int64 {
	if x == nil {
		return 0
	}
	return extraBytes + int64(x.dec.Coeff.BitLen()/8)
}

// summary is what is asked of all elements of a long array again and again: of a parameter, for each row.
type summary struct {
	memory, least, tuple int64  // the sums of MemoryBytes, LeastBytes and TupleBytes
	kinds                uint64 // a bit for each Kind
}

// longArray is the length from which on an array keeps its summary.
const longArray = 1024

// summary is nil where the array is short.
func (x *extra) summary() *summary {
	if len(x.arr.Elems) < longArray {
		return nil
	}
	s, _ := x.summarize(nil)
	return s
}

// Measure finds the size of a long array under a meter, which may be nil. Who asks for it later need not go through the elements.
func (d Datum) Measure(m Meter) (err error) {
	if d.kind == KindArray && len(d.x.arr.Elems) >= longArray {
		_, err = d.x.summarize(m)
	}
	return err
}

func (x *extra) summarize(m Meter) (*summary, error) {
	if s := x.sum.Load(); s != nil {
		return s, nil
	}
	var s summary
	pace := pace{meter: m}
	for i := range x.arr.Elems {
		if err := pace.reached(4 * i); err != nil {
			return nil, err
		}
		e := &x.arr.Elems[i]
		s.kinds |= 1 << e.kind
		if e.x == nil && e.kind < KindText { // most long arrays are of numbers
			s.memory, s.least = s.memory+SlotBytes, s.least+1
			continue
		}
		s.memory, s.least, s.tuple = s.memory+e.MemoryBytes(), s.least+e.LeastBytes(), s.tuple+TupleBytes(x.arr.Elems[i:i+1])
	}
	x.sum.Store(&s)
	return &s, nil
}

// ElemsAre reports whether all elements of an array that are not NULL are of a kind.
func (d Datum) ElemsAre(kind Kind) bool {
	if s := d.x.summary(); s != nil {
		return s.kinds&^(1<<kind|1<<KindNull) == 0
	}
	for i := range d.x.arr.Elems {
		if k := d.x.arr.Elems[i].kind; k != kind && k != KindNull {
			return false
		}
	}
	return true
}

// Elements counts the elements of the arrays, and the fields of the rows, among values.
func Elements(values []Datum) (n int) {
	for i := range values {
		if x := values[i].x; x != nil {
			n += len(x.arr.Elems)
		}
	}
	return n
}
