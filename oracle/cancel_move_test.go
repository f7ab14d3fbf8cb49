package oracle

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// groups creates a table with placement groups, assigns n placement groups to partition 1, and returns their IDs.
func (w *world) groups(n int) (ids []object.ID) {
	w.t.Helper()
	spec := tableSpec("chat", false)
	spec.Table.Placement.Columns, spec.Table.Placement.Group = []int{0}, catalog.PlacementGroup{Name: "rooms", Columns: 1}
	made := CreatedTable(w.group.apply(&createTable{Request: RequestID{77}, Spec: spec})[0])
	t := w.group.machine.table(made)
	if t == nil || !t.Grouped() {
		w.t.Fatalf("table %d has no groups", made)
	}
	for i := range n {
		id := idOf(w.t, t.Placement.Group.ID, int64(i))
		w.assign(id, 1)
		ids = append(ids, id)
	}
	return ids
}

// Canceling a move keeps a placement group that is being copied at its source, while the other placement groups of
// the request continue. Abandoned copies are discarded, and the placement group cannot move again until that is
// done. Restarts do not affect any of this.
func TestCancelledGroupsStay(t *testing.T) {
	w := newWorld(t)
	ids := w.groups(3)
	begun := w.whole(2, 0, ids...)
	w.allMove(begun, 0, 1, 2)
	waits := &pendingMoveRequest{request: &catalog.MoveRequest{To: 2, IDs: ids}, results: make([]catalog.MoveResult, 3),
		byBatch: map[object.LocationVersion][]int{begun[0].move: {0, 1, 2}}}
	under := func(want ...string) (moves []object.LocationVersion) {
		t.Helper()
		w.group.restart()
		got := w.begun()
		for i, b := range w.group.machine.work().batches {
			moves, got[i] = append(moves, b.move), got[i]+[]string{"", " discard", " copy"}[b.step]
		}
		if !slices.Equal(got, want) {
			t.Fatalf("under way: %v, not %v", got, want)
		}
		return moves
	}
	w.group.apply(&cancelMoves{to: 3, ids: ids}) // wrong destination, so it has no effect
	w.group.apply(&cancelMoves{to: 2, ids: ids[:1]})
	if a := w.whole(1, 0, ids[1]); !a[0].busy { // request a move back to the source
		t.Fatalf("%+v", a)
	}
	under("1>2:3")
	w.group.apply(&finishBatch{move: begun[0].move, outcomes: []moveOutcome{outcomeCopying, outcomeNextBatch, outcomeCopying}})
	w.group.machine.collectOutcomes(waits)
	moves := under("2>1:2 discard", "1>2:1 copy")
	if a := w.whole(1, 0, ids[0]); a[0].result != catalog.AlreadyThere {
		t.Errorf("who wants it where it was is told %+v", a)
	}
	if a := w.whole(2, 0, ids[0]); !a[0].busy {
		t.Errorf("who wants it where its copy is discarded is told %+v", a)
	}
	w.group.apply(&cancelMoves{to: 1, ids: ids}) // no move matches
	w.group.apply(newDiscardFinish(moves[0], 2))
	w.group.apply(&finishBatch{move: moves[1], outcomes: []moveOutcome{outcomeNextBatch}})
	w.group.machine.collectOutcomes(waits)
	last := under("1>2:1")[0]
	w.group.apply(&cancelMoves{to: 2, ids: ids}) // too late to cancel
	w.group.apply(&finishBatch{move: last, outcomes: []moveOutcome{outcomeSwitched}})
	w.group.machine.collectOutcomes(waits)
	if want := []catalog.MoveResult{catalog.MoveCancelled, catalog.MoveCancelled, catalog.Moved}; !slices.Equal(waits.results, want) {
		t.Errorf("who has waited hears %v", waits.results)
	}
	if a := w.whole(1, 0, ids[2]); !a[0].busy {
		t.Errorf("who wants it back where its rows are discarded is told %+v", a)
	}
	w.group.apply(newDiscardFinish(under("1>2:1 discard")[0], 1))
	under()
	at, err := w.group.machine.Locate(ids)
	if err != nil || at[0].Partition != 1 || at[1].Partition != 1 || at[2] != (object.Location{Partition: 2, Version: last}) {
		t.Errorf("they are at %v, %v", at, err)
	}
	if places, err := w.group.machine.history(ids[1]); err != nil || len(places) != 1 {
		t.Errorf("the directory has heard of %v, %v", places, err)
	}
}

// A placement policy's request does not wait while a large placement group is copied, whether the copy goes to the
// requested partition or to another one. A user's request does wait.
func TestPoliciesDoNotWaitForCopies(t *testing.T) {
	for user, want := range map[string][]catalog.MoveResult{
		"":    {catalog.MoveInProgress, catalog.Moved, catalog.MoveInProgress, catalog.Locked},
		"ann": {movePending, catalog.Moved, movePending, movePending},
	} {
		w := newWorld(t)
		ids := w.groups(4)
		move := w.whole(2, 0, ids[:3]...)[0].move
		waits := &pendingMoveRequest{request: &catalog.MoveRequest{To: 2, IDs: ids, Origin: catalog.PlacementOrigin{User: user, Policy: "rooms"}},
			results: slices.Repeat([]catalog.MoveResult{movePending}, 4), todo: []int{3}, byBatch: map[object.LocationVersion][]int{move: {0, 1, 2}}}
		w.group.apply(&finishBatch{move: move, outcomes: []moveOutcome{outcomeCopying, outcomeDeparted, outcomeNextBatch}})
		w.group.machine.collectOutcomes(waits)
		if waits.skipBusy(func(int) bool { return true }); !slices.Equal(waits.results, want) {
			t.Errorf("user %q hears %v", user, waits.results)
		}
	}
}

// An ID that is already moving to another partition does not block the other moves in a placement policy's request.
func TestPoliciesMoveWhatIsNotBusy(t *testing.T) {
	o, _, ids := budgeted(t, catalog.MoveBudget{}, 2)
	o.partitions.mu.Lock()
	o.partitions.before = func(p object.PartitionID, _ command.Body) error {
		if p == 3 {
			return errors.New("no leader")
		}
		return nil
	}
	o.partitions.mu.Unlock()
	o.group.apply(&beginMoves{to: 3, ids: ids[:1], allOrNothing: true})
	if got := o.ask(catalog.MoveRequest{To: 2, IDs: ids, Origin: byGeo}); !slices.Equal(got, []catalog.MoveResult{catalog.Locked, catalog.Moved}) {
		t.Errorf("the policy hears %v", got)
	}
}

// A large placement group that is copied in many steps appears as one move in the move history. Otherwise its steps
// would evict other moves.
func TestStepsAreOneMove(t *testing.T) {
	w := newWorld(t)
	move := w.whole(2, 0, w.groups(1)...)[0].move
	for range 5 {
		w.group.apply(&finishBatch{move: move, outcomes: []moveOutcome{outcomeCopying}})
		move = w.group.machine.work().batches[0].move
	}
	w.group.apply(&finishBatch{move: move, outcomes: []moveOutcome{outcomeSwitched}})
	w.group.apply(newDiscardFinish(w.group.machine.work().batches[0].move, 1))
	if moves := w.group.machine.moves(); len(moves) != 1 || moves[0].Moved != 1 || moves[0].State != catalog.MoveDone {
		t.Errorf("the moves are %+v", moves)
	}
}

// While a placement group is being copied or its copy discarded, a node that inserts a row still gets the placement
// group's location without waiting. The version of that location is older than the version of the switch to the
// destination.
func TestCopiesHoldUpNoAssignment(t *testing.T) {
	w := newWorld(t)
	id := w.groups(1)[0]
	step := func(f moveOutcome) {
		w.group.apply(&finishBatch{move: w.group.machine.work().batches[0].move, outcomes: []moveOutcome{f}})
	}
	w.whole(2, 0, id)
	step(outcomeCopying)
	w.group.apply(&raiseFloor{})
	before := w.assign(id, 3)
	if before.busy || before.location.Partition != 1 {
		t.Errorf("while it is copied: %+v", before)
	}
	step(outcomeNextBatch)
	if a := w.assign(id, 3); !a.busy {
		t.Errorf("while it may be switched: %+v", a)
	}
	step(outcomeSwitched)
	if a := w.assign(id, 3); a.busy || a.location.Partition != 2 || a.location.Version <= before.location.Version {
		t.Errorf("while its old rows are discarded: %+v, after %+v", a, before)
	}
}

// The more tables share the placement groups, the fewer placement groups a batch contains.
func TestBatchesOfSharedGroupsAreSmall(t *testing.T) {
	const tables = 32
	const most = maxBatchObjects / tables
	w := newWorld(t)
	ids := w.groups(4 * most)
	for i := 1; i < tables; i++ {
		spec := tableSpec(fmt.Sprint("chat", i), false)
		spec.Table.Placement.Columns, spec.Table.Placement.Group = []int{0}, catalog.PlacementGroup{Name: "rooms", Columns: 1}
		w.group.apply(&createTable{Request: RequestID{78, byte(i)}, Spec: spec})
	}
	w.whole(2, 0, ids[:2*most]...)
	w.group.apply(&beginReleases{ids: ids[2*most:]})
	batches := w.group.machine.work().batches
	for _, b := range batches {
		if spans := w.group.machine.groupSpans(&b); len(spans) != maxBatchObjects {
			t.Errorf("a batch of %d groups has %d spans", len(b.ids), len(spans))
		}
	}
	if len(batches) != 3 {
		t.Errorf("there are %d batches, not two moves and a release", len(batches))
	}
}
