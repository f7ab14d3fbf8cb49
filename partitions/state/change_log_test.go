package state

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/partitions/state/indexes"
)

// captureStart is the floor of a change log that startCapture has started.
const captureStart = 100 * hlc.Tick

func (f *fixture) startCapture(maxBytes int64) *fixture {
	f.clock.Raise(captureStart)
	f.says("start the change log", &command.RetainChanges{Generation: 1, MaxBytes: maxBytes}, "0")
	return f
}

func (f *fixture) changePage(q command.ChangeRequest) *command.ChangePage {
	return must(f.m.ReadChanges(&q, f.clock.Last()))
}

// changes returns the resolved records as "ticks since captureStart:key old>new". It reads them one at a time.
func (f *fixture) changes() string {
	n := func(row []byte) string {
		if row == nil {
			return ""
		}
		values := make([]datum.Datum, 3)
		if err := datum.DecodeRow(row, values, nil, nil); err != nil {
			f.t.Fatal(err)
		}
		return fmt.Sprint(values[1].Int())
	}
	var all []string
	for q := (command.ChangeRequest{MaxBytes: 1}); ; {
		page := f.changePage(q)
		for _, c := range page.Changes {
			q.After, q.AfterID = c.Timestamp, c.ID
			all = append(all, fmt.Sprintf("%d:%d %s>%s", (c.Timestamp-captureStart)/hlc.Tick, keyOf(c.ID), n(c.Old), n(c.New)))
		}
		if !page.More {
			return strings.Join(all, ", ")
		}
	}
}

func commitsAt(n int, ticks hlc.Timestamp, objects int) *command.Finalize {
	return &command.Finalize{Commit: []object.TransactionID{tx(n)}, Timestamps: []hlc.Timestamp{captureStart + ticks*hlc.Tick}, Objects: objects}
}

func TestChangeLogRecordsNetEffects(t *testing.T) {
	f := newPair(t).startCapture(1 << 20)
	f.says("update", increment(directoryTable, 1, 10), "1")
	f.says("duplicate key", create(directoryTable, 1, 0, 10), "23505")
	f.says("delete", remove(directoryTable, 2, 10), "1")
	f.says("transaction", prep(tx(1), []object.PartitionID{1},
		increment(directoryTable, 3, 10), increment(directoryTable, 3, 10), create(directoryTable, 9, 90, 10), remove(directoryTable, 9, 10)), "yes")
	f.do(&command.Depart{Move: 20, To: 2, Objects: []object.ID{idOf(directoryTable, 4)}})
	f.do(&command.Arrive{Move: 21, Objects: []command.ArrivingObject{{ID: idOf(directoryTable, 5), Row: rowOf(5, 50, "e")}}})
	f.says("aborted transaction", prep(tx(2), two, increment(directoryTable, 1, 10)), "yes")
	f.do(aborts(tx(2)))
	f.expect("records", f.changes(), "1:1 10>11, 2:2 20>, 3:3 30>32")
}

// A replica that has a large row in its cache must write the same record as one that reads only the row's summary.
func TestChangeLogHasWholeOldRow(t *testing.T) {
	large := create(staticTable, 1, 10, 0)
	large.Targets[0].Row = rowOf(1, 10, strings.Repeat("x", 2*indexes.MinSummarizedRowBytes))
	for _, restart := range []bool{false, true} {
		f := newFixture(t, 1).allSlots(1)
		f.write(large)
		if f.startCapture(1 << 20); restart {
			f.reopen()
		}
		f.says("delete", remove(staticTable, 1, 0), "1")
		if got := f.changePage(command.ChangeRequest{MaxBytes: 1}).Changes; len(got) != 1 || string(got[0].Old) != string(large.Targets[0].Row) {
			t.Errorf("restart %t: the record lacks the old row", restart)
		}
	}
}

func TestPreparedTransactionHoldsBackReaders(t *testing.T) {
	f := newPair(t).startCapture(1 << 20)
	vote := f.says("prepare", prep(tx(1), two, increment(directoryTable, 1, 10)), "yes").(*command.Vote)
	f.says("write", increment(directoryTable, 2, 10), "1")
	f.wantQueued("write of the locked row", increment(directoryTable, 1, 10))
	f.reopen()
	if resolved := f.do(&command.Resolve{Transaction: tx(1)}).(*command.ResolveResult); resolved.Timestamp != vote.Timestamp {
		t.Errorf("Resolve returned timestamp %d, but the vote had %d", resolved.Timestamp, vote.Timestamp)
	}
	if page := f.changePage(command.ChangeRequest{}); page.Resolved != vote.Timestamp-hlc.Tick || page.Blocker != tx(1) {
		t.Errorf("resolved up to %d by %s; want the timestamp before the vote's %d", page.Resolved, page.Blocker, vote.Timestamp)
	}
	f.expect("records before the commit", f.changes(), "")
	f.do(commitsAt(1, 50, 0)) // another participant has voted later
	f.expect("records", f.changes(), "2:2 20>21, 50:1 10>11, 51:1 11>12")
	if resolved := f.do(&command.Resolve{Transaction: tx(1)}).(*command.ResolveResult); resolved.Timestamp != captureStart+50*hlc.Tick {
		t.Errorf("Resolve returned timestamp %d after the commit", resolved.Timestamp)
	}
}

// A transaction that is applied over several log entries has one timestamp, also for the effects that later commands apply for it.
func TestChangeLogOfLargeTransaction(t *testing.T) {
	f := newFixture(t, 1).allSlots(1)
	for id := 1; id <= 3; id++ {
		f.write(create(staticTable, id, 10*id, 0))
	}
	f.startCapture(1 << 20)
	f.beginSparse(1, f.updates(1, 11), f.deletes(staticTable, 2), f.updates(3, 31), puts(4, 40, 0), checksAbsence(5))
	f.says("write while it is staged", create(staticTable, 7, 70, 0), "1")
	f.expect("records while it is staged", f.changes(), "1:7 >70")
	f.yes(sparseEnd(1))
	f.says("first part", commitsAt(1, 10, 1), "rest 1")
	f.says("write of an unapplied row", increment(staticTable, 3, 0), "1")
	f.expect("records while it is partly applied", f.changes(), "1:7 >70")
	f.reopen()
	f.says("rest", commitsAt(1, 10, 0), "rest 0")
	f.expect("records", f.changes(), "1:7 >70, 10:1 10>11, 10:2 20>, 10:3 30>31, 10:4 >40, 11:3 31>32")
}

func TestChangeLogAndInPlaceBulkLoads(t *testing.T) {
	plain := testTable(t, staticTable)
	plain.Indexes = nil
	f := fixtureOf(t, 1, testTable(t, directoryTable), plain).allSlots(5).startCapture(1 << 20)
	f.beginSparse(1, puts(1, 10, 0))
	f.yes(sparseEnd(1))
	f.do(commitsAt(1, 5, 0))
	f.expect("records of a bulk load into an empty table", f.changes(), "5:1 >10")

	f = fixtureOf(t, 1, testTable(t, directoryTable), plain).allSlots(5)
	f.beginSparse(1, puts(1, 10, 0))
	if !f.startCapture(1 << 20).changePage(command.ChangeRequest{}).BulkLoading {
		t.Error("an earlier bulk load is not reported")
	}
	f.yes(sparseEnd(1))
	f.do(commitsAt(1, 5, 0))
	if s := f.changePage(command.ChangeRequest{}); s.BulkLoading || s.Floor < captureStart+5*hlc.Tick {
		t.Errorf("after the commit of rows without records, the status is %+v", s.ChangeLogStatus)
	}
}

func TestChangeLogRetention(t *testing.T) {
	const maxBytes = 1000
	f := newPair(t).startCapture(maxBytes)
	status := func() command.ChangeLogStatus { return f.changePage(command.ChangeRequest{}).ChangeLogStatus }
	for id := 1; id <= 3; id++ {
		f.write(increment(directoryTable, id, 10))
	}
	three := status().Bytes
	f.do(&command.RetainChanges{Generation: 1, MaxBytes: maxBytes, After: captureStart + 2*hlc.Tick})
	f.do(&command.RetainChanges{Generation: 0}) // from an earlier phase
	f.reopen()
	f.expect("records after trimming", f.changes(), "3:3 30>31")
	if s := status(); s.Floor != captureStart+2*hlc.Tick || s.Bytes < three/3-1 || s.Bytes > three/3+1 {
		t.Errorf("after trimming two of three records with %d bytes, the status is %+v", three, s)
	}

	for range 2 * maxBytes * 3 / three {
		if f.write(increment(directoryTable, 1, 10)); status().Bytes > maxBytes {
			t.Fatalf("the change log has %d bytes", status().Bytes)
		}
	}
	first := f.changePage(command.ChangeRequest{MaxBytes: 1})
	if len(first.Changes) > 0 && first.Changes[0].Timestamp != first.Floor+hlc.Tick || first.Floor < captureStart+4*hlc.Tick {
		t.Errorf("after the limit was reached, the floor is %d and the first records are %v", first.Floor, first.Changes)
	}

	f.do(&command.RetainChanges{Generation: 2})
	f.do(&command.RetainChanges{Generation: 1, MaxBytes: maxBytes})
	f.write(increment(directoryTable, 1, 10))
	if s := status(); s.Capturing || s.Bytes != 0 || f.changes() != "" {
		t.Errorf("after stopping, the status is %+v and the records are %q", s, f.changes())
	}
}

func TestChangeLogDuringSlotSplit(t *testing.T) {
	s := newSplit(t, 8)
	s.step(command.SplitBegin)
	s.copyUntil(command.SplitCaughtUp)
	s.source.startCapture(1 << 20)
	s.step(command.SplitSwitch)
	s.copyUntil(command.SplitHandedOver)
	s.source.says("stop before the new partition is in the catalog", &command.RetainChanges{Generation: 2}, "busy")
	s.purge()
	s.added.clock = s.source.clock
	s.added.write(remove(staticTable, s.key(true), 0))
	s.source.expect("records of the source", s.source.changes(), "")
	s.added.expect("records of the new partition", s.added.changes(), fmt.Sprintf("1:%d %[1]d>", s.key(true)))
}

// A command that deletes large rows is small, but its records are not. They must be spread over several log entries.
func TestChangeLogBoundsDeletesOfLargeRows(t *testing.T) {
	const rows = 12
	f := newFixture(t, 1).allSlots(1)
	var deletes []command.Effect
	for id := range rows {
		w := create(staticTable, id, 0, 0)
		w.Targets[0].Row = rowOf(id, 0, strings.Repeat("x", 1<<20))
		f.write(w)
		deletes = append(deletes, f.deletes(staticTable, id))
	}
	whole := effects(tx(1), []object.PartitionID{1}, deletes...)
	if without, with := f.m.ExceedsEntryBudget(whole), f.startCapture(1<<30).m.ExceedsEntryBudget(whole); without || !with {
		t.Errorf("the deletes exceed the budget of an entry: %t without a change log, %t with one", without, with)
	}
	f.yes(stages(1, deletes...))
	f.says("first part", commitsAt(1, 10, 0), "rest 1")
	f.says("second part", commitsAt(1, 10, 0), "rest 0")
	if got := strings.Count(f.changes(), ">"); got != rows {
		t.Errorf("got %d records, want %d", got, rows)
	}
}

func TestChangeLogFindsLargeRowsAmongSmallOnes(t *testing.T) {
	f := newFixture(t, 1).allSlots(1)
	var deletes []command.Effect
	for id := range 200 {
		w := create(staticTable, id, 0, 0)
		if id < 12 {
			w.Targets[0].Row = rowOf(id, 0, strings.Repeat("x", 1<<20))
		}
		f.write(w)
		deletes = append(deletes, f.deletes(staticTable, id))
	}
	f.startCapture(1 << 30)
	for _, cache := range []string{"warm", "cold"} {
		large, small := f.m.ExceedsEntryBudget(effects(tx(1), two, deletes[:12]...)), f.m.ExceedsEntryBudget(effects(tx(1), two, deletes[12:24]...))
		if !large || small {
			t.Errorf("with a %s cache, deletes exceed the budget of an entry: %t for large rows, %t for small ones", cache, large, small)
		}
		f.reopen()
	}
}

const quietDatabase, loudDatabase = 20000, 20001

// newTwoDatabases returns a partition that has directoryTable in quietDatabase, and staticTable in loudDatabase.
func newTwoDatabases(t *testing.T) *fixture {
	quiet, loud := testTable(t, directoryTable), testTable(t, staticTable)
	quiet.Database, loud.Database = quietDatabase, loudDatabase
	return fixtureOf(t, 1, quiet, loud).allSlots(1)
}

func TestChangeLogSeparatesDatabases(t *testing.T) {
	f := newTwoDatabases(t).startCapture(1000)
	f.write(create(staticTable, 1, 10, 0)) // into the shared stream
	retain := &command.RetainChanges{Generation: 1, MaxBytes: 1000, ByDatabase: true}
	f.do(retain)
	f.write(create(directoryTable, 2, 20, 10))
	f.write(increment(staticTable, 1, 0))
	f.write(increment(directoryTable, 2, 10))
	f.expect("records", f.changes(), "1:1 >10, 3:2 >20, 5:1 10>11, 7:2 20>21")

	retain.Databases = []command.DatabaseFloor{{Database: loudDatabase, Floor: f.clock.Last()}}
	f.do(retain)
	f.reopen()
	f.expect("records after trimming one database", f.changes(), "1:1 >10, 3:2 >20, 7:2 20>21")

	for range 100 {
		f.write(increment(staticTable, 1, 0))
	}
	if page := f.changePage(command.ChangeRequest{MaxBytes: 1000, Database: quietDatabase}); len(page.Changes) != 3 || page.Floor != captureStart {
		t.Errorf("the quiet database has %d records and the status %+v", len(page.Changes), page.ChangeLogStatus)
	}
	for _, database := range []object.OID{loudDatabase, 0} {
		if page := f.changePage(command.ChangeRequest{MaxBytes: 1, Database: database}); page.Floor <= retain.Databases[0].Floor || page.Bytes > 1000 {
			t.Errorf("after the overflow, a request for database %d gets the status %+v", database, page.ChangeLogStatus)
		}
	}
	f.do(&command.RetainChanges{Generation: 2, ByDatabase: true})
	if page := f.changePage(command.ChangeRequest{}); page.Bytes != 0 || page.Databases != nil || f.m.changeStreams.bytes != 0 {
		t.Errorf("after stopping, the status is %+v", page.ChangeLogStatus)
	}
}
