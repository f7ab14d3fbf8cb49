package state

import (
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/indexes"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// Reading the rows that a command deletes counts towards its cost, as writing does. This applies to the choice of
// evaluating on the leader, to batching commands into a log entry, and to applying staged effects.
func TestCostOfReadingReplacedRows(t *testing.T) {
	const rows, bytes = 1500, indexes.MinSummarizedRowBytes - 1000
	f := newFixture(t, 1).allSlots(1)
	f.keepLog = false
	all := &command.Write{Kind: command.Delete, Table: staticTable, Schema: schemaVersion}
	for id := range rows {
		w := create(staticTable, id, 0, 0)
		w.Targets[0].Row = rowOf(id, 0, strings.Repeat("x", bytes))
		f.write(w)
		all.Targets = append(all.Targets, command.Target{ID: idOf(staticTable, id)})
	}
	few := *all
	few.Targets = all.Targets[:rows/2]
	if !f.m.ExceedsEntryBudget(all) || f.m.ExceedsEntryBudget(&few) || f.m.Cost(all) < 2*f.m.Cost(&few) || f.m.MaxObjectsPerEntry(staticTable) > rows {
		t.Errorf("all are costly: %v, few: %v; they cost %v and %v", f.m.ExceedsEntryBudget(all), f.m.ExceedsEntryBudget(&few), f.m.Cost(all), f.m.Cost(&few))
	}
	f.says("prepare", prep(tx(1), two, all), "yes")
	f.says("conclude", &command.Finalize{Commit: []object.TransactionID{tx(1)}, Objects: 100}, "rest 1")
	if done := rows - f.m.transactions.byID[tx(1)].Staged; done < 10 || done > 30 {
		t.Errorf("%d objects were applied in one log entry", done)
	}
	f.says("conclude", &command.Finalize{Commit: []object.TransactionID{tx(1)}, Objects: 1 << 20}, "rest 0")
}

// The cost of an update includes reading the row, so one log entry holds only a limited number of updates of large
// rows.
func TestCostOfReadingUpdatedRows(t *testing.T) {
	f := newFixture(t, 1).allSlots(1)
	f.write(create(staticTable, 1, 0, 0))
	large := create(staticTable, 2, 0, 0)
	large.Targets[0].Row = rowOf(2, 0, strings.Repeat("x", storage.LargeValue/2))
	f.write(large)
	cost := func(id int) int64 {
		w := increment(staticTable, id, 0)
		if !f.m.HasBoundedCost(w) {
			t.Errorf("an update of object %d is not bounded", id)
		}
		return f.m.Cost(w).Microseconds()
	}
	if small, large := cost(1), cost(2); large < small+storage.LargeValue/2/readBytesPerCost {
		t.Errorf("a small row costs %d us, a large one %d", small, large)
	}
}

// A large row is not read when it is deleted or replaced, nor when such a change is prepared or committed. This
// holds even if an index covers columns after the large values, and even if the index was built after the row was
// written.
func TestIndexedLargeRowsAreDeletedWithoutReading(t *testing.T) {
	if testing.Short() {
		t.Skip("a long computation on one goroutine")
	}
	const before, between, after = 1, 2, 3 // object ids, named for when they are written relative to the index builds
	for _, restarted := range []bool{false, true} {
		f := newFixture(t, 1).allSlots(1)
		write := func(id int) {
			w := create(staticTable, id, 0, 0)
			w.Schema, w.Targets[0].Row = schemaVersion, rowOf(id, id, largeText)
			f.write(w)
		}
		write(before)
		f.build(staticTable, indexSN)
		write(between)
		f.build(staticTable, indexLower)
		write(after)
		f.checkIndexes()
		if restarted {
			f.reopen()
		}
		gone := func(what string) {
			t.Helper()
			for _, u := range f.m.applyCtx.undoObjects {
				if len(u.record.Row) >= indexes.MinSummarizedRowBytes {
					t.Errorf("%s (restarted: %v): a row was read", what, restarted)
				}
			}
			f.checkIndexes()
		}
		f.write(remove(staticTable, before, 0))
		gone("deleted")
		f.says("prepare", prep(tx(1), two, remove(staticTable, between, 0)), "yes")
		f.says("conclude", &command.Finalize{Commit: []object.TransactionID{tx(1)}}, "rest 0")
		gone("carried out")
		put := effects(tx(2), two[:1], puts(after, 4, 0))
		put.Part.Effects[0].Revision = f.revisionOf(staticTable, after)
		f.says("replace", put, "yes")
		gone("replaced")
		for key := range content(t, f.space) {
			if key[0] == stored.PrefixRowSummaries {
				t.Errorf("the head of %x is left", key[1:])
			}
		}
	}
}

// The cost of a commit includes the size of its staged rows, so that one log entry does not apply the large rows of
// several transactions.
func TestCostOfCommittingLargeRows(t *testing.T) {
	f := newFixture(t, 1).allSlots(1)
	cost := func(id int, text string) int64 {
		w := create(staticTable, id, 0, 0)
		w.Schema, w.Targets[0].Row = schemaVersion, rowOf(id, id, text)
		f.says("prepare", prep(tx(id), two, w), "yes")
		return f.m.Cost(&command.Finalize{Commit: []object.TransactionID{tx(id)}, Objects: 1024}).Microseconds()
	}
	if small, large := cost(1, "x"), cost(2, largeText); small > 10 || large < int64(len(largeText)/readBytesPerCost) {
		t.Errorf("a small row costs %d us, a large one %d", small, large)
	}
}
