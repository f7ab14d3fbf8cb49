package oracle

import (
	"fmt"
	"slices"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/oracle/locationcache"
	"github.com/ssmr/ssmr/oracle/state"
)

// newWorld returns a world for a test that chooses each step itself. The history of steps is logged if the test
// fails.
func newWorld(t *testing.T) *world {
	w := &world{t: t, group: newGroup(t), parts: newPartitions(4), exists: make(map[object.ID]bool), counts: make(map[string]int), pinned: make(map[object.ID]bool),
		placed: make(map[object.ID]catalog.PlacementOrigin), wants: make(map[object.ID]wish)}
	w.rng = newRand(1)
	w.prepare()
	t.Cleanup(func() {
		if t.Failed() {
			for _, line := range w.history {
				t.Log(line)
			}
		}
	})
	return w
}

// directoryID returns an ID in the table that uses directory entries. staticID returns an ID in the statically
// placed table.
func (w *world) directoryID() object.ID { return w.ids[4] }
func (w *world) staticID() object.ID    { return w.ids[0] }

func (w *world) assign(id object.ID, p object.PartitionID) state.AssignResult {
	return w.group.apply(&state.AssignLocations{Items: []catalog.LocationAssignment{{ID: id, Partition: p}}})[0].([]state.AssignResult)[0]
}

func (w *world) move(id object.ID, to object.PartitionID) state.BeginMoveResult {
	return w.group.apply(&state.BeginMoves{To: to, IDs: []object.ID{id}})[0].([]state.BeginMoveResult)[0]
}

// task returns a new driver task for the batch of the given move.
func (w *world) task(move object.LocationVersion) *task {
	for _, b := range w.group.machine.Work().Batches {
		if b.Move == move {
			return &task{b: b}
		}
	}
	w.t.Fatalf("there is no batch %d", move)
	return nil
}

// put creates an object in the partition at the given location, and records that it exists.
func (w *world) put(id object.ID, at object.Location) {
	w.parts.put(at.Partition, id, "x", at.Version)
	w.exists[id] = true
}

// A read races with a create. Before the ID is assigned, the read finds no location. Between the assignment and the
// create, it finds no object in the partition, and the oracle confirms the same location.
func TestRaceReadAndCreate(t *testing.T) {
	w := newWorld(t)
	n, id := w.nodes[0], w.directoryID()
	if at := w.locate(n, id); !at.IsZero() || at.Cached {
		t.Errorf("before the assignment: %+v, want no location after querying the oracle", at)
	}
	first := w.assign(id, 2)
	if second := w.assign(id, 3); second != first || first.Location.Partition != 2 {
		t.Errorf("assigned %v, then %v; the first assignment should win", first, second)
	}
	if at := w.locate(n, id); at.Location != first.Location {
		t.Errorf("after the assignment: %+v", at)
	}
	w.command("read", id) // not created yet, so there are no rows
	w.put(id, first.Location)
	w.command("read", id)
	w.check()
}

// With a stale cache, at every step of a move, a read must find the object or wait, and a create must report a
// duplicate. The object must never appear to be missing.
func TestRaceReadAndMoveAtEveryStep(t *testing.T) {
	for _, directory := range []bool{true, false} {
		for steps := range 5 {
			t.Run(fmt.Sprintf("directory %v, step %d", directory, steps), func(t *testing.T) {
				w := newWorld(t)
				id, at := w.staticID(), w.home(w.staticID())
				if directory {
					id = w.directoryID()
					at = w.assign(id, 1).Location
				}
				w.put(id, at)
				to := at.Partition%4 + 1
				stale := w.nodes[0]
				w.locate(stale, id)
				k := w.task(w.move(id, to).Move)
				for range min(steps, 3) {
					w.advance(k)
				}
				if steps == 4 {
					w.cleanUpMoves()
				}
				for _, n := range []*locationcache.Cache{stale, locationcache.New(1 << 20)} {
					w.nodes = []*locationcache.Cache{n}
					w.command("read", id)
					w.command("create", id)
				}
				if waits := steps == 1; waits != (w.stuck > 0) {
					t.Errorf("%d commands had to wait", w.stuck)
				}
				w.check()
				for ; k.stage < 2; w.advance(k) {
				}
				w.advance(k)
				w.stuck = 0
				w.command("read", id)
				if w.check(); w.stuck > 0 {
					t.Error("the object is not found after the move")
				}
			})
		}
	}
}

// While an object is moving, a second move to the same partition joins the first one, and a move to another
// partition waits.
func TestRaceMoveAndMove(t *testing.T) {
	w := newWorld(t)
	id := w.directoryID()
	w.put(id, w.assign(id, 1).Location)
	first := w.move(id, 2)
	if again := w.move(id, 2); again.Move != first.Move || again.Busy || again.Begun {
		t.Errorf("the same move again: %+v, want %+v", again, first)
	}
	if other := w.move(id, 3); !other.Busy || other.Move != first.Move {
		t.Errorf("another move: %+v, want busy with %d", other, first.Move)
	}
	k := w.task(first.Move)
	for w.advance(k) {
	}
	second := w.move(id, 3)
	if second.Busy || second.Move <= first.Move {
		t.Errorf("the other move after the first: %+v", second)
	}
	for k := w.task(second.Move); w.advance(k); {
	}
	if got := w.parts.copies(id); !slices.Equal(got, []object.PartitionID{3}) {
		t.Errorf("the object lives in %v", got)
	}
	// The first driver resumes late and repeats its steps.
	late := &task{b: k.b}
	for w.advance(late) {
	}
	w.check()
}

// An ID is released between a delete and a create. At every step of the release, a create that uses the old
// location is redirected to the oracle.
func TestRaceDeleteAndCreate(t *testing.T) {
	for _, directory := range []bool{true, false} {
		for steps := range 4 {
			t.Run(fmt.Sprintf("directory %v, step %d", directory, steps), func(t *testing.T) {
				w := newWorld(t)
				id, at := w.staticID(), w.home(w.staticID())
				if directory {
					id = w.directoryID()
					at = w.assign(id, 1).Location
				} else { // move it away from its home, so that it has an entry
					w.put(id, at)
					for k := w.task(w.move(id, at.Partition%4+1).Move); w.advance(k); {
					}
					w.cleanUpMoves()
					at = w.ask(w.nodes[0], id, true).Location
				}
				w.put(id, at)
				w.locate(w.nodes[0], id)
				w.locate(w.nodes[1], id)
				delete(w.parts.all[at.Partition].objects, id)
				w.exists[id] = false
				if n := w.group.apply(&state.BeginReleases{IDs: []object.ID{id}})[0]; n != 1 {
					t.Fatalf("released %v ids", n)
				}
				k := &task{b: w.group.machine.Work().Batches[0]}
				for range steps {
					w.advance(k)
				}
				w.command("create", id)
				w.check()
				for ; k.stage < 2; w.advance(k) {
				}
				w.advance(k)
				w.check()
				w.command("create", id)
				w.command("read", id)
				if w.check(); !w.exists[id] {
					t.Error("the object could not be created again")
				}
			})
		}
	}
}

// Moving a nonexistent object fails for that object and changes nothing.
func TestMoveNonexistentObject(t *testing.T) {
	w := newWorld(t)
	id := w.directoryID()
	if got := w.move(id, 2); got.Result != catalog.NotFound {
		t.Errorf("an id without entry: %+v", got)
	}
	at := w.assign(id, 1).Location
	if got := w.move(id, 1); got.Result != catalog.AlreadyThere {
		t.Errorf("to its current partition: %+v", got)
	}
	for k := w.task(w.move(id, 2).Move); w.advance(k); {
	}
	if got := w.ask(w.nodes[0], id, true); got.Location != at {
		t.Errorf("after moving a nonexistent object the location is %v, was %v", got.Location, at)
	}
	moves := w.group.machine.Moves()
	if len(moves) != 1 || moves[0].State != catalog.MoveFailed || moves[0].Missing != 1 {
		t.Errorf("history %+v", moves)
	}
}

// A partition rejects a create whose location version is below the version floor. The oracle then gives the ID a
// new version in the same partition.
func TestCreateBelowVersionFloor(t *testing.T) {
	w := newWorld(t)
	n, id := w.nodes[0], w.directoryID()
	at := w.assign(id, 2).Location
	w.locate(n, id)
	w.group.apply(&state.RaiseFloor{}, &state.RaiseFloor{})
	floor := w.group.machine.Floor()
	if _, err := w.parts.Execute(t.Context(), 2, &command.RaiseVersionFloor{Floor: floor}); err != nil {
		t.Fatal(err)
	}
	if ok, _, _ := w.parts.all[2].owns(command.Target{ID: id, Version: at.Version}); ok {
		t.Fatal("a create below the version floor was not rejected")
	}
	w.nodes = []*locationcache.Cache{n}
	w.command("create", id)
	if w.check(); !w.exists[id] {
		t.Error("the object could not be created")
	}
	if again := w.assign(id, 3).Location; again.Partition != 2 || again.Version < floor {
		t.Errorf("the location is %v", again)
	}
}
