package state

import (
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

func transitID(n uint64) object.TransactionID {
	return object.TransactionID{Node: "a", Incarnation: 1, Sequence: n}
}

// A statement over key ranges of several partitions must see every object. An object in transit is in none of them,
// so the statement has to wait. tests/simulation found this bug.
func TestRangesWaitForObjectsInTransit(t *testing.T) {
	f := newFixture(t, 1)
	f.write(create(directoryTable, 7, 1, 10))
	f.write(create(directoryTable, 8, 1, 10))
	sweep := func(n uint64, from, to int) *command.Vote {
		w := increment(directoryTable, 0, 0)
		w.Schema, w.Targets = schemaVersion, nil
		w.Spans = []command.Span{{Start: idOf(directoryTable, from), End: idOf(directoryTable, to)}}
		return f.do(&command.Prepare{
			Transaction: transitID(n), Participants: []object.PartitionID{1, 2}, Part: command.TransactionPart{Writes: []*command.Write{w}},
		}).(*command.Vote)
	}
	f.do(departs(20, 2, idOf(directoryTable, 7)))
	f.do(departs(21, 0, idOf(directoryTable, 9))) // a release, which moves no object
	if v := sweep(1, 0, 100); v.Rejection == nil || v.Rejection.Reason != command.NotArrived {
		t.Fatalf("an object is in transit: %+v", v)
	}
	if v := sweep(2, 8, 100); !v.Yes() || v.Results[0].Affected != 1 {
		t.Fatalf("a range that excludes the object in transit: %+v", v)
	}
	f.do(&command.Finalize{Abort: []object.TransactionID{transitID(2)}})
	f.do(&command.CleanUpMove{Moves: []object.LocationVersion{20}})
	if v := sweep(3, 0, 100); !v.Yes() || v.Results[0].Affected != 1 {
		t.Fatalf("after the move was cleaned up: %+v", v)
	}
}

// A partition forgets departures below the version floor. A transaction must therefore not treat an object with
// such a version as absent, however sure the sender is of the location. tests/simulation found this bug.
func TestPrepareBelowVersionFloor(t *testing.T) {
	f := newFixture(t, 1)
	f.write(create(directoryTable, 7, 1, 10))
	f.do(departs(20, 2, idOf(directoryTable, 7)))
	f.do(&command.CleanUpMove{Moves: []object.LocationVersion{20}})
	f.do(&command.RaiseVersionFloor{Floor: 50})
	w := increment(directoryTable, 7, 10)
	w.Schema = schemaVersion
	v := f.do(&command.Prepare{
		Transaction: transitID(1), Participants: []object.PartitionID{1, 2}, Part: command.TransactionPart{Writes: []*command.Write{w}},
	}).(*command.Vote)
	if v.Rejection == nil || v.Rejection.Reason != command.WrongPartition {
		t.Fatalf("an object that has moved away counts as absent: %+v", v)
	}
}

// Validation does not treat an id below the version floor as absent either, because no later step checks with the
// oracle.
func TestValidationBelowVersionFloor(t *testing.T) {
	f := newFixture(t, 1)
	f.write(create(directoryTable, 7, 1, 10))
	f.write(remove(directoryTable, 7, 10))
	read := &command.TransactionPart{Effects: []command.Effect{{Target: command.Target{ID: idOf(directoryTable, 7), Version: 10}}}}
	f.expect("it is absent", f.validate(read), "yes")
	f.do(departs(20, 0, idOf(directoryTable, 7))) // it may now be created elsewhere
	f.expect("the id is released", f.validate(read), "elsewhere")
	f.do(&command.RaiseVersionFloor{Floor: 50})
	f.expect("the release is forgotten", f.validate(read), "elsewhere")
}

// A move overtakes queued commands, but waits for the locks of prepared transactions.
func TestMovesOvertakeQueuedCommands(t *testing.T) {
	f := newPair(t)
	f.says("prepare", prep(tx(1), two, increment(directoryTable, 3, 10)), "yes")
	w := f.wantQueued("behind it", waitingPrepare(prep(tx(2), two, increment(directoryTable, 1, 10), increment(directoryTable, 3, 10))))
	d := f.do(departs(20, 2, idOf(directoryTable, 1))).(*command.DepartResult)
	if !d.Objects[0].Gone {
		t.Fatalf("a move waits for a queued command: %+v", d)
	}
	p := f.wantQueued("a batch with an object of the transaction", departs(21, 2, idOf(directoryTable, 2), idOf(directoryTable, 3)))
	f.says("commit", commits(tx(1)), "rest 0")
	f.ended("the waiter is redirected", w, "elsewhere p2@20")
	f.ended("the batch", p, "gone true")
	if !f.m.locks.Idle() {
		t.Fatal("locks were leaked")
	}
}

// An object that is known to have arrived is no longer in transit. Its Depart can still be repeated.
func TestRangesDoNotWaitForArrivedObjects(t *testing.T) {
	f := newFixture(t, 1)
	f.write(create(directoryTable, 7, 1, 10))
	first := f.do(departs(20, 2, idOf(directoryTable, 7))).(*command.DepartResult)
	reads := func(n uint64) *command.Prepare {
		return &command.Prepare{Transaction: transitID(n), Participants: []object.PartitionID{1, 2}, Part: command.TransactionPart{
			Tables: []command.TableVersion{{Table: directoryTable, Schema: schemaVersion}},
			Ranges: []command.ReadRange{{Table: directoryTable, Spans: []command.Span{command.TableSpan(directoryTable)}}},
		}}
	}
	f.reopen()
	f.says("in transit", reads(1), "awaited")
	f.do(&command.CleanUpMove{Moves: []object.LocationVersion{20, 21}, Arrived: true})
	for n := range 2 {
		f.says("it has arrived", reads(uint64(2+n)), "yes")
		f.says("over", aborts(transitID(uint64(2+n))), "rest 0")
		again := f.do(departs(20, 2, idOf(directoryTable, 7))).(*command.DepartResult)
		if len(again.Objects) != 1 || string(again.Objects[0].Row) != string(first.Objects[0].Row) || !again.Objects[0].Gone {
			t.Fatalf("the repeated Depart: %+v, was %+v", again, first)
		}
		if f.m.Outgoing() != 1 {
			t.Fatalf("%d moves were not cleaned up", f.m.Outgoing())
		}
		f.reopen()
	}
	f.do(&command.CleanUpMove{Moves: []object.LocationVersion{20}})
	f.do(&command.CleanUpMove{Moves: []object.LocationVersion{20}, Arrived: true})
	if d := f.do(departs(20, 2, idOf(directoryTable, 7))).(*command.DepartResult); d.Rejection == nil || f.m.Outgoing() != 0 {
		t.Fatalf("Depart after the move was cleaned up: %+v", d)
	}
	f.do(departs(30, 2, idOf(directoryTable, 8)))
	f.do(departs(31, 2, idOf(directoryTable, 9)))
	f.do(&command.CleanUpMove{Moves: []object.LocationVersion{31}, Arrived: true})
	f.do(&command.RaiseVersionFloor{Floor: 40})
	if len(f.m.movesInTransit) != 0 || f.m.Outgoing() != 0 {
		t.Fatalf("below the version floor: %v, %d", f.m.movesInTransit, f.m.Outgoing())
	}
}

// An object is created after a transaction has read its range. It then moves while the transaction is being
// prepared, first at the destination and then at the source. At no stage of the move may both partitions vote yes.
func TestPhantomDuringMove(t *testing.T) {
	id := idOf(directoryTable, 7)
	for steps := range 5 { // steps of the move that run before the source's Prepare
		source, destination := newFixture(t, 1), newFixture(t, 2)
		prepare := func() *command.Prepare {
			return &command.Prepare{Transaction: transitID(1), Participants: []object.PartitionID{1, 2}, Part: command.TransactionPart{
				Tables: []command.TableVersion{{Table: directoryTable, Schema: schemaVersion}},
				Ranges: []command.ReadRange{{Table: directoryTable, Spans: []command.Span{command.TableSpan(directoryTable)}}},
			}}
		}
		source.write(create(directoryTable, 7, 1, 10))
		var departed *command.DepartResult
		var arrival *PendingCommand
		early := steps == 4 // the object arrives before the destination's Prepare
		move := []func(){
			func() { departed = source.do(departs(20, 2, id)).(*command.DepartResult) },
			func() { arrival, _ = destination.do(arrives(20, departed, id)).(*PendingCommand) },
			func() {
				if arrival == nil {
					source.do(&command.CleanUpMove{Moves: []object.LocationVersion{20}, Arrived: true})
				}
			},
			func() {
				if arrival == nil {
					source.do(&command.CleanUpMove{Moves: []object.LocationVersion{20}})
				}
			},
		}
		if early {
			for _, step := range move {
				step()
			}
		}
		at2 := answer(destination.do(prepare()))
		if !early {
			for _, step := range move[:steps] {
				step()
			}
		}
		at1 := answer(source.do(prepare()))
		if at1 == "yes" && at2 == "yes" {
			t.Errorf("%d steps before the Prepare at the source: both partitions prepared", steps)
		}
		if (arrival != nil) != (steps > 1 && !early) {
			t.Errorf("%d steps: the arrival waits: %v", steps, arrival != nil)
		}
	}
}
