package oracle

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/internal/transport"
	"github.com/ssmr/ssmr/oracle/state"
)

func TestNamesAreUnique(t *testing.T) { bubble.Test(t, testNamesAreUnique) }

func testNamesAreUnique(t *testing.T) {
	o := startOracle(t)
	first := o.createTable("t", true)
	if _, _, err := o.cache.CreateTable(o.ctx(), tableSpec("t", false)); sqlState(err) != pgerror.DuplicateTable {
		t.Errorf("the same name again: %v, want 42P07", err)
	}
	spec := tableSpec("t", false)
	spec.IfNotExists = true
	if d, created, err := o.cache.CreateTable(o.ctx(), spec); err != nil || created || d.ID != first.ID {
		t.Errorf("IF NOT EXISTS: %+v, created %v, %v", d, created, err)
	}
	other := o.createTable("u", true)
	next := *other
	next.Name = "t"
	if _, err := o.cache.AlterTable(o.ctx(), catalog.TableChange{Base: refOf(other), Table: &next}); sqlState(err) != pgerror.DuplicateTable {
		t.Errorf("a rename to a name that is taken: %v, want 42P07", err)
	}
}

// A change that is based on an outdated descriptor version fails with 40001. Table IDs are never reused.
func TestChangesNeedTheCurrentVersion(t *testing.T) { bubble.Test(t, testChangesNeedTheCurrentVersion) }

func testChangesNeedTheCurrentVersion(t *testing.T) {
	o := startOracle(t)
	d := o.createTable("t", true)
	changed, err := o.cache.AlterTable(o.ctx(), alter(d))
	if err != nil || changed.Version <= d.Version {
		t.Fatalf("%+v, %v", changed, err)
	}
	if _, err := o.cache.AlterTable(o.ctx(), alter(d)); sqlState(err) != pgerror.SerializationFailure {
		t.Errorf("a change of an old version: %v, want 40001", err)
	}
	drop := catalog.DropRequest{Tables: []catalog.TableRef{refOf(changed), refOf(d)}}
	if err := o.cache.Drop(o.ctx(), drop); sqlState(err) != pgerror.SerializationFailure {
		t.Errorf("dropping an old version: %v, want 40001", err)
	}
	if o.cache.Catalog().Tables.Get(d.ID) == nil {
		t.Error("a failed drop of two tables dropped one of them")
	}
	if err := o.cache.Drop(o.ctx(), catalog.DropRequest{Tables: []catalog.TableRef{refOf(changed)}}); err != nil {
		t.Fatal(err)
	}
	if again := o.createTable("t", true); again.ID <= d.ID {
		t.Errorf("table id %d was used before", again.ID)
	}
	if !o.partitions.dropped(d.ID) {
		t.Error("a partition was not notified of the drop")
	}
}

// An error while evaluating the validation expression aborts the schema change and rolls it back.
func TestValidationErrorAbortsSchemaChange(t *testing.T) {
	bubble.Test(t, testValidationErrorAbortsSchemaChange)
}

func testValidationErrorAbortsSchemaChange(t *testing.T) {
	o := startOracle(t)
	d := o.createTable("t", true)
	o.partitions.put(1, idOf(t, d.ID, 1), "divide by zero", 0)
	if _, err := o.cache.AlterTable(o.ctx(), alter(d)); sqlState(err) != pgerror.DivisionByZero {
		t.Errorf("got %v, want 22012", err)
	}
	if got := o.cache.Catalog().Relation("public", "t"); got == nil || got.Fenced || len(got.Columns) != 2 {
		t.Errorf("the catalog has %+v", got)
	}
}

// The sweep releases IDs that were assigned but never created, or whose release was lost. It keeps the IDs of
// existing objects.
func TestSweep(t *testing.T) {
	w := newWorld(t)
	full, empty := w.ids[4], w.ids[5]
	w.put(full, w.assign(full, 1).Location)
	w.assign(empty, 2)
	s := &directorySweeper{driver: w.driver}
	s.sweep()
	young := w.ids[6]
	w.assign(young, 3)
	s.sweep()
	batches := w.group.machine.Work().Batches
	if len(batches) != 1 || !slices.Equal(batches[0].IDs, []object.ID{empty}) || !batches[0].Release {
		t.Fatalf("released %+v, want only %x", batches, empty)
	}
	for k := (&task{b: batches[0]}); w.advance(k); {
	}
	if at := w.ask(w.nodes[0], empty, true); !at.IsZero() {
		t.Errorf("the directory has %v for a swept id", at.Location)
	}
	// The partition no longer owns an ID whose version is below the floor, but the ID must still be swept.
	w.group.apply(&state.RaiseFloor{})
	if _, err := w.parts.Execute(t.Context(), 3, &command.RaiseVersionFloor{Floor: w.group.machine.Floor()}); err != nil {
		t.Fatal(err)
	}
	s.sweep()
	if batches := w.group.machine.Work().Batches; len(batches) != 1 || batches[0].IDs[0] != young {
		t.Errorf("released %+v, want %x", batches, young)
	}
}

// The leader raises the version floor when that lets the partitions discard enough markers, and sends the new floor
// to them.
func TestVersionFloorIsRaised(t *testing.T) { bubble.Test(t, testVersionFloorIsRaised) }

func testVersionFloorIsRaised(t *testing.T) {
	o := startOracle(t)
	o.service.Close()
	var err error
	o.service, err = NewService(ServiceConfig{Transport: o.transport, Sweep: -1, FloorAfter: 3}, o.group.machine, o.group, o.partitions)
	if err != nil {
		t.Fatal(err)
	}
	d := o.createTable("t", false)
	ids := o.fill(d)
	if _, err := o.cache.Move(o.ctx(), catalog.MoveRequest{To: 4, IDs: ids}); err != nil {
		t.Fatal(err)
	}
	if _, err := o.cache.Move(o.ctx(), catalog.MoveRequest{To: 1, IDs: ids}); err != nil {
		t.Fatal(err)
	}
	poll.Until(t, "all partitions know a version floor", func() bool {
		o.partitions.mu.Lock()
		defer o.partitions.mu.Unlock()
		for _, p := range o.partitions.all {
			if p.floor == 0 {
				return false
			}
		}
		return true
	})
	located, err := o.cache.Confirm(o.ctx(), ids)
	if err != nil {
		t.Fatal(err)
	}
	for i, l := range located {
		if l.Partition != 1 || l.Version < o.group.machine.Floor() {
			t.Errorf("object %d: %v, floor %d", i, l, o.group.machine.Floor())
		}
	}
}

// follower is a RaftGroup on a node that is not the leader.
type follower struct{ RaftGroup }

func (follower) Read(context.Context, func() error) error { return &transport.NotLeader{} }

// Moves beyond the limit on batches in flight are reported as busy and must wait.
func TestMovesAreBounded(t *testing.T) {
	w := newWorld(t)
	table := w.directoryID().Table()
	for key := range int64(state.MaxBatches + 1) {
		id := idOf(t, table, 1000+key)
		w.assign(id, 1)
		if got, full := w.move(id, 2), key == state.MaxBatches; got.Busy != full {
			t.Fatalf("move %d: %+v", key, got)
		}
	}
	if n := len(w.group.machine.Moves()); n != state.MaxBatches {
		t.Errorf("%d moves are listed", n)
	}
	if _, err := (&Service{machine: w.group.machine, group: w.group}).handleMove(t.Context(), appendMoveRequest(nil, &catalog.MoveRequest{To: 77, IDs: w.ids[:1]})); sqlState(err) != pgerror.InvalidParameterValue {
		t.Errorf("a partition that does not exist: %v", err)
	}
	var not *transport.NotLeader
	if _, err := (&Service{machine: w.group.machine, group: follower{w.group}}).handleMove(t.Context(), appendMoveRequest(nil, &catalog.MoveRequest{To: 77, IDs: w.ids[:1]})); !errors.As(err, &not) {
		t.Errorf("a node that may not know the partition yet reports %v", err)
	}
}

// A table is dropped before one of the partitions has learned of its creation.
func TestDropOvertakesCreate(t *testing.T) { bubble.Test(t, testDropOvertakesCreate) }

func testDropOvertakesCreate(t *testing.T) {
	o := startOracle(t)
	version := make(chan object.SchemaVersion, 1)
	o.partitions.mu.Lock()
	o.partitions.before = func(p object.PartitionID, body command.Body) error {
		c, ok := body.(*command.InstallTable)
		if !ok || p != 4 || c.Table.Fenced {
			return nil
		}
		select {
		case version <- c.Table.Version:
		default:
		}
		return errInjected
	}
	o.partitions.mu.Unlock()
	ended := make(chan error, 1)
	go func() {
		_, _, err := o.cache.CreateTable(o.ctx(), tableSpec("t", true))
		ended <- err
	}()
	job := uint64(<-version)
	o.group.mu.Lock()
	o.group.before = func(c state.Command) error { // the creation could otherwise end between the fence and the removal
		if advance, ok := c.(*state.AdvanceJob); ok && advance.Job == job {
			return errInjected
		}
		return nil
	}
	o.group.mu.Unlock()
	d := o.group.machine.Snapshot().Relation("public", "t")
	if err := o.cache.Drop(o.ctx(), catalog.DropRequest{Tables: []catalog.TableRef{refOf(d)}}); err != nil {
		t.Fatal(err)
	}
	o.calm()
	if err := <-ended; sqlState(err) != pgerror.SerializationFailure {
		t.Errorf("create table: %v, want 40001", err)
	}
	poll.Until(t, "no job is left", func() bool { return len(o.group.machine.Work().Jobs) == 0 })
}

// Objects that a departure deferred are moved by the next batch.
func TestDeferredObjectsAreMovedLater(t *testing.T) {
	w := newWorld(t)
	var ids []object.ID
	for _, id := range w.ids[4:6] {
		w.put(id, w.assign(id, 1).Location)
		ids = append(ids, id)
	}
	wait := &pendingMoveRequest{
		request: &catalog.MoveRequest{To: 2, IDs: ids}, results: make([]catalog.MoveResult, 2),
		todo: []int{0, 1}, byBatch: make(map[object.LocationVersion][]int),
	}
	if err := w.driver.proposeMoves(t.Context(), wait); err != nil || len(wait.byBatch) != 1 {
		t.Fatal(wait.byBatch, err)
	}
	b := w.group.machine.Work().Batches[0]
	w.group.apply(&state.FinishBatch{Move: b.Move, Outcomes: []state.MoveOutcome{state.OutcomeDeparted, state.OutcomeDeferred}})
	wait.collectOutcomes(w.group.machine)
	if !slices.Equal(wait.todo, []int{1}) || wait.results[0] != catalog.Moved || len(wait.byBatch) != 0 {
		t.Errorf("%+v", wait)
	}
	if moves := w.group.machine.Moves(); moves[0].Objects != 1 || moves[0].Moved != 1 || moves[0].Missing != 0 {
		t.Errorf("history %+v", moves)
	}
}

// A waiter may inspect a move at any time, even while the log entry that finishes the move is being applied. If the
// move appears finished, its outcome must be available.
func TestFinishedMoveHasOutcome(t *testing.T) {
	w := newWorld(t)
	id := w.ids[4]
	w.put(id, w.assign(id, 1).Location)
	wait := &pendingMoveRequest{
		request: &catalog.MoveRequest{To: 2, IDs: []object.ID{id}}, results: make([]catalog.MoveResult, 1),
		todo: []int{0}, byBatch: make(map[object.LocationVersion][]int),
	}
	if err := w.driver.proposeMoves(t.Context(), wait); err != nil || len(wait.byBatch) != 1 {
		t.Fatal(wait.byBatch, err)
	}
	machine, b := w.group.machine, w.group.space.NewBatch()
	defer b.Close()
	machine.BeginEntry(replication.Entry{Index: 1 << 20, Term: 1}, b)
	finished := &state.FinishBatch{Move: machine.Work().Batches[0].Move, Outcomes: []state.MoveOutcome{state.OutcomeDeparted}}
	if _, err := machine.Execute(state.EncodeCommand(finished)); err != nil {
		t.Fatal(err)
	}
	wait.collectOutcomes(machine)
	if wait.results[0] != catalog.Moved || len(wait.todo) != 0 || len(wait.byBatch) != 0 {
		t.Errorf("while the log entry is being applied: %+v", wait)
	}
}

// If many tables are dropped together, their directory entries are all purged, but over several log entries.
func TestDroppedTablesArePurgedInBatches(t *testing.T) {
	bubble.Test(t, testDroppedTablesArePurgedInBatches)
}

func testDroppedTablesArePurgedInBatches(t *testing.T) {
	o := startOracle(t)
	var drop catalog.DropRequest
	for i := range purgeBatchTables + 2 {
		d := o.createTable(fmt.Sprintf("t%d", i), false)
		o.fill(d)
		drop.Tables = append(drop.Tables, refOf(d))
	}
	var from []int
	o.group.mu.Lock()
	o.group.after = func(c state.Command) error {
		if c, ok := c.(*state.PurgeDirectory); ok {
			from = append(from, c.From)
		}
		return nil
	}
	o.group.mu.Unlock()
	if err := o.cache.Drop(o.ctx(), drop); err != nil {
		t.Fatal(err)
	}
	o.quiet()
	o.checkNoLeftovers(t)
	o.group.mu.Lock()
	defer o.group.mu.Unlock()
	if !slices.Equal(from, []int{0, purgeBatchTables}) {
		t.Errorf("entries began with the tables %v", from)
	}
}
