package state

import (
	"context"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/state/reads"
)

// spansAtHome reads, evaluates, writes and prepares the objects [from, to) of the static table, with Home set. It
// checks that all four requests are accepted or all are rejected, and reports which.
func (f *fixture) spansAtHome(from, to int) bool {
	f.t.Helper()
	spans := []command.Span{{Start: idOf(staticTable, from), End: idOf(staticTable, to)}}
	chunk := f.read(&command.Read{Table: staticTable, Schema: schemaVersion, Spans: spans, PushdownExpr: projectAll(), Limit: -1, Home: true})
	w := increment(staticTable, 0, 0)
	w.Schema, w.Targets, w.Spans, w.Home = schemaVersion, nil, spans, true
	q := f.m.Evaluate(&command.EvaluateRequest{Write: w}, nil)
	defer q.Close()
	if err := q.Pin(); err != nil {
		f.t.Fatal(err)
	}
	evaluation, err := q.Run(context.Background())
	if err != nil {
		f.t.Fatal(err)
	}
	vote := f.do(&command.Prepare{Transaction: transitID(uint64(f.index + 1000)), Participants: []object.PartitionID{1}, Part: command.TransactionPart{Writes: []*command.Write{w}}}).(*command.Vote)
	result := f.write(w)
	rejections := []*command.Rejection{chunk.Rejection, evaluation.Rejection, vote.Rejection, result.Rejection}
	for _, r := range rejections {
		if (r == nil) != (chunk.Rejection == nil) || r != nil && r.Reason != command.WrongPartition {
			f.t.Fatalf("the results disagree: %s; %s; %s; %s", reasonText(rejections[0]), reasonText(rejections[1]), reasonText(rejections[2]), reasonText(rejections[3]))
		}
	}
	if chunk.Rejection != nil {
		if result.Affected != 0 || vote.Results != nil || chunk.Rows != nil {
			f.t.Fatal("the request was both rejected and executed")
		}
		return false
	}
	if n := int64(len(chunk.Rows)); result.Affected != n || vote.Results[0].Affected != n {
		f.t.Fatalf("%d rows, %d and %d written", n, result.Affected, vote.Results[0].Affected)
	}
	return true
}

// A request with Home set is executed only while the partition holds all objects of its spans.
func TestHomeRequestNeedsAllObjects(t *testing.T) {
	f := newFixture(t, 1)
	expect := func(when string, want bool) {
		t.Helper()
		if got := f.spansAtHome(5, 10); got != want {
			t.Errorf("%s: executed: %v", when, got)
		}
		if want != f.spansAtHome(0, 100) {
			t.Errorf("%s, with more objects: executed: %v", when, !want)
		}
	}
	expect("without slots", false)
	f.allSlots(5)
	expect("empty", true)
	for i := range 20 {
		f.write(create(staticTable, i, 1, 0))
	}
	expect("all at home", true)
	d := f.do(departs(20, 2, idOf(staticTable, 7))).(*command.DepartResult)
	expect("one object has departed", false)
	if !f.spansAtHome(8, 20) || !f.spansAtHome(0, 7) {
		t.Error("spans that exclude the departed object should be at home")
	}
	f.reopen()
	expect("after a restart", false)
	f.do(&command.CleanUpMove{Moves: []object.LocationVersion{20}})
	f.do(&command.RaiseVersionFloor{Floor: 30})
	expect("long afterwards", false)
	f.do(arrives(31, d, idOf(staticTable, 7))) // it returns from another partition
	expect("the object is back", true)
	f.do(departs(32, 2, idOf(staticTable, 7)))
	expect("the object has departed again", false)
	f.do(&command.CleanUpMove{Moves: []object.LocationVersion{32}})
	f.do(departs(33, 0, idOf(staticTable, 7))) // deleted elsewhere, which ends its placement exception
	expect("its exception has ended", true)
	f.do(arrives(40, &command.DepartResult{Objects: []command.DepartedObject{{Row: rowOf(8, 1, "s")}}}, idOf(staticTable, 8)))
	f.write(remove(staticTable, 8, 40))
	expect("one that was elsewhere once has been deleted at home", true)
}

// A read with Home set sees the rows and the markers of the same state.
func TestHomeReadIsConsistent(t *testing.T) {
	f := newFixture(t, 1).allSlots(5)
	for i := range 3 {
		f.write(create(staticTable, i, 1, 0))
	}
	begin := func() *reads.Query {
		q := f.m.Begin(&command.Read{Table: staticTable, Schema: schemaVersion, Spans: wholeTable(staticTable), PushdownExpr: projectAll(), Limit: -1, Home: true})
		t.Cleanup(q.Close)
		if err := q.Pin(); err != nil {
			t.Fatal(err)
		}
		return q
	}
	before := begin()
	d := f.do(departs(20, 2, idOf(staticTable, 1))).(*command.DepartResult)
	between := begin()
	f.do(arrives(21, d, idOf(staticTable, 1)))
	after := begin()
	for _, c := range []struct {
		q    *reads.Query
		rows int
	}{{before, 3}, {between, 0}, {after, 3}} {
		chunk, err := c.q.Next(context.Background())
		if err != nil || len(chunk.Rows) != c.rows || (chunk.Rejection != nil) != (c.rows == 0) {
			t.Errorf("%d rows, %s, %v, want %d", len(chunk.Rows), reasonText(chunk.Rejection), err, c.rows)
		}
	}
}

// A read with Home set is rejected instead of waiting for a prepared transaction. A snapshot of all partitions then
// decides whether the transaction is visible.
func TestHomeReadDoesNotWaitForPrepared(t *testing.T) {
	f := newFixture(t, 1).allSlots(5)
	for i := range 10 {
		f.write(create(staticTable, i, 1, 0))
	}
	w := increment(staticTable, 4, 0)
	w.Schema = schemaVersion
	if v := f.do(&command.Prepare{Transaction: transitID(1), Participants: []object.PartitionID{1, 2}, Part: command.TransactionPart{Writes: []*command.Write{w}}}).(*command.Vote); !v.Yes() {
		t.Fatalf("%+v", v)
	}
	read := func(from, to int) *command.Rejection {
		return f.read(&command.Read{Table: staticTable, Schema: schemaVersion, PushdownExpr: projectAll(), Limit: -1, Home: true,
			Spans: []command.Span{{Start: idOf(staticTable, from), End: idOf(staticTable, to)}}}).Rejection
	}
	if r := read(0, 10); r == nil || r.Reason != command.WrongPartition {
		t.Errorf("a staged object: %s", reasonText(r))
	}
	if r := read(5, 10); r != nil {
		t.Errorf("next to a staged object: %s", reasonText(r))
	}
	f.do(&command.Finalize{Commit: []object.TransactionID{transitID(1)}})
	if r := read(0, 10); r != nil {
		t.Errorf("afterwards: %s", reasonText(r))
	}
}

func reasonText(r *command.Rejection) string {
	if r == nil {
		return "executed"
	}
	return r.Reason.String()
}
