package datum

import (
	"cmp"
	"iter"
	"strings"
	"unicode/utf8"

	"github.com/cespare/xxhash/v2"

	"github.com/ssmr/ssmr/internal/resource/timeslice"
)

// WorkMeter limits the work done on long values, and lets it be canceled. Spend is called with the approximate
// number of bytes read or compared. Once Spend has failed, it must keep failing. The operation then ends early, and
// its result is meaningless.
type WorkMeter interface{ Spend(units int64) error }

// meterChunkBytes is how many bytes of a long value are processed between two calls to the WorkMeter.
const meterChunkBytes = 64 << 10

// chargeFails charges units to m, which may be nil, and reports whether that failed.
func chargeFails(m WorkMeter, units int) bool { return m != nil && m.Spend(int64(units)) != nil }

// appendLong appends s in chunks and charges m for each. If m fails, the output is incomplete (see ChargeBytes).
func appendLong(dst []byte, s string, m WorkMeter) []byte {
	const piece = 16 * meterChunkBytes
	if len(s) > piece {
		dst, _ = grow(m, dst, len(s)) // after an error, the charge below fails as well
	}
	for m != nil && len(s) > piece {
		if dst, s = append(dst, s[:piece]...), s[piece:]; chargeFails(m, piece) {
			return dst
		}
	}
	return append(dst, s...)
}

// grow is like timeslice.Grow, but is canceled through m, which may be nil.
func grow[T any](m WorkMeter, list []T, n int) ([]T, error) {
	if len(list)+n < minSummarizedLen {
		m = nil // avoid allocating a stopper for short slices
	}
	return timeslice.Grow(stopper(m), list, n)
}

// stopper adapts m, which may be nil, to a timeslice.Stopper.
func stopper(m WorkMeter) timeslice.Stopper {
	switch m := m.(type) {
	case nil:
		return nil
	case interface{ Stopper() timeslice.Stopper }: // preferred, because Spend(0) may skip the cancellation check
		return m.Stopper()
	}
	return meterStopper{m}
}

type meterStopper struct{ WorkMeter }

func (m meterStopper) Err() error { return m.Spend(0) }

// stopperMeter is a WorkMeter that only checks for cancellation.
type stopperMeter struct{ timeslice.Stopper }

func (s stopperMeter) Spend(int64) error { return s.Err() }

// CompareMetered is like Compare, but charges m while it compares long text, citext, jsonb, array and row values.
func CompareMetered(a, b Datum, m WorkMeter) int {
	switch {
	case a.kind != b.kind:
		return compareKinds(a.kind, b.kind)
	case a.kind == KindJSONB:
		return compareJSONB(a.s, b.s, m)
	case a.kind == KindCIText:
		return compareFolded(a.s, b.s, m)
	case a.kind == KindArray:
		return compareArray(&a.x.arr, &b.x.arr, m)
	case a.kind == KindRecord:
		return compareRecord(a.x.arr.Elems, b.x.arr.Elems, m)
	case a.kind == KindText || a.kind == KindBytes:
		const piece = 16 * meterChunkBytes
		for len(a.s) > piece && len(b.s) > piece && a.s[:piece] == b.s[:piece] && !chargeFails(m, piece/4) {
			a.s, b.s = a.s[piece:], b.s[piece:]
		}
		if len(a.s) > piece && len(b.s) > piece { // they differ in this chunk, or the meter has failed
			a.s, b.s = a.s[:piece], b.s[:piece]
		}
	}
	return Compare(a, b)
}

// HashMetered is like Hash, but charges m for long values.
func HashMetered(seed uint64, d Datum, m WorkMeter) uint64 {
	h := hashKind(seed, d.kind)
	switch {
	case d.kind == KindJSONB:
		return hashJSONB(h, d.s, m)
	case d.kind == KindArray || d.kind == KindRecord:
		return hashElements(h, &d.x.arr, m)
	case len(d.s) <= meterChunkBytes || d.kind == KindEnum || d.kind == KindRange:
		return Hash(seed, d)
	}
	sum := xxhash.New()
	for piece := range d.chunks(m) {
		_, _ = sum.WriteString(piece)
	}
	return mix(h ^ sum.Sum64())
}

// chunks yields the value's string in chunks, lowercased for citext. It stops early if m, which may be nil, fails.
func (d *Datum) chunks(m WorkMeter) iter.Seq[string] {
	return func(yield func(string) bool) {
		for s := d.s; len(s) > 0; {
			n := min(len(s), meterChunkBytes)
			for d.kind == KindCIText && n < min(len(s), meterChunkBytes+utf8.UTFMax) && !utf8.RuneStart(s[n]) {
				n++
			}
			piece := s[:n]
			if d.kind == KindCIText {
				piece = strings.ToLower(piece)
			}
			if s = s[n:]; !yield(piece) || len(s) > 0 && chargeFails(m, n) {
				return
			}
		}
	}
}

// cost returns the approximate work to process one element, excluding any nested elements.
func (d *Datum) cost() int { return 16 + len(d.s) + int(d.x.bytes()) }

// Clone returns a deep copy of the value, for example to keep a value from a RowReader. It charges m, which may be
// nil, and fails if m does.
func (d Datum) Clone(m WorkMeter) (_ Datum, err error) {
	if len(d.s) > meterChunkBytes {
		own, err := timeslice.Append(stopper(m), nil, bytesOf(d.s))
		d.s = inPlace.text(own)
		return d, err
	}
	if d.s = strings.Clone(d.s); d.kind != KindArray && d.kind != KindRecord {
		return d, nil
	}
	x := &outOfLineData{arr: d.x.arr, row: d.x.row}
	x.sum.Store(d.x.sum.Load())
	x.arr.Elems, err = grow[Datum](m, nil, len(d.x.arr.Elems))
	for i, pace, done := 0, (meteredProgress{meter: m}), 0; i < len(d.x.arr.Elems) && err == nil; i++ {
		e := d.x.arr.Elems[i]
		if done += e.cost(); e.s != "" || e.x != nil {
			e, err = e.Clone(m)
		}
		x.arr.Elems, err = append(x.arr.Elems, e), cmp.Or(err, pace.reached(done))
	}
	d.x = x
	return d, err
}

// meteredProgress charges a meter, which may be nil, as the reading or writing of a long value advances.
type meteredProgress struct {
	meter   WorkMeter
	charged int
}

// reached records progress up to the given offset. If more than meterChunkBytes have accumulated since the last
// charge, it charges the meter and returns the meter's error.
func (p *meteredProgress) reached(offset int) error {
	if offset-p.charged <= meterChunkBytes {
		return nil
	}
	return p.charge(offset)
}

func (p *meteredProgress) charge(offset int) error {
	units := int64(offset - p.charged)
	if p.charged = offset; p.meter == nil {
		return nil
	}
	return p.meter.Spend(units)
}

// ChargeBytes charges m, which may be nil, for a value of the given size, unless the value is short. Call it after
// AppendTextMetered or AppendBinaryMetered: it returns an error if their output may be incomplete.
func ChargeBytes(m WorkMeter, bytes int) error {
	if m == nil || bytes < meterChunkBytes/16 {
		return nil
	}
	return m.Spend(int64(bytes))
}
