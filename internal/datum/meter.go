package datum

import (
	"cmp"
	"iter"
	"strings"
	"unicode/utf8"

	"github.com/cespare/xxhash/v2"

	"github.com/ssmr/ssmr/internal/turns"
)

// Meter bounds what is done with long values. Spend is told of about so many bytes that
// are read or compared. Once it has failed, it must go on failing: what was being done ends
// early, with a result that means nothing.
type Meter interface{ Spend(units int64) error }

// meterBytes is how much of a long value is read without a word to the Meter.
const meterBytes = 64 << 10

// spent reports whether a meter, which may be nil, refuses what has been done.
func spent(m Meter, units int) bool { return m != nil && m.Spend(int64(units)) != nil }

// appendLong is append in pieces; see Spent.
func appendLong(dst []byte, s string, m Meter) []byte {
	const piece = 16 * meterBytes
	if len(s) > piece {
		dst, _ = grow(m, dst, len(s)) // the meter will refuse, too
	}
	for m != nil && len(s) > piece {
		if dst, s = append(dst, s[:piece]...), s[piece:]; spent(m, piece) {
			return dst
		}
	}
	return append(dst, s...)
}

// grow is turns.Grow under a meter, which may be nil.
func grow[T any](m Meter, list []T, n int) ([]T, error) {
	if len(list)+n < longArray {
		m = nil // a stopper takes an allocation
	}
	return turns.Grow(stopper(m), list, n)
}

// stopper asks a meter, which may be nil, whether work is to end.
func stopper(m Meter) turns.Stopper {
	switch m := m.(type) {
	case nil:
		return nil
	case interface{ Stopper() turns.Stopper }: // it looks only after some work
		return m.Stopper()
	}
	return meterStopper{m}
}

type meterStopper struct{ Meter }

func (m meterStopper) Err() error { return m.Spend(0) }

// stopperMeter is a Meter that only asks whether work is to end.
type stopperMeter struct{ turns.Stopper }

func (s stopperMeter) Spend(int64) error { return s.Err() }

// CompareLong is Compare for values that may be long: texts, arrays, rows, jsonb and citext, whose
// comparison goes through all that is in them.
func CompareLong(a, b Datum, m Meter) int {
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
		const piece = 16 * meterBytes
		for len(a.s) > piece && len(b.s) > piece && a.s[:piece] == b.s[:piece] && !spent(m, piece/4) {
			a.s, b.s = a.s[piece:], b.s[piece:]
		}
		if len(a.s) > piece && len(b.s) > piece { // they differ there, or the meter has refused
			a.s, b.s = a.s[:piece], b.s[:piece]
		}
	}
	return Compare(a, b)
}

// HashLong is Hash for values that may be long.
func HashLong(seed uint64, d Datum, m Meter) uint64 {
	h := hashKind(seed, d.kind)
	switch {
	case d.kind == KindJSONB:
		return hashJSONB(h, d.s, m)
	case d.kind == KindArray || d.kind == KindRecord:
		return hashElements(h, &d.x.arr, m)
	case len(d.s) <= meterBytes || d.kind == KindEnum:
		return Hash(seed, d)
	}
	sum := xxhash.New()
	for piece := range d.pieces(m) {
		_, _ = sum.WriteString(piece)
	}
	return mix(h ^ sum.Sum64())
}

// pieces yields a text in pieces, that of a citext in lower case. It ends early where the meter, which may be nil, refuses.
func (d *Datum) pieces(m Meter) iter.Seq[string] {
	return func(yield func(string) bool) {
		for s := d.s; len(s) > 0; {
			n := min(len(s), meterBytes)
			for d.kind == KindCIText && n < min(len(s), meterBytes+utf8.UTFMax) && !utf8.RuneStart(s[n]) {
				n++
			}
			piece := s[:n]
			if d.kind == KindCIText {
				piece = strings.ToLower(piece)
			}
			if s = s[n:]; !yield(piece) || len(s) > 0 && spent(m, n) {
				return
			}
		}
	}
}

// cost is about what it takes to go through an element once, without the elements that it has itself.
func (d *Datum) cost() int { return 16 + len(d.s) + int(d.x.bytes()) }

// Clone returns the value with memory of its own: see RowReader. It fails where the meter, which may be nil, refuses.
func (d Datum) Clone(m Meter) (_ Datum, err error) {
	if len(d.s) > meterBytes {
		own, err := turns.Append(stopper(m), nil, bytesOf(d.s))
		d.s = inPlace.text(own)
		return d, err
	}
	if d.s = strings.Clone(d.s); d.kind != KindArray && d.kind != KindRecord {
		return d, nil
	}
	x := &extra{arr: d.x.arr, row: d.x.row}
	x.sum.Store(d.x.sum.Load())
	x.arr.Elems, err = grow[Datum](m, nil, len(d.x.arr.Elems))
	for i, pace, done := 0, (pace{meter: m}), 0; i < len(d.x.arr.Elems) && err == nil; i++ {
		e := d.x.arr.Elems[i]
		if done += e.cost(); e.s != "" || e.x != nil {
			e, err = e.Clone(m)
		}
		x.arr.Elems, err = append(x.arr.Elems, e), cmp.Or(err, pace.reached(done))
	}
	d.x = x
	return d, err
}

// pace tells a meter, which may be nil, how far the reading or writing of a long value has come.
type pace struct {
	meter Meter
	told  int
}

// reached fails where the meter refuses. It tells nothing of the first meterBytes.
func (p *pace) reached(offset int) error {
	if offset-p.told <= meterBytes {
		return nil
	}
	return p.tell(offset)
}

func (p *pace) tell(offset int) error {
	units := int64(offset - p.told)
	if p.told = offset; p.meter == nil {
		return nil
	}
	return p.meter.Spend(units)
}

// Spent tells a meter, which may be nil, of a value of so many bytes that was read or written, unless it is short.
// It fails where what AppendTextLong or AppendBinaryLong has written may be incomplete.
func Spent(m Meter, bytes int) error {
	if m == nil || bytes < meterBytes/16 {
		return nil
	}
	return m.Spend(int64(bytes))
}
