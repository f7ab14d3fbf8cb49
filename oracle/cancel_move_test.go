package oracle

import (
	"errors"
	"slices"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/oracle/state"
)

// groups creates a table with placement groups, assigns n placement groups to partition 1, and returns their IDs.
func (w *world) groups(n int) (ids []object.ID) {
	w.t.Helper()
	spec := tableSpec("chat", false)
	spec.Table.Placement.Columns, spec.Table.Placement.Group = []int{0}, catalog.PlacementGroup{Name: "rooms", Columns: 1}
	made := w.group.apply(&state.CreateTable{Request: state.RequestID{77}, Spec: spec})[0].(state.SchemaChangeResult).Request.Table
	t := w.group.machine.Table(made)
	if t == nil || !t.Grouped() {
		w.t.Fatalf("table %d has no placement groups", made)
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
func TestCanceledMoveKeepsGroupAtSource(t *testing.T) {
	w := newWorld(t)
	ids := w.groups(3)
	begun := w.whole(2, 0, ids...)
	w.allMove(begun, 0, 1, 2)
	waits := &pendingMoveRequest{request: &catalog.MoveRequest{To: 2, IDs: ids}, results: make([]catalog.MoveResult, 3),
		byBatch: map[object.LocationVersion][]int{begun[0].Move: {0, 1, 2}}}
	under := func(want ...string) (moves []object.LocationVersion) {
		t.Helper()
		w.group.restart()
		got := w.begun()
		for i, b := range w.group.machine.Work().Batches {
			moves, got[i] = append(moves, b.Move), got[i]+[]string{"", " discard", " copy"}[b.Step]
		}
		if !slices.Equal(got, want) {
			t.Fatalf("in flight: %v, want %v", got, want)
		}
		return moves
	}
	w.group.apply(&state.CancelMoves{To: 3, IDs: ids}) // wrong destination, so it has no effect
	w.group.apply(&state.CancelMoves{To: 2, IDs: ids[:1]})
	if a := w.whole(1, 0, ids[1]); !a[0].Busy { // request a move back to the source
		t.Fatalf("%+v", a)
	}
	under("1>2:3")
	w.group.apply(&state.FinishBatch{Move: begun[0].Move, Outcomes: []state.MoveOutcome{state.OutcomeCopying, state.OutcomeNextBatch, state.OutcomeCopying}})
	waits.collectOutcomes(w.group.machine)
	moves := under("2>1:2 discard", "1>2:1 copy")
	if a := w.whole(1, 0, ids[0]); a[0].Result != catalog.AlreadyThere {
		t.Errorf("a request for the original partition returned %+v", a)
	}
	if a := w.whole(2, 0, ids[0]); !a[0].Busy {
		t.Errorf("a request for the partition that is discarding its copy returned %+v", a)
	}
	w.group.apply(&state.CancelMoves{To: 1, IDs: ids}) // no move matches
	w.group.apply(state.NewFinishDiscard(moves[0], 2))
	w.group.apply(&state.FinishBatch{Move: moves[1], Outcomes: []state.MoveOutcome{state.OutcomeNextBatch}})
	waits.collectOutcomes(w.group.machine)
	last := under("1>2:1")[0]
	w.group.apply(&state.CancelMoves{To: 2, IDs: ids}) // too late to cancel
	w.group.apply(&state.FinishBatch{Move: last, Outcomes: []state.MoveOutcome{state.OutcomeSwitched}})
	waits.collectOutcomes(w.group.machine)
	if want := []catalog.MoveResult{catalog.MoveCancelled, catalog.MoveCancelled, catalog.Moved}; !slices.Equal(waits.results, want) {
		t.Errorf("the waiting request returned %v", waits.results)
	}
	if a := w.whole(1, 0, ids[2]); !a[0].Busy {
		t.Errorf("a request for the partition that is discarding its old rows returned %+v", a)
	}
	w.group.apply(state.NewFinishDiscard(under("1>2:1 discard")[0], 1))
	under()
	at, _, err := w.group.machine.Locate(ids)
	if err != nil || at[0].Partition != 1 || at[1].Partition != 1 || at[2] != (object.Location{Partition: 2, Version: last}) {
		t.Errorf("the locations are %v, %v", at, err)
	}
	if places, err := w.group.machine.History(ids[1]); err != nil || len(places) != 1 {
		t.Errorf("the directory has %v, %v", places, err)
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
		move := w.whole(2, 0, ids[:3]...)[0].Move
		waits := &pendingMoveRequest{request: &catalog.MoveRequest{To: 2, IDs: ids, Origin: catalog.PlacementOrigin{User: user, Policy: "rooms"}},
			results: slices.Repeat([]catalog.MoveResult{movePending}, 4), todo: []int{3}, byBatch: map[object.LocationVersion][]int{move: {0, 1, 2}}}
		w.group.apply(&state.FinishBatch{Move: move, Outcomes: []state.MoveOutcome{state.OutcomeCopying, state.OutcomeDeparted, state.OutcomeNextBatch}})
		waits.collectOutcomes(w.group.machine)
		if waits.skipBusy(func(int) bool { return true }); !slices.Equal(waits.results, want) {
			t.Errorf("user %q got %v", user, waits.results)
		}
	}
}

// An ID that is already moving to another partition does not block the other moves in a placement policy's request.
func TestBusyIDDoesNotBlockPolicyMoves(t *testing.T) {
	bubble.Test(t, testBusyIDDoesNotBlockPolicyMoves)
}

func testBusyIDDoesNotBlockPolicyMoves(t *testing.T) {
	o, _, ids := budgeted(t, catalog.MoveBudget{}, 2)
	o.partitions.mu.Lock()
	o.partitions.before = func(p object.PartitionID, _ command.Body) error {
		if p == 3 {
			return errors.New("no leader")
		}
		return nil
	}
	o.partitions.mu.Unlock()
	o.group.apply(&state.BeginMoves{To: 3, IDs: ids[:1]})
	if got := o.ask(catalog.MoveRequest{To: 2, IDs: ids, Origin: byGeo}); !slices.Equal(got, []catalog.MoveResult{catalog.Locked, catalog.Moved}) {
		t.Errorf("the policy got %v", got)
	}
}
