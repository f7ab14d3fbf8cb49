package state

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/partitions/state/indexes"
)

// The tests load the ids from firstReserved to endReserved in transaction 1.
const firstReserved, endReserved = 1000, 1100

func rangeBatch(list ...command.Effect) *command.Prepare {
	b := sparseBatch(1, list...)
	b.Bulk.Spans = []command.Span{span(firstReserved, endReserved)}
	return b
}

func rangeEnd() *command.Prepare {
	b := rangeBatch()
	b.More = false
	return b
}

// reserve begins the bulk load, and reports whether its range was reserved.
func (f *fixture) reserve(revision object.Revision) bool {
	first := rangeBatch()
	first.Continues = false
	f.yes(first)
	b := stages(1)
	b.More, b.Continues, b.Bulk.ReservesRange = true, true, true
	b.Revision = revision
	b.Evaluated = &command.LeaderEvaluation{}
	b.Part.Ranges = []command.ReadRange{{Table: staticTable, Spans: first.Bulk.Spans}}
	return f.says("reserve", b, "yes").(*command.Vote).InPlace
}

func indexedRows(t *testing.T) *fixture {
	f := loaded(t, 20)
	f.write(create(staticTable, endReserved, 3, 0))
	f.buildIndexes()
	return f
}

// loadInPlace sends the rows of the bulk load, and checks that none is staged.
func (f *fixture) loadInPlace(rows ...command.Effect) *fixture {
	f.t.Helper()
	f.reserve(0)
	f.yes(rangeBatch(rows[0]))
	f.yes(rangeBatch(rows[1:]...))
	if n := f.m.transactions.byID[tx(1)].Staged; n != 0 {
		f.t.Fatalf("%d rows were staged, want none", n)
	}
	return f
}

// visibleRows returns the results of a count, a scan, an index-only scan, an index scan with a limit and a point read.
func (f *fixture) visibleRows(include ...object.TransactionID) string {
	p := must(f.m.Pin())
	defer p.Close()
	count := []*expr.Aggregate{must(expr.NewAggregate("count", true, nil, nil, false, nil))}
	whole := wholeTable(staticTable)
	var all []string
	for _, r := range []command.Read{
		{Limit: -1, Spans: whole, PushdownExpr: command.EncodePushdownExpr(&command.PushdownExpr{Aggregates: count})},
		{Limit: -1, Spans: whole, PushdownExpr: command.EncodePushdownExpr(&command.PushdownExpr{Project: []expr.Expr{columnI}})},
		{Limit: -1, Spans: whole, Lookup: lookupOf(indexN, []datum.Datum{datum.NewInt(3)}, nil),
			PushdownExpr: command.EncodePushdownExpr(&command.PushdownExpr{Aggregates: count, Filter: must(expr.NewOperator("=", columnN, number(3)))})},
		firstRows{limit: 4}.read(true),
		{Limit: -1, Targets: []command.Target{{ID: idOf(staticTable, firstReserved)}}, PushdownExpr: projectAll()},
	} {
		r.Table, r.Schema, r.View.Include = staticTable, schemaVersion, include
		q := must(p.Begin(&r))
		all = append(all, values(f.t, must(q.Next(f.t.Context())).Rows))
		q.Close()
	}
	return strings.Join(all, " | ")
}

// The rows of a reserved range appear at the commit, and an abort removes them and their index entries in several log entries.
// A replica that restarts after each step stores the same bytes as one that does not.
func TestReservedRangeIsAtomic(t *testing.T) {
	var rows []command.Effect
	for id := firstReserved; id < endReserved; id += 2 {
		rows = append(rows, puts(id, id%11-1, 0))
	}
	rows[7].Row = rowOf(firstReserved+14, 7, strings.Repeat("x", indexes.MinSummarizedRowBytes))
	without, with := indexedRows(t), indexedRows(t)
	with.yes(effects(tx(1), two[:1], rows...))
	run := func(outcome string, restarts bool) map[string]string {
		f := indexedRows(t).loadInPlace(rows...)
		looksLike := func(when string, like *fixture) {
			t.Helper()
			if restarts {
				f.reopen()
			}
			f.expect(outcome+", "+when, f.newest(firstReserved)+f.visibleRows(), like.newest(firstReserved)+like.visibleRows())
			f.checkIndexes()
		}
		looksLike("staging", without)
		if outcome == "lost coordinator" {
			f.do(&command.Resolve{Transaction: tx(1)})
		} else {
			f.yes(rangeEnd())
			f.expect("prepared", f.visibleRows(), without.visibleRows())
			f.expect("included", f.visibleRows(tx(1)), with.visibleRows())
		}
		like := without
		if outcome == "commit" {
			f.says("commit", commitsAt(1, 5, 1), "rest 0")
			like = with
		} else {
			steps := 1
			for ; len(f.do(&command.Finalize{Abort: []object.TransactionID{tx(1)}, Objects: 16}).(*command.FinalizeResult).Rest) > 0; steps++ {
				looksLike("aborting", without)
			}
			if steps < len(rows)/16 {
				t.Errorf("the abort deleted %d rows in %d steps of 16", len(rows), steps)
			}
		}
		looksLike("finished", like)
		f.expect("stored keys", storedOf(f), storedOf(like))
		f.compareReads(rand.New(rand.NewPCG(1, 0)), []string{"s"})
		if !f.m.locks.Idle() {
			t.Errorf("%s: locks are left", outcome)
		}
		return content(t, f.space)
	}
	for _, outcome := range []string{"commit", "abort", "lost coordinator"} {
		if !maps.Equal(run(outcome, false), run(outcome, true)) {
			t.Errorf("%s: restarts have changed the stored state", outcome)
		}
	}
}

func TestReservedRangeBlocksItsWriters(t *testing.T) {
	for _, commit := range []bool{false, true} {
		f := indexedRows(t).loadInPlace(puts(1000, 1, 0), puts(1002, 2, 0))
		f.reopen()
		f.says("a write outside the range", increment(staticTable, endReserved, 0), "1")
		f.says("a split", &command.SplitSlots{Step: command.SplitBegin, Version: 50, To: 2, Slots: []object.HashSlot{1}}, "locked")
		reader := stages(2)
		reader.Part.Ranges = []command.ReadRange{{Table: staticTable, Spans: wholeTable(staticTable)}}
		reader.Evaluated = &command.LeaderEvaluation{}
		f.yes(reader)
		f.do(commits(tx(2)))
		f.beginSparse(3, puts(500, 0, 0))
		if vote := f.do(sparseBatch(3, puts(1007, 0, 0))).(*command.Vote); vote.Yes() {
			t.Error("another bulk load has staged a row in the range")
		}
		f.do(aborts(tx(3)))
		duplicate := f.wantQueued("an insert of a loaded key", create(staticTable, 1000, 0, 0))
		between := f.wantQueued("an insert between loaded keys", create(staticTable, 1001, 0, 0))
		f.wantQueued("an arrival", &command.Arrive{Move: 21, Objects: []command.ArrivingObject{{ID: idOf(staticTable, 1003), Row: rowOf(1003, 5, "e")}}})
		f.yes(rangeEnd())
		want := int64(24)
		if commit {
			f.do(commits(tx(1)))
			f.ended("the insert of a loaded key", duplicate, "23505")
			want++
		} else {
			f.do(aborts(tx(1)))
			f.ended("the insert of a loaded key", duplicate, "1")
		}
		f.ended("the insert between loaded keys", between, "1")
		f.checkIndexes()
		if got := f.m.ObjectCount(staticTable); got != want {
			t.Errorf("the table has %d objects, want %d", got, want)
		}
	}
}

func TestRangeIsNotReserved(t *testing.T) {
	for name, body := range map[string]command.Body{
		"another writer": stages(2, puts(1001, 0, 0)),
		"a moved row":    &command.Depart{Move: 900, To: 2, Objects: []object.ID{idOf(staticTable, 1)}},
		"a split":        &command.SplitSlots{Step: command.SplitBegin, Version: 50, To: 2, Slots: []object.HashSlot{1}},
	} {
		f := indexedRows(t)
		f.do(body)
		if f.reserve(0) {
			t.Errorf("the range was reserved despite %s", name)
		}
	}
	if loaded(t, 20).reserve(0) {
		t.Error("the range was reserved despite unbuilt indexes")
	}
	if indexedRows(t).startCapture(1 << 20).reserve(1<<62 + 5) {
		t.Error("the range was reserved although the change log cannot identify its rows")
	}
}

// The leader's read set does not see a Finalize, so a staged row must count like a stored one.
func TestIsSpanFree(t *testing.T) {
	f := indexedRows(t)
	free := func() string { return fmt.Sprint(must(f.m.IsSpanFree(tx(1), span(firstReserved, endReserved)))) }
	f.yes(stages(2, puts(1001, 0, 0)))
	f.expect("with a staged row", free(), "false")
	f.do(commits(tx(2)))
	f.expect("with a stored row", free(), "false")
	f.write(remove(staticTable, 1001, 0))
	f.beginSparse(1)
	f.expect("with a deleted row and its own lock", free(), "true")
}

// The change log gets each loaded row once, even if writers overtake the recording or the capture begins during the load.
func TestChangeLogRecordsReservedRange(t *testing.T) {
	run := func(startsLate, restarts bool) map[string]string {
		f := indexedRows(t)
		if !startsLate {
			f.startCapture(1 << 20)
		}
		large := puts(1004, 3, 0)
		large.Row = rowOf(1004, 3, strings.Repeat("x", indexes.MinSummarizedRowBytes))
		f.loadInPlace(puts(1000, 1, 0), puts(1002, 2, 0), large, puts(1006, 4, 0))
		if startsLate {
			f.startCapture(1 << 20)
		}
		f.yes(rangeEnd())
		for i, body := range []command.Body{
			commitsAt(1, 5, 1), increment(staticTable, 1000, 0), increment(staticTable, 1002, 0), increment(staticTable, 1002, 0),
			remove(staticTable, 1004, 0), create(staticTable, 1005, 9, 0), commitsAt(1, 5, 1),
		} {
			if restarts {
				f.reopen()
			}
			if page := f.changePage(command.ChangeRequest{}); page.Blocker != tx(1) || page.BulkLoading {
				t.Fatalf("before step %d, the bulk load does not hold back the resolved timestamp: %+v", i, page)
			}
			if w, ok := body.(*command.Write); ok {
				f.says("a write during the recording", w, "1")
			} else {
				f.do(body)
			}
		}
		for f.installSome(1, 1) {
		}
		f.expect("records", f.changes(), "5:1000 >1, 5:1002 >2, 5:1004 >3, 5:1006 >4, 6:1000 1>2, 7:1002 2>3, 8:1002 3>4, 9:1004 3>, 10:1005 >9")
		return content(t, f.space)
	}
	for _, startsLate := range []bool{false, true} {
		if !maps.Equal(run(startsLate, false), run(startsLate, true)) {
			t.Error("restarts have changed the stored state")
		}
	}
}
