package oracle

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/cluster"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/internal/replication"
)

func TestNamesAreUnique(t *testing.T) {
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
func TestChangesNeedTheCurrentVersion(t *testing.T) {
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
	if o.cache.Catalog().Tables[d.ID] == nil {
		t.Error("of two tables to be dropped one was, though not all could be")
	}
	if err := o.cache.Drop(o.ctx(), catalog.DropRequest{Tables: []catalog.TableRef{refOf(changed)}}); err != nil {
		t.Fatal(err)
	}
	if again := o.createTable("t", true); again.ID <= d.ID {
		t.Errorf("table id %d was used before", again.ID)
	}
	if !o.partitions.dropped(d.ID) {
		t.Error("a partition was not told of the drop")
	}
}

// A request is executed only once, even if it is resent to a new leader.
func TestRequestsAreMadeOnce(t *testing.T) {
	g := newGroup(t)
	g.apply(&initialiseCluster{Partitions: fourPartitions()})
	c := &createTable{Request: RequestID{1}, Spec: tableSpec("t", true)}
	first := g.apply(c)[0].(schemaChangeResult)
	g.restart()
	again := g.apply(c)[0].(schemaChangeResult)
	if first.request.Err != nil || again.request.Err != nil || again.request.Table != first.request.Table || len(g.machine.Snapshot().Tables) != 1 {
		t.Errorf("first %+v, again %+v", first, again)
	}
	for i := range 2 * maxRequests {
		id := RequestID{2, byte(i), byte(i >> 8)}
		g.apply(&dropTables{Request: id, Drop: catalog.DropRequest{Tables: []catalog.TableRef{{ID: 1, Name: "x"}}}})
	}
	if n := len(g.machine.st.requests); n > maxRequests+1 {
		t.Errorf("%d requests are remembered, the bound is %d", n, maxRequests)
	}
	g.restart()
	if n := len(g.machine.st.requests); n > maxRequests+1 {
		t.Errorf("%d requests are stored", n)
	}
}

// All state is persisted. A state machine that is loaded from the store equals the one that wrote it.
func TestRestartChangesNothing(t *testing.T) {
	w := newWorld(t)
	for range 300 {
		w.step()
	}
	before := w.group.machine.st
	w.group.restart()
	after := w.group.machine.st
	if fmt.Sprintf("%+v", before.counters) != fmt.Sprintf("%+v", after.counters) || before.unfinished != after.unfinished ||
		len(before.batches) != len(after.batches) || len(before.history) != len(after.history) ||
		len(before.jobs) != len(after.jobs) || len(before.tables) != len(after.tables) {
		t.Errorf("before %+v, after %+v", before.counters, after.counters)
	}
	for move, b := range before.batches {
		if got := after.batches[move]; got == nil || !slices.Equal(got.append(nil), b.append(nil)) {
			t.Errorf("batch %d: %+v, want %+v", move, got, b)
		}
	}
	if !slices.Equal(before.history, after.history) {
		t.Error("another history")
	}
}

// While a table is fenced, no locations are assigned and no moves start.
func TestFencedTables(t *testing.T) {
	w := newWorld(t)
	id := w.directoryID()
	w.put(id, w.assign(id, 1).location)
	d := w.group.machine.Snapshot().Relation("public", "t1")
	w.group.apply(&alterTable{Request: RequestID{9}, Change: alter(d)})
	if got := w.move(id, 2); !got.busy {
		t.Errorf("move: %+v, want busy", got)
	}
	if got := w.assign(w.ids[5], 2); !got.busy || !got.location.IsZero() {
		t.Errorf("assign: %+v, want busy", got)
	}
	if n := w.group.apply(&beginReleases{ids: []object.ID{id}})[0]; n != 0 {
		t.Errorf("%v ids are being released", n)
	}
	fenced := w.group.machine.Snapshot().Relation("public", "t1")
	if fenced == nil || !fenced.Fenced || len(fenced.Columns) != 3 || fenced.Version <= d.Version {
		t.Errorf("fenced descriptor %+v", fenced)
	}
	// The table's old and new names are both reserved during the fence, and requests for either must wait.
	for _, name := range []string{"t1", "renamed"} {
		if got := w.group.apply(&createTable{Request: RequestID{7}, Spec: tableSpec(name, true)})[0].(schemaChangeResult); !got.busy {
			t.Errorf("create table %s: %+v, want busy", name, got)
		}
	}
}

// An error while evaluating the validation expression aborts the schema change and rolls it back.
func TestCheckThatCannotBeEvaluated(t *testing.T) {
	o := startOracle(t)
	d := o.createTable("t", true)
	o.partitions.put(1, idOf(t, d.ID, 1), "divide by zero", 0)
	if _, err := o.cache.AlterTable(o.ctx(), alter(d)); sqlState(err) != pgerror.DivisionByZero {
		t.Errorf("got %v, want 22012", err)
	}
	if got := o.cache.Catalog().Relation("public", "t"); got == nil || got.Fenced || len(got.Columns) != 2 {
		t.Errorf("the catalog says %+v", got)
	}
}

// The sweep releases IDs that were assigned but never created, or whose release was lost. It keeps the IDs of
// existing objects.
func TestSweep(t *testing.T) {
	w := newWorld(t)
	full, empty := w.ids[4], w.ids[5]
	w.put(full, w.assign(full, 1).location)
	w.assign(empty, 2)
	s := &directorySweeper{driver: w.driver}
	s.sweep()
	young := w.ids[6]
	w.assign(young, 3)
	s.sweep()
	batches := w.group.machine.work().batches
	if len(batches) != 1 || !slices.Equal(batches[0].ids, []object.ID{empty}) || !batches[0].release {
		t.Fatalf("released %+v, want %x alone", batches, empty)
	}
	for k := (&task{b: batches[0]}); w.advance(k); {
	}
	if at := w.ask(w.nodes[0], empty, true); !at.IsZero() {
		t.Errorf("the directory says %v of a swept id", at.Location)
	}
	// The partition no longer owns an ID whose version is below the floor, but the ID must still be swept.
	w.group.apply(&raiseFloor{})
	if _, err := w.parts.Execute(t.Context(), 3, &command.RaiseVersionFloor{Floor: w.group.machine.floor()}); err != nil {
		t.Fatal(err)
	}
	s.sweep()
	if batches := w.group.machine.work().batches; len(batches) != 1 || batches[0].ids[0] != young {
		t.Errorf("released %+v, want %x", batches, young)
	}
}

// The leader raises the version floor when that lets the partitions discard enough markers, and sends the new floor
// to them.
func TestFloorIsRaised(t *testing.T) {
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
	eventually(t, "all partitions know a floor", func() bool {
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
		if l.Partition != 1 || l.Version < o.group.machine.floor() {
			t.Errorf("object %d: %v, floor %d", i, l, o.group.machine.floor())
		}
	}
}

// follower is a RaftGroup on a node that is not the leader.
type follower struct{ RaftGroup }

func (follower) Read(context.Context, func() error) error { return &cluster.NotLeader{} }

// Moves beyond the limit on batches in flight are reported as busy and must wait.
func TestMovesAreBounded(t *testing.T) {
	w := newWorld(t)
	table := w.directoryID().Table()
	for key := range int64(maxBatches + 1) {
		id := idOf(t, table, 1000+key)
		w.assign(id, 1)
		if got, full := w.move(id, 2), key == maxBatches; got.busy != full {
			t.Fatalf("move %d: %+v", key, got)
		}
	}
	if n := len(w.group.machine.moves()); n != maxBatches {
		t.Errorf("%d moves are listed", n)
	}
	if _, err := (&Service{machine: w.group.machine, group: w.group}).handleMove(t.Context(), appendMoveRequest(nil, &catalog.MoveRequest{To: 77, IDs: w.ids[:1]})); sqlState(err) != pgerror.InvalidParameterValue {
		t.Errorf("a partition that does not exist: %v", err)
	}
	var not *cluster.NotLeader
	if _, err := (&Service{machine: w.group.machine, group: follower{w.group}}).handleMove(t.Context(), appendMoveRequest(nil, &catalog.MoveRequest{To: 77, IDs: w.ids[:1]})); !errors.As(err, &not) {
		t.Errorf("a node that may not know the partition yet says %v", err)
	}
}

// A table is dropped before one of the partitions has learned of its creation.
func TestDropOvertakesCreate(t *testing.T) {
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
	<-version
	d := o.group.machine.Snapshot().Relation("public", "t")
	if err := o.cache.Drop(o.ctx(), catalog.DropRequest{Tables: []catalog.TableRef{refOf(d)}}); err != nil {
		t.Fatal(err)
	}
	o.calm()
	if err := <-ended; sqlState(err) != pgerror.SerializationFailure {
		t.Errorf("create table: %v, want 40001", err)
	}
	eventually(t, "no job is left", func() bool { return len(o.group.machine.work().jobs) == 0 })
}

// Objects that a departure deferred are moved by the next batch.
func TestDeferredObjectsAreMovedLater(t *testing.T) {
	w := newWorld(t)
	var ids []object.ID
	for _, id := range w.ids[4:6] {
		w.put(id, w.assign(id, 1).location)
		ids = append(ids, id)
	}
	wait := &pendingMoveRequest{
		request: &catalog.MoveRequest{To: 2, IDs: ids}, results: make([]catalog.MoveResult, 2),
		todo: []int{0, 1}, byBatch: make(map[object.LocationVersion][]int),
	}
	if err := w.driver.proposeMoves(t.Context(), wait); err != nil || len(wait.byBatch) != 1 {
		t.Fatal(wait.byBatch, err)
	}
	b := w.group.machine.work().batches[0]
	w.group.apply(&finishBatch{move: b.move, outcomes: []moveOutcome{outcomeDeparted, outcomeDeferred}})
	w.group.machine.collectOutcomes(wait)
	if !slices.Equal(wait.todo, []int{1}) || wait.results[0] != catalog.Moved || len(wait.byBatch) != 0 {
		t.Errorf("%+v", wait)
	}
	if moves := w.group.machine.moves(); moves[0].Objects != 1 || moves[0].Moved != 1 || moves[0].Missing != 0 {
		t.Errorf("history %+v", moves)
	}
}

// A waiter may inspect a move at any time, even while the log entry that finishes the move is being applied. If the
// move appears finished, its outcome must be available.
func TestOutcomeComesWithItsMove(t *testing.T) {
	w := newWorld(t)
	id := w.ids[4]
	w.put(id, w.assign(id, 1).location)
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
	finished := &finishBatch{move: machine.work().batches[0].move, outcomes: []moveOutcome{outcomeDeparted}}
	if _, err := machine.Execute(finished.append(nil)); err != nil {
		t.Fatal(err)
	}
	machine.collectOutcomes(wait)
	if wait.results[0] != catalog.Moved || len(wait.todo) != 0 || len(wait.byBatch) != 0 {
		t.Errorf("in the midst of the entry: %+v", wait)
	}
}

// If many tables are dropped together, their directory entries are all purged, but over several log entries.
func TestManyTablesAreCleanedInSteps(t *testing.T) {
	o := startOracle(t)
	var drop catalog.DropRequest
	for i := range purgeBatchTables + 2 {
		d := o.createTable(fmt.Sprintf("t%d", i), false)
		o.fill(d)
		drop.Tables = append(drop.Tables, refOf(d))
	}
	var from []int
	o.group.mu.Lock()
	o.group.after = func(c logCommand) error {
		if c, ok := c.(*purgeDirectory); ok {
			from = append(from, c.from)
		}
		return nil
	}
	o.group.mu.Unlock()
	if err := o.cache.Drop(o.ctx(), drop); err != nil {
		t.Fatal(err)
	}
	o.quiet()
	o.noRemains(t)
	o.group.mu.Lock()
	defer o.group.mu.Unlock()
	if !slices.Equal(from, []int{0, purgeBatchTables}) {
		t.Errorf("entries began with the tables %v", from)
	}
}

// advanceAll runs all schema jobs to completion, as a driver would if every partition succeeded.
func (g *memoryGroup) advanceAll() {
	for len(g.machine.st.jobs) > 0 {
		for id, j := range g.machine.st.jobs {
			g.apply(&advanceJob{Job: id, From: j.Phase})
		}
	}
}

// One log entry may fence thousands of tables, so fencing must not rewrite their descriptors.
func TestFencesAreStoredApart(t *testing.T) {
	g := newGroup(t)
	g.apply(&initialiseCluster{Partitions: fourPartitions()})
	g.apply(&createTable{Request: RequestID{1}, Spec: tableSpec("t", true)})
	g.advanceAll()
	table := func() *catalog.Table {
		g.restart()
		for _, d := range g.machine.st.tables {
			return d
		}
		return &catalog.Table{}
	}
	public := table()
	stored := func() string {
		b, _, err := g.space.Get(nil, tableKey(public.ID))
		if err != nil {
			t.Fatal(err)
		}
		return string(b)
	}
	before := stored()
	g.apply(&truncateTables{Request: RequestID{2}, Truncate: catalog.TruncateRequest{Tables: []catalog.TableRef{refOf(public)}}})
	fenced := g.machine.st.tables[public.ID]
	if now := table(); !now.Fenced || now.Version != fenced.Version || now.Version <= public.Version {
		t.Errorf("after a restart the table has version %d, fenced %v; it had %d", now.Version, now.Fenced, fenced.Version)
	}
	if before == "" || stored() != before {
		t.Error("the descriptor was written again")
	}
	g.advanceAll()
	if now := table(); now.Fenced || now.ID == public.ID || len(g.machine.st.tables) != 1 {
		t.Errorf("after TRUNCATE there are %d tables, one fenced %v", len(g.machine.st.tables), now.Fenced)
	}
	left := 0
	if err := scanPrefix(g.space, keyFenceState, func(_, _ []byte) error { left++; return nil }); err != nil || left > 0 {
		t.Errorf("%d are left of tables that are gone: %v", left, err)
	}
}
