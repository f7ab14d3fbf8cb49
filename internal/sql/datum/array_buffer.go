package datum

import (
	"iter"
	"slices"
)

// ArrayBuffer changes an array in place. A change invalidates the results of all earlier calls of Put, so the owner
// must abandon the buffer as soon as other code may have retained one.
type ArrayBuffer struct {
	arr  Array
	sum  arraySummary
	last *outOfLineData // the latest result of Put, which MarkChecked may have marked
}

// NewArrayBuffer copies an array that is not empty into storage, whose capacity limits the growth of the buffer. It
// charges m, which may be nil.
func NewArrayBuffer(d Datum, storage []Datum, m WorkMeter) (*ArrayBuffer, error) {
	b := &ArrayBuffer{arr: d.x.arr}
	b.arr.Elems, b.sum.memory = storage[:len(b.arr.Elems)], int64(cap(storage))*SlotBytes
	pace := meteredProgress{meter: m}
	for i := range b.arr.Elems {
		if err := pace.reached(4 * i); err != nil {
			return nil, err
		}
		b.arr.Elems[i] = d.x.arr.Elems[i]
		b.count(i, 1)
	}
	return b, nil
}

// count adds element i to the summary if sign is 1, and subtracts it if sign is -1. Its slot is always counted.
func (b *ArrayBuffer) count(i int, sign int64) {
	e, s := &b.arr.Elems[i], &b.sum
	s.kinds |= 1 << e.kind
	if e.x == nil && e.kind < KindText { // as in summarize
		s.minOutput += sign
		return
	}
	s.memory += sign * (e.MemoryBytes() - SlotBytes)
	s.minOutput += sign * e.MinOutputBytes()
	s.tuple += sign * TupleBytes(b.arr.Elems[i:i+1])
}

// Cap returns the maximum number of elements. It is 0 if b is nil.
func (b *ArrayBuffer) Cap() int {
	if b == nil {
		return 0
	}
	return cap(b.arr.Elems)
}

// Put stores values from the zero-based position at onward, and returns the array. An array of one dimension can grow up
// to Cap, and a gap is filled with NULLs. The MemoryBytes of the result include the unused capacity.
func (b *ArrayBuffer) Put(at int, values []Datum) Datum {
	end := at + len(values)
	if end > len(b.arr.Elems) {
		b.arr.Dims = []Dim{{Len: int32(end), Lower: b.arr.Dims[0].Lower}}
	}
	for i := len(b.arr.Elems); i < end; i++ {
		b.arr.Elems = append(b.arr.Elems, Null)
		b.count(i, 1)
	}
	for i := at; i < end; i++ {
		b.count(i, -1)
		b.arr.Elems[i] = values[i-at]
		b.count(i, 1)
	}
	sum := b.sum
	if b.last != nil {
		// After this many changes, checking all elements again takes constant time for each change.
		if old := b.last.sum.Load(); old.check != nil && len(old.changed)+len(values) <= len(b.arr.Elems)/4 {
			sum.check, sum.changed = old.check, old.changed
			for i := at; i < end; i++ {
				sum.changed = append(sum.changed, int32(i))
			}
		}
	}
	d := NewArrayDims(b.arr.Elem, b.arr.Dims, slices.Clip(b.arr.Elems))
	d.x.sum.Store(&sum)
	b.last = d.x
	return d
}

// MarkChecked records that all elements of an array have passed a check, which a comparable value other than nil
// identifies. NULL must pass it. An array remembers only its latest check.
func (d Datum) MarkChecked(check any) {
	old, _ := d.x.summarize(nil)
	if old.check == check && old.changed == nil {
		return
	}
	s := *old
	s.check, s.changed = check, nil
	d.x.sum.Store(&s)
}

// Unchecked returns the elements of an array that are not known to have passed a check. See MarkChecked.
func (d Datum) Unchecked(check any) iter.Seq[Datum] {
	s := d.x.sum.Load()
	if s == nil || s.check != check {
		return slices.Values(d.x.arr.Elems)
	}
	return func(yield func(Datum) bool) {
		for _, i := range s.changed {
			if !yield(d.x.arr.Elems[i]) {
				return
			}
		}
	}
}
