package datum

import "unsafe"

// SlotBytes is the size of a Datum itself, even a NULL one. Variable-length values use additional heap memory.
const SlotBytes = int64(unsafe.Sizeof(Datum{}))

// extraBytes is part of the work that log entries are charged for row values, so it must not change. It omits the field json.
const extraBytes = int64(unsafe.Sizeof(outOfLineData{}) - unsafe.Sizeof(outOfLineData{}.json))

// MemoryBytes estimates the memory that the value uses.
func (d *Datum) MemoryBytes() int64 {
	if d.x == nil || d.kind == KindJSONB {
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

// bytes returns the memory of x, including a numeric's digits but excluding an array's elements.
func (x *outOfLineData) bytes() int64 {
	if x == nil || x.json != nil {
		return 0
	}
	return extraBytes + int64(x.dec.Coeff.BitLen()/8)
}

// arraySummary caches totals over the elements of a long array. Without it, they would be recomputed many times,
// for example once per row for a parameter.
type arraySummary struct {
	memory, minOutput, tuple int64  // sums of MemoryBytes, MinOutputBytes and TupleBytes
	kinds                    uint64 // one bit for each Kind that occurs
	// All elements except those at the positions in changed have passed check. See MarkChecked.
	check   any
	changed []int32
}

// minSummarizedLen is the minimum length of an array that caches an arraySummary.
const minSummarizedLen = 1024

// summary returns the array's summary, computing it if necessary. It returns nil for a short array that has none.
func (x *outOfLineData) summary() *arraySummary {
	if len(x.arr.Elems) < minSummarizedLen {
		return x.sum.Load()
	}
	s, _ := x.summarize(nil)
	return s
}

// CacheSize computes and caches the size of a long array, charging m, which may be nil. Later size queries then
// need not scan the elements.
func (d Datum) CacheSize(m WorkMeter) (err error) {
	if d.kind == KindArray && len(d.x.arr.Elems) >= minSummarizedLen {
		_, err = d.x.summarize(m)
	}
	return err
}

func (x *outOfLineData) summarize(m WorkMeter) (*arraySummary, error) {
	if s := x.sum.Load(); s != nil {
		return s, nil
	}
	var s arraySummary
	pace := meteredProgress{meter: m}
	for i := range x.arr.Elems {
		if err := pace.reached(4 * i); err != nil {
			return nil, err
		}
		e := &x.arr.Elems[i]
		s.kinds |= 1 << e.kind
		if e.x == nil && e.kind < KindText { // fast path: most long arrays hold numbers
			s.memory, s.minOutput = s.memory+SlotBytes, s.minOutput+1
			continue
		}
		s.memory, s.minOutput, s.tuple = s.memory+e.MemoryBytes(), s.minOutput+e.MinOutputBytes(), s.tuple+TupleBytes(x.arr.Elems[i:i+1])
	}
	x.sum.Store(&s)
	return &s, nil
}

// ElemsAre reports whether all non-NULL elements of an array have the given kind.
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

// Elements returns the total number of array elements and row fields in values.
func Elements(values []Datum) (n int) {
	for i := range values {
		if x := values[i].x; x != nil {
			n += len(x.arr.Elems)
		}
	}
	return n
}
