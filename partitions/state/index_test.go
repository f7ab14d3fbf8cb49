package state

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/index"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/indexes"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// The test indexes are on n; on (s, n); on lower(s) where n > 5; and on 100 / n, which can fail.
const (
	indexN object.OID = iota + 101
	indexSN
	indexLower
	indexFails
	lastIndex = indexFails
)

var columnS = expr.NewColumn(2, datum.Text, "s")

func number(n int) expr.Expr { return expr.NewConst(datum.NewInt(int64(n)), datum.Int4) }

func testIndexes() []catalog.Index {
	condition := func(x expr.Expr) *catalog.StoredExpr { return &catalog.StoredExpr{Expr: expr.Append(nil, x)} }
	n, s := catalog.IndexKey{Column: 1, Type: datum.Int4}, catalog.IndexKey{Column: 2, Type: datum.Text}
	return []catalog.Index{
		{OID: indexN, Name: "n", Method: "btree", Keys: []catalog.IndexKey{n}, Reads: []int{1}},
		{OID: indexSN, Name: "sn", Method: "btree", Keys: []catalog.IndexKey{s, n}, Reads: []int{1, 2}, Include: []int{2}},
		{OID: indexLower, Name: "lower", Method: "btree", Reads: []int{1, 2}, Include: []int{1, 2}, Where: condition(must(expr.NewOperator(">", columnN, number(5)))),
			Keys: []catalog.IndexKey{{Column: -1, Type: datum.Text, Value: condition(must(expr.NewFunction("lower", columnS)))}}},
		{OID: indexFails, Name: "fails", Method: "btree", Reads: []int{1},
			Keys: []catalog.IndexKey{{Column: -1, Type: datum.Int4, Value: condition(must(expr.NewOperator("/", number(100), columnN)))}}},
	}
}

// build runs one step of an index build, and reports whether the build is complete.
func (f *fixture) build(table object.TableID, index object.OID) bool {
	f.t.Helper()
	return len(f.do(&command.BuildIndex{Table: table, Index: index}).(*command.Result).Rest) == 0
}

func (f *fixture) checkIndexes() {
	f.t.Helper()
	if err := f.m.CheckIndexes(); err != nil {
		f.t.Fatal(err)
	}
}

// lookupOf returns an index lookup of the keys in [start, end). If end is nil, it matches the keys that have start
// as a prefix.
func lookupOf(index object.OID, start, end []datum.Datum) *command.IndexLookup {
	key := func(values []datum.Datum) []byte {
		var b []byte
		for _, v := range values {
			b = must(datum.AppendKey(b, v, datum.Text))
		}
		return b
	}
	s := command.Span{Start: object.NewID(object.TableID(index), key(start)), End: object.NewID(object.TableID(index), key(end))}
	if end == nil {
		s.End = object.ID(datum.PrefixEnd([]byte(s.Start)))
	}
	return &command.IndexLookup{Index: index, Spans: []command.Span{s}}
}

func filtered(x expr.Expr) []byte {
	return command.EncodePushdownExpr(&command.PushdownExpr{Filter: x, Project: []expr.Expr{expr.NewColumn(0, datum.Int4, "id"), columnN, columnS}})
}

// TestIndexedReads makes random writes during index builds, and compares index lookups with table scans.
func TestIndexedReads(t *testing.T) {
	if testing.Short() {
		t.Skip("a long computation on one goroutine")
	}
	for seed := range uint64(4) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			rnd := rand.New(rand.NewPCG(seed, 0))
			f := newFixture(t, 1).allSlots(1)
			texts := []string{"a", "B", "b", "ab", "É", "", "a long text"}
			for i := range 20 {
				f.randomWrites(rnd, texts, 200)
				f.checkIndexes()
				switch x := indexN + object.OID(rnd.IntN(int(lastIndex-indexN)+1)); rnd.IntN(4) {
				case 0:
					f.reopen()
				default:
					f.build(staticTable, x)
				}
				f.compareReads(rnd, texts)
				if i == 10 {
					other := newFixture(t, 1)
					other.become(f)
					f = other
				}
			}
		})
	}
}

// TestUpdatesOfUnindexedColumns mixes updates that change no index entry with other writes of the same objects, in the
// same log entries. Rows gain and lose their row summaries as their size changes.
func TestUpdatesOfUnindexedColumns(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 0))
	f := newFixture(t, 1).allSlots(1)
	f.build(staticTable, indexN)
	for range 10 {
		f.randomWrites(rnd, []string{"a", "b", "c", strings.Repeat("x", indexes.MinSummarizedRowBytes)}, 500)
		f.checkIndexes()
		f.reopen() // empties the cache, so row summaries are read
	}
}

func (f *fixture) randomWrites(rnd *rand.Rand, texts []string, count int) {
	f.t.Helper()
	for count > 0 {
		var entry []*command.Command
		for range 1 + rnd.IntN(20) {
			count--
			id, n, s := rnd.IntN(300), rnd.IntN(12), texts[rnd.IntN(len(texts))]
			w := &command.Write{Kind: command.Create, Conflict: command.ConflictSkips, Table: staticTable, Schema: schemaVersion,
				Targets: []command.Target{{ID: idOf(staticTable, id), Row: rowOf(id, n, s)}}}
			if n == 0 {
				w.Targets[0].Row = datum.AppendRow(nil, []datum.Datum{datum.NewInt(int64(id)), datum.Null, datum.NewText(s)})
			}
			switch rnd.IntN(5) {
			case 0:
				w = remove(staticTable, id, 0)
			case 1:
				w = increment(staticTable, id, 0)
			case 2: // fails, and its earlier changes are rolled back
				w.Conflict, w.Targets = command.ConflictFails, append(w.Targets, command.Target{ID: idOf(staticTable, id), Row: rowOf(id, n, "twice")})
			case 3:
				w = increment(staticTable, id, 0)
				w.PushdownExpr = command.EncodePushdownExpr(&command.PushdownExpr{Set: []command.Assignment{{Column: 2, Value: expr.NewConst(datum.NewText(s), datum.Text)}}})
			}
			w.Schema = schemaVersion
			entry = append(entry, f.command(w))
		}
		f.entry(entry...)
	}
}

func (f *fixture) compareReads(rnd *rand.Rand, texts []string) {
	f.t.Helper()
	n, s := rnd.IntN(12), texts[rnd.IntN(len(texts))]
	text := expr.NewConst(datum.NewText(s), datum.Text)
	is := func(x expr.Expr, op string, y expr.Expr) expr.Expr { return must(expr.NewOperator(op, x, y)) }
	number, word := datum.NewInt(int64(n)), datum.NewText(s)
	for _, c := range []struct {
		filter expr.Expr
		lookup *command.IndexLookup
	}{
		{is(columnN, "=", expr.NewConst(number, datum.Int4)), lookupOf(indexN, []datum.Datum{number}, nil)},
		{is(columnN, "<", expr.NewConst(number, datum.Int4)), lookupOf(indexN, nil, []datum.Datum{number})},
		{is(columnS, "=", text), lookupOf(indexSN, []datum.Datum{word}, nil)},
		{must(expr.NewAnd(is(columnS, "=", text), is(columnN, "=", expr.NewConst(number, datum.Int4)))), lookupOf(indexSN, []datum.Datum{word, number}, nil)},
		{must(expr.NewAnd(is(must(expr.NewFunction("lower", columnS)), "=", text), is(columnN, ">", expr.NewConst(datum.NewInt(5), datum.Int4)))),
			lookupOf(indexLower, []datum.Datum{word}, nil)},
		{must(expr.NewOr(is(columnS, "=", text), is(columnN, "=", expr.NewConst(number, datum.Int4)))), // uses two indexes
			&command.IndexLookup{Index: indexSN, Spans: append(lookupOf(indexN, []datum.Datum{number}, nil).Spans, lookupOf(indexSN, []datum.Datum{word}, nil).Spans...)}},
	} {
		read := command.Read{Table: staticTable, Spans: []command.Span{command.TableSpan(staticTable)}, PushdownExpr: filtered(c.filter)}
		want := values(f.t, f.read(&read).Rows)
		for _, reverse := range []bool{false, true} {
			read.Reverse, read.Lookup = reverse, nil
			if reverse {
				want = values(f.t, f.read(&read).Rows)
			}
			read.Lookup = c.lookup
			if got := values(f.t, f.read(&read).Rows); got != want {
				f.t.Fatalf("%s by index %d: %s, not %s", expr.Format(c.filter), c.lookup.Index, got, want)
			}
		}
	}
	for way := range 4 {
		descending, apart := way%2 == 1, way > 1
		order := []command.SortKey{{Column: 1, Descending: descending, NullsFirst: descending != apart}, {Column: 0}}
		read := command.Read{Table: staticTable, Spans: []command.Span{command.TableSpan(staticTable)}, Limit: int64(1 + rnd.IntN(20)),
			PushdownExpr: command.EncodePushdownExpr(&command.PushdownExpr{Filter: is(columnS, "<>", text), OrderBy: order,
				Project: []expr.Expr{expr.NewColumn(0, datum.Int4, "id"), columnN}})}
		want := values(f.t, f.read(&read).Rows)
		read.Lookup = &command.IndexLookup{Index: indexN, Order: 1, Reverse: descending,
			Spans: []command.Span{{Start: object.NewID(object.TableID(indexN), nil), End: object.NewID(object.TableID(indexN)+1, nil)}}}
		if apart {
			read.Lookup.Nulls = object.NewID(object.TableID(indexN), must(datum.AppendKey(nil, datum.Null, datum.Int4)))
		}
		if got := values(f.t, f.read(&read).Rows); got != want {
			f.t.Fatalf("the first %d rows by an index: %s, not %s", read.Limit, got, want)
		}
	}
}

// An index lookup scans only a few objects.
func TestIndexIsUsed(t *testing.T) {
	f := newFixture(t, 1).allSlots(1)
	const rows = 2500
	for i := 0; i < rows; i += 100 {
		w := &command.Write{Kind: command.Create, Table: staticTable}
		for id := i; id < i+100; id++ {
			w.Targets = append(w.Targets, command.Target{ID: idOf(staticTable, id), Row: rowOf(id, id%500, "s")})
		}
		f.write(w)
	}
	read := command.Read{Table: staticTable, Spans: []command.Span{command.TableSpan(staticTable)},
		PushdownExpr: filtered(must(expr.NewOperator("=", columnN, number(7)))), Lookup: lookupOf(indexN, []datum.Datum{datum.NewInt(7)}, nil)}
	steps := 1
	for ; !f.build(staticTable, indexN); steps++ {
		if got := f.read(&read); got.Scanned != rows || len(got.Rows) != rows/500 {
			t.Fatalf("during the index build, %d of %d objects were scanned", got.Scanned, rows)
		}
	}
	if steps != 3 {
		t.Errorf("the index was built in %d steps", steps)
	}
	if got := f.read(&read); got.Scanned != rows/500 || len(got.Rows) != rows/500 {
		t.Errorf("%d objects were scanned for %d rows", got.Scanned, len(got.Rows))
	}
	columnID := expr.NewColumn(0, datum.Int4, "id")
	read.PushdownExpr = command.EncodePushdownExpr(&command.PushdownExpr{Filter: must(expr.NewOperator("=", columnN, number(7))), Project: []expr.Expr{columnID, columnN}})
	read.Reverse = true
	if got := f.read(&read); values(t, got.Rows) != "2007,7 1507,7 1007,7 507,7 7,7" {
		t.Errorf("the index-only read returned %s", values(t, got.Rows))
	}
	f.checkIndexes()

	// Removing the index from the table's descriptor deletes its entries.
	next := testTable(t, staticTable)
	next.Version, next.Indexes = 2, nil
	f.do(&command.InstallTable{Table: next})
	for key := range content(t, f.space) {
		if key[0] == stored.PrefixIndexes || key[0] == stored.PrefixIndexEntries {
			t.Fatalf("key %x is left", key)
		}
	}
}

// An index lookup finds long values whose index entries are truncated.
func TestLongKeys(t *testing.T) {
	f := newFixture(t, 1).allSlots(1)
	f.build(staticTable, indexSN)
	long := ""
	for len(long) < index.MaxBytes {
		long += "0123456789"
	}
	for i, s := range []string{long, long + "a", long + "b", long[:index.MaxBytes-3], long[:index.MaxBytes-2]} {
		f.write(&command.Write{Kind: command.Create, Table: staticTable, Targets: []command.Target{{ID: idOf(staticTable, i), Row: rowOf(i, 1, s)}}})
	}
	f.checkIndexes()
	for i, s := range []string{long, long + "a", long + "b", long[:index.MaxBytes-3], long[:index.MaxBytes-2]} {
		word := datum.NewText(s)
		got := f.read(&command.Read{Table: staticTable, Spans: []command.Span{command.TableSpan(staticTable)}, Lookup: lookupOf(indexSN, []datum.Datum{word}, nil),
			PushdownExpr: command.EncodePushdownExpr(&command.PushdownExpr{Filter: must(expr.NewOperator("=", columnS, expr.NewConst(word, datum.Text))), Project: []expr.Expr{expr.NewColumn(0, datum.Int4, "id")}})})
		if values(t, got.Rows) != fmt.Sprint(i) {
			t.Errorf("text %d: found %s", i, values(t, got.Rows))
		}
	}
}

// A read with CheckIndexes finds both missing and superfluous index entries.
func TestCheckIndexesFindsMismatches(t *testing.T) {
	f := newFixture(t, 1).allSlots(1)
	for i := range 3 {
		f.write(&command.Write{Kind: command.Create, Table: staticTable, Targets: []command.Target{{ID: idOf(staticTable, i), Row: rowOf(i, 7, "s")}}})
	}
	f.build(staticTable, indexN)
	f.build(staticTable, indexLower)
	check := command.Read{Table: staticTable, Spans: []command.Span{command.TableSpan(staticTable)}, CheckIndexes: true}
	found := func(want ...command.IndexMismatch) {
		t.Helper()
		var got []command.IndexMismatch
		for _, row := range f.read(&check).Rows {
			got = append(got, must(command.DecodeMismatch(row)))
		}
		if !slices.Equal(got, want) {
			t.Errorf("found %v, not %v", got, want)
		}
	}
	found()
	entries := index.New(testTable(t, staticTable), &testIndexes()[0])
	key := func(n, id int) []byte {
		keys, _ := entries.Append(nil, &expr.Env{Row: []datum.Datum{datum.NewInt(int64(id)), datum.NewInt(int64(n)), datum.NewText("s")}})
		return indexes.AppendEntryKey(nil, indexN, keys, idOf(staticTable, id))
	}
	batch := f.space.NewBatch()
	defer batch.Close()
	size := binary.AppendUvarint(nil, uint64(len(idOf(staticTable, 1).Key())))
	batch.Delete(key(7, 0))
	batch.Set(key(8, 1), size)
	batch.Set(key(7, 9), size)
	if err := batch.Commit(storage.NoSync); err != nil {
		t.Fatal(err)
	}
	wrong := []command.IndexMismatch{{Index: indexN, ID: idOf(staticTable, 0), Missing: true}, {Index: indexN, ID: idOf(staticTable, 9)}, {Index: indexN, ID: idOf(staticTable, 1)}}
	found(wrong...)
	check.Limit = 2
	found(wrong[:2]...)
	if f.m.CheckIndexes() == nil {
		t.Error("the check found no mismatch")
	}
}
