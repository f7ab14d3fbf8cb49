package state

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/partitions/state/indexes"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// A bulk load of any size holds one range lock. The lock blocks writers from the start, but blocks readers only
// once the bulk load is prepared.
func TestBulkLoad(t *testing.T) {
	f := loaded(t, 10)
	piece := func(n int, more, continues bool, list ...command.Effect) *command.Prepare {
		b := stages(n, list...)
		b.Bulk.Spans, b.More, b.Continues = []command.Span{span(5, 1000)}, more, continues
		return b
	}
	var rows []command.Effect
	for id := 100; id < 100+2*maxCachedEffects; id++ {
		rows = append(rows, puts(id, id, 0))
	}
	f.yes(piece(1, true, false))
	f.yes(piece(1, true, true, rows[1:]...))
	if vote := f.do(piece(1, true, true, rows[0], puts(7, 0, 0))).(*command.Vote); vote.Conflict == nil || vote.Conflict.ID != idOf(staticTable, 7) {
		t.Errorf("an object that exists: %s", voteText(vote))
	}
	f.reopen()
	f.yes(piece(1, true, true, rows[0]))
	if held, intents := f.m.locks.Held(), f.m.locks.Intents.Count(); held != 1 || intents != 0 {
		t.Errorf("%d locks, %d intents", held, intents)
	}
	if vote := f.do(piece(2, true, false)).(*command.Vote); vote.Rejection == nil || vote.Rejection.Reason != command.Locked {
		t.Errorf("another bulk load: %s", voteText(vote))
	}
	f.expect("before it is prepared", f.newest(100), "")
	writer := f.wantQueued("a writer", create(staticTable, 100, 0, 0))
	f.yes(piece(1, false, true))
	if !f.overlapsIntents([]command.Target{rows[0].Target}, nil) {
		t.Error("readers do not wait")
	}
	f.says("conclude", commits(tx(1)), "rest 0")
	errorOf(t, writer.Outcome().(*command.Result), "23505")
	if objects := f.m.Sizes()[staticTable].Objects; objects != int64(10+len(rows)) || !f.m.locks.Idle() {
		t.Errorf("%d objects, %d locks", objects, f.m.locks.Held())
	}
}

// A bulk load into an empty table writes its rows under their final keys. Until the commit, only readers that
// include the transaction see them. An abort leaves nothing behind.
func TestBulkLoadInPlace(t *testing.T) {
	count := command.EncodePushdownExpr(&command.PushdownExpr{Aggregates: []*expr.Aggregate{must(expr.NewAggregate("count", true, nil, nil, false, nil))}})
	seen := func(f *fixture, include ...object.TransactionID) string {
		p := must(f.m.Pin())
		defer p.Close()
		var all []string
		for _, r := range []command.Read{
			{Spans: wholeTable(staticTable), PushdownExpr: count},
			{Spans: []command.Span{span(0, 102)}, PushdownExpr: projectAll(), Reverse: true},
			{Targets: []command.Target{{ID: idOf(staticTable, 100)}}, PushdownExpr: projectAll()},
		} {
			r.Table, r.Schema, r.Limit, r.View.Include = staticTable, schemaVersion, -1, include
			q := must(p.Begin(&r))
			all = append(all, values(t, must(q.Next(t.Context())).Rows))
			q.Close()
		}
		return strings.Join(all, " | ")
	}
	plain := testTable(t, staticTable)
	plain.Indexes = nil
	empty := func() *fixture { return fixtureOf(t, 1, testTable(t, directoryTable), plain).allSlots(5) }
	without, with := empty(), empty()
	piece := func(more, continues bool, list ...command.Effect) *command.Prepare {
		b := stages(1, list...)
		b.Bulk.Spans, b.More, b.Continues = []command.Span{span(5, 1000)}, more, continues
		return b
	}
	rows := []command.Effect{puts(100, 1, 0), puts(102, 2, 0), puts(103, 3, 0)}
	rows[2].Row = rowOf(103, 3, strings.Repeat("x", indexes.MinSummarizedRowBytes))
	staged := puts(101, 4, 0)
	for _, e := range append(rows, staged) {
		with.write(&command.Write{Kind: command.Create, Table: staticTable, Targets: []command.Target{e.Target}})
	}
	for _, f := range []*fixture{with, without} {
		f.write(create(staticTable, 1, 0, 0))
	}
	indexed := loaded(t, 0)
	if indexed.yes(piece(true, false, rows...)); indexed.m.transactions.byID[tx(1)].Staged != len(rows) {
		t.Error("an abort would leak index entries")
	}
	for _, commit := range []bool{false, true} {
		for _, restart := range []bool{false, true} {
			f := empty()
			own := stages(1, staged)
			own.More = true
			f.yes(own)
			f.yes(piece(true, true))
			f.yes(piece(true, true, rows[0]))
			f.write(create(staticTable, 1, 0, 0))
			if restart {
				f.reopen()
			}
			f.yes(piece(true, true, rows[1:]...))
			if n := f.m.transactions.byID[tx(1)].Staged; n != 1 {
				t.Fatalf("%d objects are staged", n)
			}
			f.expect("before it is prepared", f.newest(100)+seen(f), seen(without))
			f.yes(piece(false, true))
			f.expect("prepared", seen(f), seen(without))
			f.expect("included", seen(f, tx(1)), seen(with))
			like := without
			if commit {
				f.says("commit", commits(tx(1)), "rest 0")
				like = with
			} else {
				f.do(aborts(tx(1)))
			}
			for range 2 {
				f.expect("in the end", f.newest(100)+seen(f), like.newest(100)+seen(like))
				f.expect("what is stored", storedOf(f), storedOf(like))
				f.reopen()
			}
		}
	}
}

// storedOf returns the size of staticTable and the keys of all objects and row summaries, as text.
func storedOf(f *fixture) string {
	keys := slices.DeleteFunc(slices.Sorted(maps.Keys(content(f.t, f.space))), func(key string) bool {
		return key[0] != objects.Prefix && key[0] != stored.PrefixRowSummaries
	})
	return fmt.Sprintf("%v %q", f.m.Sizes()[staticTable], keys)
}
