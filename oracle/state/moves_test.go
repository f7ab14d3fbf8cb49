package state

import (
	"fmt"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

// A large placement group that is copied in many steps appears as one move in the move history. Otherwise its steps
// would evict other moves.
func TestCopyStepsAreOneHistoryEntry(t *testing.T) {
	w := newWorld(t)
	move := w.whole(2, 0, w.groups(1)...)[0].Move
	for range 5 {
		w.group.apply(&FinishBatch{Move: move, Outcomes: []MoveOutcome{OutcomeCopying}})
		move = w.group.machine.Work().Batches[0].Move
	}
	w.group.apply(&FinishBatch{Move: move, Outcomes: []MoveOutcome{OutcomeSwitched}})
	w.group.apply(NewFinishDiscard(w.group.machine.Work().Batches[0].Move, 1))
	if moves := w.group.machine.Moves(); len(moves) != 1 || moves[0].Moved != 1 || moves[0].State != catalog.MoveDone {
		t.Errorf("the moves are %+v", moves)
	}
}

// While a placement group is being copied or its copy discarded, a node that inserts a row still gets the placement
// group's location without waiting. The version of that location is older than the version of the switch to the
// destination.
func TestCopyDoesNotBlockAssignment(t *testing.T) {
	w := newWorld(t)
	id := w.groups(1)[0]
	step := func(f MoveOutcome) {
		w.group.apply(&FinishBatch{Move: w.group.machine.Work().Batches[0].Move, Outcomes: []MoveOutcome{f}})
	}
	w.whole(2, 0, id)
	step(OutcomeCopying)
	w.group.apply(&RaiseFloor{})
	before := w.assign(id, 3)
	if before.Busy || before.Location.Partition != 1 {
		t.Errorf("during the copy: %+v", before)
	}
	step(OutcomeNextBatch)
	if a := w.assign(id, 3); !a.Busy {
		t.Errorf("during a possible switchover: %+v", a)
	}
	step(OutcomeSwitched)
	if a := w.assign(id, 3); a.Busy || a.Location.Partition != 2 || a.Location.Version <= before.Location.Version {
		t.Errorf("while its old rows are discarded: %+v, after %+v", a, before)
	}
}

// The more tables share the placement groups, the fewer placement groups a batch contains.
func TestBatchesOfSharedGroupsAreSmall(t *testing.T) {
	const tables = 32
	const maximum = MaxBatchObjects / tables
	w := newWorld(t)
	ids := w.groups(4 * maximum)
	for i := 1; i < tables; i++ {
		spec := tableSpec(fmt.Sprint("chat", i), false)
		spec.Table.Placement.Columns, spec.Table.Placement.Group = []int{0}, catalog.PlacementGroup{Name: "rooms", Columns: 1}
		w.group.apply(&CreateTable{Request: RequestID{78, byte(i)}, Spec: spec})
	}
	w.whole(2, 0, ids[:2*maximum]...)
	w.group.apply(&BeginReleases{IDs: ids[2*maximum:]})
	batches := w.group.machine.Work().Batches
	for _, b := range batches {
		if spans := w.group.machine.GroupSpans(&b); len(spans) != MaxBatchObjects {
			t.Errorf("a batch of %d placement groups has %d spans", len(b.IDs), len(spans))
		}
	}
	if len(batches) != 3 {
		t.Errorf("got %d batches, want two moves and a release", len(batches))
	}
}

// groups creates a table with placement groups, assigns n placement groups to partition 1, and returns their IDs.
func (w *world) groups(n int) (ids []object.ID) {
	w.t.Helper()
	spec := tableSpec("chat", false)
	spec.Table.Placement.Columns, spec.Table.Placement.Group = []int{0}, catalog.PlacementGroup{Name: "rooms", Columns: 1}
	made := w.group.apply(&CreateTable{Request: RequestID{77}, Spec: spec})[0].(SchemaChangeResult).Request.Table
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
