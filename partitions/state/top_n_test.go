package state

import (
	"cmp"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

// firstRows describes a top-N query for the rows with s <> 'b', ordered by n and then by id.
type firstRows struct {
	limit      int
	descending bool
	apart      bool // NULLs sort at the opposite end from the index
}

func (o firstRows) read(lookup bool, project ...expr.Expr) command.Read {
	r := command.Read{Table: staticTable, Spans: []command.Span{command.TableSpan(staticTable)}, Limit: int64(o.limit),
		PushdownExpr: command.EncodePushdownExpr(&command.PushdownExpr{
			Filter:  must(expr.NewOperator("<>", columnS, expr.NewConst(datum.NewText("b"), datum.Text))),
			Project: append([]expr.Expr{columnI, columnN}, project...),
			OrderBy: []command.SortKey{{Column: 1, Descending: o.descending, NullsFirst: o.descending != o.apart}, {Column: 0}}})}
	if !lookup {
		return r
	}
	index := object.TableID(indexN)
	r.Lookup = &command.IndexLookup{Index: indexN, Order: 1, Reverse: o.descending,
		Spans: []command.Span{{Start: object.NewID(index, nil), End: object.NewID(index+1, nil)}}}
	if o.apart {
		r.Lookup.Nulls = object.NewID(index, must(datum.AppendKey(nil, datum.Null, datum.Int4)))
	}
	return r
}

// rank maps a value of n to a number that sorts in the query's order.
func (o firstRows) rank(n datum.Datum) int64 {
	switch {
	case n.IsNull() && o.descending != o.apart:
		return -1000
	case n.IsNull():
		return 1000
	case o.descending:
		return -n.Int()
	}
	return n.Int()
}

// position maps a row to a number that sorts in the query's order.
func (o firstRows) position(row []datum.Datum) int64 {
	return o.rank(row[1])*positionsPerRank + row[0].Int()
}

const positionsPerRank = 1 << 20

// upTo returns the revisions, by id, of all matching rows whose position is at most last.
func (o firstRows) upTo(f *fixture, last int64) map[int64]int64 {
	found := map[int64]int64{}
	for _, row := range o.all(f) {
		if o.position(row) <= last {
			found[row[0].Int()] = row[2].Int()
		}
	}
	return found
}

// all returns all matching rows in the query's order.
func (o firstRows) all(f *fixture) (rows [][]datum.Datum) {
	r := o.read(false, expr.NewColumn(5, datum.Int8, "_revision"))
	r.Limit = -1
	for _, row := range f.read(&r).Rows {
		rows = append(rows, must(datum.DecodeTuple(row, nil)))
	}
	slices.SortStableFunc(rows, func(a, b []datum.Datum) int { return cmp.Compare(o.rank(a[1]), o.rank(b[1])) })
	return rows
}

// last returns the position up to which the query must scan, not counting rows that the overlay replaces.
func (o firstRows) last(f *fixture, own []command.OverlayObject) int64 {
	left := o.limit
	for _, row := range o.all(f) {
		if !overlaid(own, int(row[0].Int())) {
			left--
		}
		if left == 0 {
			return o.position(row)
		}
	}
	return math.MaxInt64
}

// A transaction with its own uncommitted writes runs a top-N query through an index, and then other transactions
// write. Validation must fail if a row up to the last of the top N has changed. It may also fail for a row that ties with
// the last one in the index, if the index is read backwards.
func TestTopNReadIsValidated(t *testing.T) {
	held, changed := 0, 0
	for seed := range uint64(4) {
		rnd := rand.New(rand.NewPCG(seed, 1))
		f := newFixture(t, 1).allSlots(1)
		for !f.build(staticTable, indexN) {
		}
		texts := []string{"a", "b", "c"}
		f.randomWrites(rnd, texts, 300)
		for range 60 {
			o := firstRows{limit: 1 + rnd.IntN(25), descending: rnd.IntN(2) == 0, apart: rnd.IntN(2) == 0}
			plain, read := o.read(false), o.read(true)
			for id := rnd.IntN(100); id < 300; id += 1 + rnd.IntN(100) {
				own := command.OverlayObject{ID: idOf(staticTable, id), Row: rowOf(id, rnd.IntN(12), texts[rnd.IntN(3)])}
				if rnd.IntN(3) == 0 {
					own.Row = nil
				}
				plain.View.Overlay = append(plain.View.Overlay, own)
			}
			read.View = command.StateView{Overlay: plain.View.Overlay, Track: true}
			chunk := f.readTracked(&read)
			if got, want := values(t, chunk.Rows), values(t, f.read(&plain).Rows); got != want {
				t.Fatalf("seed %d, %+v: %s, not %s", seed, o, got, want)
			}
			r := command.ReadRange{Table: staticTable, Spans: read.Spans, PushdownExpr: read.PushdownExpr, Fingerprint: chunk.Fingerprint, Lookup: read.Lookup}
			if len(chunk.ScannedSpans) > 0 {
				r.Lookup = &command.IndexLookup{Index: indexN, Spans: chunk.ScannedSpans, Exact: true}
			}
			part := &command.TransactionPart{Ranges: []command.ReadRange{r}}
			part.Ranges[0].Fingerprint.Index = 0 // so that validation does not skip the range
			if got := f.validate(part); got != "yes" {
				t.Fatalf("seed %d, %+v: validation failed without any write: %s", seed, o, got)
			}
			last := o.last(f, read.View.Overlay)
			lastTie := last
			if o.descending && last != math.MaxInt64 {
				lastTie |= positionsPerRank - 1
			}
			before, tiesBefore := o.upTo(f, last), o.upTo(f, lastTie)
			f.randomWrites(rnd, texts, 1+rnd.IntN(3))
			same := maps.Equal(before, o.upTo(f, last))
			if got := f.validate(part); got == "yes" && !same || got != "yes" && maps.Equal(tiesBefore, o.upTo(f, lastTie)) {
				t.Fatalf("seed %d, %+v: result unchanged: %v; validation returned %s", seed, o, same, got)
			}
			if same {
				held++
			} else {
				changed++
			}
		}
	}
	if held < 50 || changed < 50 {
		t.Errorf("%d valid, %d changed", held, changed)
	}
}

// A read with a limit stops within a run of equal index keys, in both directions of the primary key.
func TestTopNSkipsTies(t *testing.T) {
	f := newFixture(t, 1).allSlots(1)
	const rows, limit = 200, 3
	w := &command.Write{Kind: command.Create, Table: staticTable}
	for id := range rows {
		w.Targets = append(w.Targets, command.Target{ID: idOf(staticTable, id), Row: rowOf(id, 7, "a")})
	}
	f.write(w)
	for !f.build(staticTable, indexN) {
	}
	down := command.SortKey{Column: 1, Descending: true, NullsFirst: true}
	for _, order := range [][]command.SortKey{
		nil, {{Column: 1}}, {{Column: 1}, {Column: 0}}, {{Column: 1}, {Column: 0, Descending: true}}, {down, {Column: 0}}, {down, {Column: 0, Descending: true}},
	} {
		for _, track := range []bool{false, true} {
			read := firstRows{limit: limit}.read(true)
			read.PushdownExpr = command.EncodePushdownExpr(&command.PushdownExpr{Project: []expr.Expr{columnI, columnN}, OrderBy: order})
			read.View.Track, read.Lookup.Order = track, 0
			got := f.read(&read)
			read.Lookup = nil
			if want := values(t, f.read(&read).Rows); values(t, got.Rows) != want || got.Scanned > 3*limit {
				t.Errorf("%+v, tracked %v: %s after scanning %d objects, want %s", order, track, values(t, got.Rows), got.Scanned, want)
			}
		}
	}
}

// A top-N read uses its index while a committed transaction is still staged, although that transaction has changed the
// keys of the first entries.
func TestTopNWithStagedWrites(t *testing.T) {
	f := newFixture(t, 1).allSlots(1)
	const rows = 200
	w := &command.Write{Kind: command.Create, Table: staticTable}
	for id := range rows {
		w.Targets = append(w.Targets, command.Target{ID: idOf(staticTable, id), Row: rowOf(id, id, "a")})
	}
	f.write(w)
	for !f.build(staticTable, indexN) {
	}
	o := firstRows{limit: 4}
	all := o.all(f)
	change := func(id, n int) command.Effect { return puts(id, n, object.Revision(all[id][2].Int())) }
	f.yes(stages(1, change(0, 900), change(1, 901), change(150, -1), puts(rows, -2, 0)))
	plain, read := o.read(false), o.read(true)
	plain.View.Include = []object.TransactionID{tx(1)}
	read.View = plain.View
	pinned := must(f.m.Pin())
	defer pinned.Close()
	run := func(r command.Read) *command.ReadChunk {
		r.Schema = schemaVersion
		q := must(pinned.Begin(&r))
		defer q.Close()
		return must(q.Next(t.Context()))
	}
	want := values(t, run(plain).Rows)
	for _, track := range []bool{false, true} {
		read.View.Track = track
		got := run(read)
		if len(got.Rows) != o.limit || values(t, got.Rows) != want || got.Scanned > 15 {
			t.Errorf("%s after scanning %d objects, want %s", values(t, got.Rows), got.Scanned, want)
		}
		if track && got.Fingerprint.Count != 6 { // the rows with n up to 5, without the staged rows beyond
			t.Errorf("%d objects in the read set", got.Fingerprint.Count)
		}
	}
}
