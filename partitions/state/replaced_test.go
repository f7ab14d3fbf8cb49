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

// What has to be read of rows that are deleted counts as what is written does: beside the log, where commands come
// together, and where staged effects are carried out.
func TestReadingReplacedRowsCosts(t *testing.T) {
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
		t.Errorf("%d objects were carried out at once", done)
	}
	f.says("conclude", &command.Finalize{Commit: []object.TransactionID{tx(1)}, Objects: 1 << 20}, "rest 0")
}

// Large rows that are updated by commands of their own do not come to one entry in any number.
func TestReadingUpdatedRowsCosts(t *testing.T) {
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

// Nothing is read of a large row that goes, not even where its table has indexes on what is behind the large values: not
// when it is deleted or replaced, not when that is prepared, and not when it is carried out. The indexes may have been made later.
func TestHeadsTellOfIndexes(t *testing.T) {
	const before, between, after = 1, 2, 3 // the index was built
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

// Large rows that several transactions have staged are not carried out in one entry.
func TestCarryingOutLargeRowsCosts(t *testing.T) {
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
