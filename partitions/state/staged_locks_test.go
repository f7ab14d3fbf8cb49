package state

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/state/indexes"
)

// sparseBatch returns a command that continues the sparse bulk load of transaction n.
func sparseBatch(n int, list ...command.Effect) *command.Prepare {
	b := stages(n, list...)
	b.Bulk.Spans, b.Bulk.Sparse, b.More, b.Continues = append(wholeTable(directoryTable), wholeTable(staticTable)...), true, true, true
	return b
}

func sparseEnd(n int) *command.Prepare {
	b := sparseBatch(n)
	b.More = false
	return b
}

func (f *fixture) beginSparse(n int, list ...command.Effect) {
	f.t.Helper()
	b := sparseBatch(n)
	b.Continues = false
	f.yes(b)
	f.yes(sparseBatch(n, list...))
}

// installSome commits transaction n, applies a few of its effects, and reports whether any are left.
func (f *fixture) installSome(n, objects int) bool {
	return len(f.do(&command.Finalize{Commit: []object.TransactionID{tx(n)}, Objects: objects}).(*command.FinalizeResult).Rest) > 0
}

func (f *fixture) updates(id, n int) command.Effect {
	return puts(id, n, f.revisionOf(staticTable, id))
}

func (f *fixture) deletes(table object.TableID, id int) command.Effect {
	return effectOn(idOf(table, id), 0, command.EffectDelete, f.revisionOf(table, id), nil)
}

func checksAbsence(id int) command.Effect {
	return effectOn(idOf(staticTable, id), 0, command.EffectNone, 0, nil)
}

func (f *fixture) scanned() string {
	return chunkOutcome(f.t, f.read(&command.Read{Table: staticTable, Spans: wholeTable(staticTable)}))
}

// A sparse bulk load leaves the same rows, markers, index entries and sizes as an ordinary transaction. A replica that
// restarts before each step stores the same bytes as one that does not.
func TestSparseBulkLoadEqualsTransaction(t *testing.T) {
	const rows = 2 * maxCachedRows
	run := func(sparse, restarts bool) *fixture {
		f := loaded(t, rows)
		for _, n := range testIndexes() {
			for !f.build(staticTable, n.OID) {
			}
		}
		f.write(create(directoryTable, 1, 0, 10))
		f.write(create(directoryTable, 2, 0, 10))
		f.write(remove(directoryTable, 2, 10))
		list := []command.Effect{f.deletes(directoryTable, 1), effectOn(idOf(directoryTable, 2), 10, command.EffectPut, 0, rowOf(2, 2, "s")), checksAbsence(-2), puts(-1, 1, 0)}
		for id := 0; id < rows; id += 2 {
			list = append(list, f.updates(id, id%7), f.deletes(staticTable, id+1))
		}
		list[804].Row = rowOf(800, 1, strings.Repeat("x", indexes.MinSummarizedRowBytes))
		if !sparse {
			f.yes(effects(tx(1), two[:1], list...))
			return f
		}
		f.beginSparse(1, list...)
		f.yes(sparseEnd(1))
		for f.installSome(1, 512) {
			if restarts {
				f.reopen()
			}
		}
		f.checkIndexes()
		return f
	}
	describe := func(f *fixture) string {
		return fmt.Sprint(f.newest(-1, 0, 1, 8), f.m.Sizes(), f.scanned(), storedOf(f))
	}
	f := run(true, false)
	f.expect("the result", describe(f), describe(run(false, false)))
	if !maps.Equal(content(t, f.space), content(t, run(true, true).space)) {
		t.Error("restarts have changed the stored state")
	}
}

func TestSparseBulkLoadValidates(t *testing.T) {
	f := loaded(t, 10)
	changed, deleted, moved := f.updates(1, 0), f.deletes(staticTable, 2), f.updates(3, 0)
	f.write(increment(staticTable, 1, 0))
	f.write(remove(staticTable, 2, 0))
	f.do(&command.Depart{Move: 900, To: 2, Objects: []object.ID{moved.ID}})
	f.beginSparse(1)
	f.says("a changed object", sparseBatch(1, changed), "conflict 1")
	f.says("a deleted object", sparseBatch(1, deleted), "conflict 2")
	f.says("a moved object", sparseBatch(1, moved), "elsewhere p2@900")
	f.says("a duplicate", sparseBatch(1, puts(4, 0, 0)), "conflict 4")
	f.says("an object that is not absent", sparseBatch(1, checksAbsence(5)), "conflict 5")
	f.says("any revision", sparseBatch(1, puts(6, 0, object.AnyRevision), puts(60, 0, object.AnyRevision)), "yes")
}

// A sparse bulk load blocks only the writers of its own objects, and only until its decision.
func TestSparseBulkLoadBlocksOnlyItsObjects(t *testing.T) {
	f := loaded(t, 3)
	f.beginSparse(1, f.updates(0, 7), puts(10, 0, 0), puts(20, 0, 0), checksAbsence(25), puts(30, 0, 0))
	f.reopen()
	f.says("another row", increment(staticTable, 1, 0), "1")
	f.says("a key in between", create(staticTable, 15, 0, 0), "1")
	f.beginSparse(2, puts(11, 0, 0), puts(21, 0, 0))
	f.says("the same key in another bulk load", sparseBatch(2, puts(30, 0, 0)), "locked conflict 30")
	f.yes(stages(3, puts(40, 0, 0)))
	batch := f.wantQueued("a key of a prepared transaction", waitingPrepare(sparseBatch(1, puts(40, 0, 0))))
	f.do(aborts(tx(3)))
	f.ended("after its abort", batch, "yes")
	duplicate := f.wantQueued("the same key", create(staticTable, 30, 5, 0))
	absent := f.wantQueued("a key that must stay absent", create(staticTable, 25, 5, 0))
	other := f.wantQueued("a key of the other bulk load", create(staticTable, 11, 5, 0))
	f.yes(sparseEnd(1))
	f.installSome(1, 1)
	f.ended("the same key", duplicate, "23505")
	f.ended("the absent key", absent, "1")
	f.ended("a key of the other bulk load", other, "")
	f.do(aborts(tx(2)))
	f.ended("after its abort", other, "1")
	f.reopen()
	for _, id := range []int{10, 20, 40} {
		f.says("a row that is not installed yet", increment(staticTable, id, 0), "1")
	}
	if f.installSome(1, 1) || !f.m.locks.Idle() {
		t.Error("the bulk load has not ended")
	}
	f.expect("the rows", f.scanned(), "0,7,s 1,2,s 2,2,s 10,1,s 11,5,s 15,0,s 20,1,s 25,5,s 30,0,s 40,1,s")
}

// A transaction that has read a range without the rows of a bulk load must be decided before that bulk load is prepared.
func TestSparseBulkLoadWaitsForSharedRanges(t *testing.T) {
	f := loaded(t, 3)
	f.beginSparse(1, puts(10, 0, 0))
	reader := stages(2)
	reader.Part.Ranges, reader.Evaluated = []command.ReadRange{{Table: staticTable, Spans: wholeTable(staticTable)}}, &command.LeaderEvaluation{}
	f.yes(reader)
	f.yes(sparseBatch(1, puts(20, 0, 0)))
	last := f.wantQueued("the last command", waitingPrepare(sparseEnd(1)))
	f.do(commits(tx(2)))
	f.ended("the last command", last, "yes")
}

// A hidden span would also hide the rows of other transactions.
func TestSparseBulkLoadIsInPlaceOnlyIfAlone(t *testing.T) {
	for _, alone := range []bool{true, false} {
		f := loaded(t, 0)
		if f.beginSparse(1); !alone {
			f.beginSparse(2)
		}
		b := sparseBatch(1, puts(1, 0, 0), checksAbsence(2))
		b.Bulk.DefersIndexes = true
		if inPlace := f.says("a batch", b, "yes").(*command.Vote).InPlace; inPlace != alone {
			t.Errorf("in place: %v, want %v", inPlace, alone)
		}
		f.do(prep(tx(3), two[:1], create(staticTable, 1, 5, 0)))
		f.yes(sparseEnd(1))
		f.do(commits(tx(1)))
		f.expect("the rows", f.scanned(), "1,0,s")
	}
}

// Reads wait for a large transaction only between its last Prepare and its decision, and never see a part of it.
func TestReadsWaitOnlyForDecision(t *testing.T) {
	for _, locking := range []string{"objects", "tables", "sparse"} {
		t.Run(locking, func(t *testing.T) {
			f := loaded(t, 3)
			list := []command.Effect{f.updates(0, 7), f.deletes(staticTable, 1), f.updates(2, 7), puts(3, 7, 0)}
			checks := &command.TransactionPart{Effects: []command.Effect{checksAbsence(3)}}
			seen := func() string {
				return f.scanned() + "|" + chunkOutcome(t, f.point(staticTable, 2, 0)) + "|" + f.validate(checks)
			}
			before, after := seen(), "0,7,s 2,7,s 3,7,s|2,7,s|conflict 3"
			waiting := strings.Join(slices.Repeat([]string{command.NotArrived.String()}, 3), "|")
			expect := func(when, want string) {
				t.Helper()
				f.expect(when, seen(), want)
				f.reopen()
				f.expect(when+", after a restart", seen(), want)
			}
			last := sparseEnd(1)
			if locking == "sparse" {
				f.beginSparse(1, list...)
			} else {
				first := stages(1, list...)
				first.More, first.LocksTables, last.Bulk.Sparse, last.Bulk.Spans = true, locking == "tables", false, nil
				f.yes(first)
			}
			expect("staged", before)
			f.beforePublish = func() { f.expect("before the entry is published", seen(), waiting) }
			f.yes(last)
			expect("prepared", waiting)
			for f.installSome(1, 1) {
				expect("partly installed", after)
				f.beforePublish = func() { f.expect("during a step", seen(), after) }
			}
			expect("installed", after)
		})
	}
}

// A read that has passed the intents of an unprepared transaction notices if the transaction commits before its lookups.
func TestReadOvertakenByLargeCommit(t *testing.T) {
	f := loaded(t, 2)
	list := []command.Effect{f.updates(0, 7), f.updates(1, 7)}
	f.beginSparse(1, list...)
	q := f.m.Begin(&command.Read{Table: staticTable, Schema: schemaVersion, PushdownExpr: projectAll(), Limit: -1, Targets: []command.Target{{ID: list[0].ID}, {ID: list[1].ID}}})
	defer q.Close()
	if err := q.Pin(); err != nil {
		t.Fatal(err)
	}
	f.yes(sparseEnd(1))
	f.installSome(1, 1)
	f.expect("the rows", chunkOutcome(t, must(q.Next(t.Context()))), "0,7,s 1,7,s")
}

func TestStagedEffectsBlockRowLocks(t *testing.T) {
	f := loaded(t, 3)
	b := stages(1, f.updates(0, 7), f.deletes(staticTable, 1))
	b.More, b.LocksTables = true, true
	f.yes(b)
	for mode, want := range map[command.RowLockMode]string{command.ForKeyShare: "[false true false]", command.ForShare: "[true true false]"} {
		var blocked []bool
		for id := range 3 {
			blocked = append(blocked, must(f.m.BlocksRowLocks(command.RowLocks{Mode: mode, IDs: []object.ID{idOf(staticTable, id)}}, false)))
		}
		f.expect(mode.String(), fmt.Sprint(blocked), want)
	}
}

func TestTransactionWithoutLimits(t *testing.T) {
	f := loaded(t, 3)
	b := stages(1, checksAbsence(10), checksAbsence(11), checksAbsence(12))
	b.More, b.LocksTables = true, true
	f.yes(b)
	f.expect("the locks", fmt.Sprint(f.m.locks.Held()), "1")
	f.wantQueued("a writer", create(staticTable, 11, 0, 0))
	f.m.transactions.byID[tx(1)].Bytes = maxStagedBytes
	b = stages(1, puts(20, 0, 0))
	b.Continues = true
	f.says("too many bytes", b, "54000")
	b.Unlimited = true
	f.yes(b)
}

// BenchmarkBulkUpdate stages and installs one updated row with one index entry per iteration.
func BenchmarkBulkUpdate(b *testing.B) {
	f := loaded(b, b.N)
	for !f.build(staticTable, testIndexes()[0].OID) {
	}
	list := make([]command.Effect, b.N)
	for id := range list {
		list[id] = puts(id, id%10+1, object.AnyRevision)
	}
	b.ResetTimer()
	f.beginSparse(1)
	for batch := range slices.Chunk(list, 1024) {
		f.yes(sparseBatch(1, batch...))
	}
	f.yes(sparseEnd(1))
	for f.installSome(1, 512) {
	}
}
