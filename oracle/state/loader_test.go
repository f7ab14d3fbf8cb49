package state

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// All state is persisted. A state machine that is loaded from the store equals the one that wrote it.
func TestRestartChangesNothing(t *testing.T) {
	w := newWorld(t)
	random := newRand(1)
	for n := range 300 {
		w.group.apply(w.randomCommand(random, n))
	}
	before := w.group.machine.st
	if len(before.batches) == 0 || len(before.history) == 0 || before.Floor == 0 {
		t.Fatalf("the commands left %d batches, %d finished moves and floor %d", len(before.batches), len(before.history), before.Floor)
	}
	w.group.restart()
	after := w.group.machine.st
	if fmt.Sprintf("%+v", before.counters) != fmt.Sprintf("%+v", after.counters) || before.unfinished != after.unfinished ||
		len(before.batches) != len(after.batches) || len(before.history) != len(after.history) ||
		len(before.jobs) != len(after.jobs) || before.Tables.Len() != after.Tables.Len() {
		t.Errorf("before %+v, after %+v", before.counters, after.counters)
	}
	for move, b := range before.batches {
		if got := after.batches[move]; got == nil || !slices.Equal(got.append(nil), b.append(nil)) {
			t.Errorf("batch %d: %+v, want %+v", move, got, b)
		}
	}
	if !slices.Equal(before.history, after.history) {
		t.Error("the history differs")
	}
}

// randomCommand returns the nth command of a random log of assignments, moves, releases and changes of partitions.
func (w *world) randomCommand(random *rand.Rand, n int) Command {
	ids := []object.ID{w.ids[random.IntN(len(w.ids))], w.ids[random.IntN(len(w.ids))]}
	p, work := object.PartitionID(1+random.IntN(4)), w.group.machine.Work()
	switch kind := random.IntN(10); {
	case kind < 3 && len(work.Batches) > 0:
		b := work.Batches[random.IntN(len(work.Batches))]
		departed := &command.DepartResult{Objects: make([]command.DepartedObject, len(b.IDs))}
		for i := range departed.Objects {
			o := &departed.Objects[i]
			o.Gone = random.IntN(3) > 0
			o.Deferred = !o.Gone && !b.Release && random.IntN(2) == 0
		}
		return NewFinishBatch(b.Move, departed, "", int64(n))
	case kind < 5:
		return &BeginMoves{To: p, IDs: ids, At: int64(n), Pin: catalog.PinMode(random.IntN(3)), Origin: someone("x"), Reasons: []string{"x", "y"}}
	case kind == 5:
		return &AssignLocations{Items: []catalog.LocationAssignment{{ID: ids[0], Partition: p}}}
	case kind == 6:
		return &BeginReleases{IDs: ids}
	case kind == 7:
		return &RemoveCleanedUpMoves{Moves: work.Cleanups[p]}
	case kind == 8:
		return &RaiseFloor{}
	}
	change := catalog.PartitionChange{Partition: p, Limits: catalog.PartitionLimits{Closed: random.IntN(4) == 0}}
	return &changePartition{Request: RequestID{200, byte(n), byte(n >> 8)}, Change: change}
}

// The descriptor sizes that are tracked in memory match those that a restart reads from storage.
func TestTrackedSizesMatchStoredSizes(t *testing.T) {
	w := newWorld(t)
	w.group.advanceAll()
	snap := w.group.machine.Snapshot()
	w.group.apply(&alterTable{Request: RequestID{8}, Change: alter(snap.Relation("public", "t0"))})
	w.group.apply(&dropTables{Request: RequestID{9}, Drop: catalog.DropRequest{Tables: []catalog.TableRef{refOf(snap.Relation("public", "t1"))}}})
	w.group.advanceAll()
	if w.group.machine.Snapshot().Relation("public", "renamed") == nil {
		t.Fatal("the table was not altered")
	}
	before := fmt.Sprint(w.group.machine.st.sizes)
	w.group.restart()
	if after := fmt.Sprint(w.group.machine.st.sizes); after != before || len(w.group.machine.st.sizes) != 1 {
		t.Errorf("sizes are %s, and %s after a restart", before, after)
	}
}
