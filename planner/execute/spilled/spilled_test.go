package spilled

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/spill"
	"github.com/ssmr/ssmr/internal/testhooks/testrand"
)

// TestOrder checks that spilled rows are read back intact and in order, and that the number of sorted runs stays
// small however many are written.
func TestOrder(t *testing.T) {
	random := testrand.New(t)
	store, err := spill.Open(spill.Config{Dir: t.TempDir(), Bytes: 1 << 30})
	if err != nil {
		t.Fatal(err)
	}
	space := store.Account().NewTempFile(nil)
	defer space.Close()
	row := func(n int) Row {
		r := Row{ID: object.ID(fmt.Sprintf("%06d", n)), At: object.Location{Partition: object.PartitionID(n % 5), Version: object.LocationVersion(n)}}
		if r.Row = []byte(r.ID); n%1000 == 0 {
			r.Row = []byte(strings.Repeat("x", 3*spill.BufferBytes))
		}
		return r
	}
	const adds, each = fanIn*fanIn + 100, 10
	sets, order := []*Rows{New(space), New(space)}, random.Perm(adds*each)
	for i := range adds {
		var mixed, ascending []Row
		for n := i * each; n < (i+1)*each; n++ {
			mixed, ascending = append(mixed, row(2*order[n])), append(ascending, row(2*n+1))
		}
		for n, rows := range [][]Row{mixed, ascending} {
			if err := sets[n].Add(t.Context(), rows); err != nil {
				t.Fatal(err)
			}
		}
	}
	if len(sets[0].runs) > 2*fanIn || sets[0].Ascending() || len(sets[1].runs) != 1 || !sets[1].Ascending() {
		t.Errorf("%d and %d runs", len(sets[0].runs), len(sets[1].runs))
	}
	all, next := New(space), 0
	for _, s := range sets {
		if err := s.Finish(); err != nil {
			t.Fatal(err)
		}
		all.Absorb(s)
	}
	err = all.Each(t.Context(), func(rows []Row) error {
		for _, got := range rows {
			if want := row(next); got.ID != want.ID || got.At != want.At || string(got.Row) != string(want.Row) || !all.Span().Has(got.ID) {
				return fmt.Errorf("row %d is %s at %v, with %d bytes", next, got.ID, got.At, len(got.Row))
			}
			next++
		}
		return nil
	})
	if err != nil || next != 2*adds*each {
		t.Errorf("%d rows, %v", next, err)
	}
	for n := 0; n < next; n += 25 {
		if got, err := all.Find(nil, row(n).ID); err != nil || !reflect.DeepEqual(got, []Row{row(n)}) {
			t.Fatalf("found %d rows with id %d: %v", len(got), n, err)
		}
	}
	for _, reverse := range []bool{false, true} {
		count := 0
		for rest := (command.SpanSet{all.Span()}); len(rest) > 0; {
			var rows []Row
			if rows, rest, err = all.ReadWindow(t.Context(), rest, 20<<10, reverse); err != nil || len(rows) > 1000 {
				t.Fatalf("a window has %d rows: %v", len(rows), err)
			}
			count += len(rows)
		}
		if count != next {
			t.Errorf("the windows have %d of %d rows", count, next)
		}
	}
}

// TestFindReadsFewRows checks the distance between a row and the position from which Find searches for it.
func TestFindReadsFewRows(t *testing.T) {
	store, err := spill.Open(spill.Config{Dir: t.TempDir(), Bytes: 1 << 30})
	if err != nil {
		t.Fatal(err)
	}
	space := store.Account().NewTempFile(nil)
	defer space.Close()
	const size, copies = 5000, 3
	s, id := New(space), func(n int) object.ID { return object.ID(fmt.Sprintf("%06d", n)) }
	for range copies {
		var rows []Row
		for n := range size {
			rows = append(rows, Row{ID: id(2 * n), Row: []byte(id(2 * n))})
		}
		if err := s.Add(t.Context(), rows); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Finish(); err != nil {
		t.Fatal(err)
	}
	for n := range 2 * size {
		if found, err := s.Find(nil, id(n)); err != nil || len(found) != copies*(1-n%2) {
			t.Fatalf("found %d rows with id %d: %v", len(found), n, err)
		}
		if err := s.Maintain(t.Context(), 1<<20); err != nil {
			t.Fatal(err)
		}
	}
	r := s.runs[0]
	if r.misses > size/25 {
		t.Errorf("%d of %d searches for absent ids have read the run", r.misses, size)
	}
	for i, e := range r.index.entries[1:] {
		if gap := e.offset - r.index.entries[i].offset; gap > 2<<10 {
			t.Fatalf("a search may read %d bytes", gap)
		}
	}
	if len(r.index.entries) < 100/copies || r.index.bytes > r.Size()/16 {
		t.Errorf("the index has %d entries and %d bytes", len(r.index.entries), r.index.bytes)
	}
}

// TestInterleavedInput checks that a few interleaved sorted sequences need only a few runs, and that the rows and
// the span stay correct if they alternate with other input.
func TestInterleavedInput(t *testing.T) {
	random := testrand.New(t)
	store, err := spill.Open(spill.Config{Dir: t.TempDir(), Bytes: 1 << 30})
	if err != nil {
		t.Fatal(err)
	}
	space := store.Account().NewTempFile(nil)
	defer space.Close()
	for _, c := range []struct{ sequences, shuffleEvery, maxRuns int }{
		{4, 1000, 8}, {maxOpenRuns, 7, 2 * fanIn}, {3, 2, 2 * fanIn}, {3 * maxOpenRuns, 1000, 2 * fanIn},
	} {
		s, next := New(space), make([]int, c.sequences)
		var want, got []object.ID
		for batch := 1; batch <= 200; batch++ {
			var rows []Row
			for range 300 {
				n := random.IntN(c.sequences)
				next[n] += random.IntN(2 + n) // the sequences drift apart, and have duplicates
				id := object.ID(fmt.Sprintf("%06d", next[n]))
				if batch == 100 && len(rows) == 150 {
					id = "-" // extends the span downwards
				}
				rows, want = append(rows, Row{ID: id, Row: []byte(id)}), append(want, id)
			}
			if batch%c.shuffleEvery == 0 {
				random.Shuffle(len(rows), reflect.Swapper(rows))
			}
			if err := s.Add(t.Context(), rows); err != nil {
				t.Fatal(err)
			}
			if s.open > maxOpenRuns || !slices.IsSortedFunc(s.runs, func(a, b *sortedRun) int { return b.level - a.level }) {
				t.Fatalf("%+v: %d open runs, or levels that do not descend", c, s.open)
			}
		}
		if len(s.runs) > c.maxRuns || c.maxRuns < fanIn && s.runs[0].level > 0 {
			t.Errorf("%+v: %d runs, the first of level %d", c, len(s.runs), s.runs[0].level)
		}
		err := s.Each(t.Context(), func(rows []Row) error {
			for _, r := range rows {
				got = append(got, object.ID(r.Row))
			}
			return nil
		})
		if slices.Sort(want); err != nil || !slices.Equal(got, want) || s.Count() != int64(len(want)) || s.Ascending() {
			t.Errorf("%+v: read %d of %d rows, or in the wrong order: %v", c, len(got), len(want), err)
		}
		if span := s.Span(); span.Start != want[0] || span.End != want[len(want)-1]+"\x00" {
			t.Errorf("%+v: span %q", c, span)
		}
		var found []Row
		for _, id := range slices.Compact(want) {
			if found, err = s.Find(found, id); err != nil {
				t.Fatal(err)
			}
		}
		if len(found) != len(got) {
			t.Errorf("%+v: found %d of %d rows", c, len(found), len(got))
		}
		s.Release()
	}
}

// TestSortRows sorts ids that are prefixes of each other, and ids whose abbreviated keys are equal.
func TestSortRows(t *testing.T) {
	random := testrand.New(t)
	var rows []Row
	for range 1000 {
		id := "common" + strings.Repeat(string(rune(random.IntN(2))), random.IntN(12)) + strings.Repeat("z", random.IntN(3))
		rows = append(rows, Row{ID: object.ID(id), Row: []byte(id)})
	}
	want := slices.SortedFunc(slices.Values(rows), func(a, b Row) int { return cmp.Compare(a.ID, b.ID) })
	if sortRows(rows); !reflect.DeepEqual(rows, want) {
		t.Error("the rows are not in the order of their ids")
	}
}
