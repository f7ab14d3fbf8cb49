package oracle

import (
	"fmt"
	"slices"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/oracle/state"
)

func (w *world) whole(to object.PartitionID, each int, ids ...object.ID) []state.BeginMoveResult {
	return w.group.apply(&state.BeginMoves{To: to, IDs: ids, BatchSize: each})[0].([]state.BeginMoveResult)
}

// begun returns the move batches in flight, each formatted as "from>to:number of ids".
func (w *world) begun() (list []string) {
	for _, b := range w.group.machine.Work().Batches {
		list = append(list, fmt.Sprintf("%d>%d:%d", b.From, b.To, len(b.IDs)))
	}
	return list
}

// directory creates one object with a directory entry in each of the given partitions, and returns their ids.
func (w *world) directory(at ...object.PartitionID) (ids []object.ID) {
	for i, p := range at {
		id := idOf(w.t, w.directoryID().Table(), int64(1000+i))
		w.put(id, w.assign(id, p).Location)
		ids = append(ids, id)
	}
	return ids
}

func (w *world) allMove(answers []state.BeginMoveResult, ids ...int) {
	w.t.Helper()
	for _, i := range ids {
		if answers[i].Busy || answers[i].Move == 0 {
			w.t.Fatalf("id %d does not move: %+v", i, answers)
		}
	}
}

// One log entry records the intent for all moves of a request, or for none of them.
func TestMoveIntentIsAtomic(t *testing.T) {
	w := newWorld(t)
	ids := w.directory(1, 1, 1, 2, 3, 1)
	missing := idOf(t, w.directoryID().Table(), 5000)
	other := w.move(ids[3], 1)
	request := append(slices.Clone(ids), missing, ids[0])
	for range 2 {
		for i, a := range w.whole(4, 2, request...) {
			if !a.Busy {
				t.Fatalf("the move of id %d began although another id is busy: %+v", i, a)
			}
		}
		if got := w.begun(); !slices.Equal(got, []string{"2>1:1"}) {
			t.Fatalf("in flight: %v", got)
		}
		w.group.restart()
	}
	w.newDriver()
	for k := w.task(other.Move); w.advance(k); {
	}
	answers := w.whole(4, 2, request...)
	if got := w.begun(); !slices.Equal(got, []string{"1>4:2", "1>4:2", "3>4:1", "1>4:1"}) {
		t.Fatalf("in flight: %v", got)
	}
	w.allMove(answers, 0, 1, 2, 3, 4, 5)
	if answers[6].Result != catalog.NotFound || answers[7].Move != answers[0].Move || answers[7].Begun {
		t.Fatalf("a missing object and a duplicate: %+v", answers)
	}
	for i := range answers {
		answers[i].Begun = false
	}
	if again := w.whole(4, 2, request...); !slices.Equal(again, answers) {
		t.Fatalf("again: %+v, want %+v", again, answers)
	}
	released := w.directory(2)
	w.group.apply(&state.BeginReleases{IDs: released})
	if a := w.whole(3, 0, released[0], w.staticID()); !a[0].Busy || !a[1].Busy {
		t.Fatalf("while an id is being released: %+v", a)
	}
}

// No move begins once the limit on batches is reached. A request that starts below the limit may exceed it.
func TestMovesRespectBatchLimit(t *testing.T) {
	w := newWorld(t)
	many := w.directory(slices.Repeat([]object.PartitionID{1}, state.MaxBatches+1)...)
	w.whole(2, 1, many[:state.MaxBatches-1]...)
	answers := w.whole(3, 1, many[state.MaxBatches-1:]...)
	w.allMove(answers, 0, 1)
	next := w.staticID()
	to := w.home(next).Partition%4 + 1
	if a := w.whole(to, 1, next); !a[0].Busy {
		t.Fatalf("began over the batch limit: %+v", a)
	}
	if a := w.whole(2, 1, many[0], many[1]); a[0].Busy || a[1].Busy {
		t.Fatalf("a move in flight should need no new batch: %+v", a)
	}
	if n := len(w.begun()); n != state.MaxBatches+1 {
		t.Fatalf("%d batches", n)
	}
	for _, b := range w.group.machine.Work().Batches[:2] {
		for k := (&task{b: b}); w.advance(k); {
		}
	}
	w.allMove(w.whole(to, 1, next), 0)
}

// If a Depart defers some of its objects, the log entry that records this result also begins a new move for them.
func TestDeferredObjectsGetFollowUpMove(t *testing.T) {
	w := newWorld(t)
	w.parts.maximum = 2
	ids := w.directory(1, 1, 1, 1, 1)
	w.whole(2, 0, ids...)
	for _, want := range []string{"1>2:5", "1>2:3", "1>2:1"} {
		if got := w.begun(); !slices.Equal(got, []string{want}) {
			t.Fatalf("in flight: %v, want %s", got, want)
		}
		w.group.restart()
		w.newDriver()
		if a := w.move(ids[4], 3); !a.Busy {
			t.Fatalf("a deferred object can be moved elsewhere: %+v", a)
		}
		k := &task{b: w.group.machine.Work().Batches[0]}
		for w.advance(k) {
		}
		w.driver.finish("", &k.b, k.departed, "") // repeated by a late driver
		w.check()
	}
	if got := w.begun(); len(got) > 0 {
		t.Fatalf("in flight: %v", got)
	}
	for _, id := range ids {
		if got := w.parts.copies(id); !slices.Equal(got, []object.PartitionID{2}) {
			t.Errorf("an object is in %v", got)
		}
	}
}

// The oracle loses its leader at every step of a move request. The objects live in several partitions and move in
// several batches, each of which defers some objects. One log entry records the intent for all of them, so either
// all move or none does.
func TestLeaderLostAtEveryStepOfManyMoves(t *testing.T) {
	const objects = 9
	var ids []object.ID
	atEveryStep(t, func(o *oracleUnderTest) {
		d := o.createTable("t", false)
		o.changeLeaderTo(2)
		ids = ids[:0]
		for key := range int64(objects) {
			id := idOf(o.t, d.ID, key)
			p := object.PartitionID(1 + key%2)
			at, err := o.cache.Assign(o.ctx(), []catalog.LocationAssignment{{ID: id, Partition: p}})
			if err != nil {
				o.t.Fatal(err)
			}
			o.partitions.put(p, id, "row", at[0].Version)
			ids = append(ids, id)
		}
		o.partitions.mu.Lock()
		o.partitions.maximum = 1
		o.partitions.mu.Unlock()
		o.lost = func(o *oracleUnderTest) {
			intended := 0
			for _, b := range o.group.machine.Work().Batches {
				intended += len(b.IDs)
			}
			at, _, err := o.group.machine.Locate(ids)
			if err != nil {
				o.t.Fatal(err)
			}
			for _, l := range at {
				if l.Partition == 3 {
					intended++
				}
			}
			if intended != 0 && intended != objects {
				o.t.Errorf("%d of %d moves are done or intended", intended, objects)
			}
		}
	}, func(o *oracleUnderTest) error {
		results, err := o.cache.Move(o.ctx(), catalog.MoveRequest{To: 3, IDs: ids})
		if err == nil && slices.ContainsFunc(results, func(r catalog.MoveResult) bool {
			return r != catalog.Moved && r != catalog.AlreadyThere
		}) {
			err = fmt.Errorf("results %v", results)
		}
		return err
	}, func(o *oracleUnderTest) {
		for i, id := range ids {
			if got := o.partitions.copies(id); !slices.Equal(got, []object.PartitionID{3}) {
				o.t.Errorf("object %d lives in %v", i, got)
			}
		}
	})
}

// changeLeaderTo switches to a new leader that uses the given batch size for moves.
func (o *oracleUnderTest) changeLeaderTo(batch int) {
	o.batch = batch
	o.changeLeader()
}

// A move request waits for ids that are busy, and then moves all of its objects.
func TestRequestWaitsForBusyIDs(t *testing.T) { bubble.Test(t, testRequestWaitsForBusyIDs) }

func testRequestWaitsForBusyIDs(t *testing.T) {
	o := startOracle(t)
	ids := o.fill(o.createTable("t", false))
	arrived, hold := make(chan struct{}), make(chan struct{})
	o.partitions.mu.Lock()
	o.partitions.before = func(_ object.PartitionID, body command.Body) error {
		if a, ok := body.(*command.Arrive); ok && len(a.Objects) == 1 && !isClosed(hold) {
			if !isClosed(arrived) {
				close(arrived)
			}
			return errInjected // the driver retries
		}
		return nil
	}
	o.partitions.mu.Unlock()
	at, err := o.cache.Confirm(o.ctx(), ids)
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 2)
	move := func(to object.PartitionID, ids []object.ID) {
		results, err := o.cache.Move(o.ctx(), catalog.MoveRequest{To: to, IDs: ids})
		if err == nil && slices.ContainsFunc(results, func(r catalog.MoveResult) bool { return r == catalog.NotFound || r == catalog.MoveUnknown }) {
			err = fmt.Errorf("to %d: results %v", to, results)
		}
		ended <- err
	}
	first := at[0].Partition%4 + 1
	go move(first, ids[:1])
	<-arrived
	second := first%4 + 1
	calls := o.transport.count(methodMove)
	go move(second, ids)
	poll.Until(t, "the request has waited once", func() bool { return o.transport.count(methodMove) > calls+1 })
	if w := o.group.machine.Work(); len(w.Batches) != 1 {
		t.Errorf("%d batches are in flight", len(w.Batches))
	}
	close(hold)
	for range 2 {
		if err := <-ended; err != nil {
			t.Fatal(err)
		}
	}
	for i, id := range ids {
		if got := o.partitions.copies(id); !slices.Equal(got, []object.PartitionID{second}) {
			t.Errorf("object %d lives in %v, want %d", i, got, second)
		}
	}
}

// A request that moves more than state.MaxMoveObjects objects is rejected.
func TestOversizedMoveRequestIsRejected(t *testing.T) {
	bubble.Test(t, testOversizedMoveRequestIsRejected)
}

func testOversizedMoveRequestIsRejected(t *testing.T) {
	o := startOracle(t)
	d := o.createTable("t", true)
	ids := slices.Repeat([]object.ID{idOf(t, d.ID, 1)}, state.MaxMoveObjects+1)
	_, err := o.client.move(o.ctx(), catalog.MoveRequest{To: 3, IDs: ids})
	if e := pgerror.As(err); e == nil || e.Code != pgerror.ProgramLimitExceeded {
		t.Fatalf("got %v", err)
	}
}
