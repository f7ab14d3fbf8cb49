package state

import (
	"maps"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/state/outcomes"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

func departs(move object.LocationVersion, to object.PartitionID, ids ...object.ID) *command.Depart {
	return &command.Depart{Move: move, To: to, Objects: ids}
}

func arrives(move object.LocationVersion, d *command.DepartResult, ids ...object.ID) *command.Arrive {
	a := &command.Arrive{Move: move}
	for i, id := range ids {
		a.Objects = append(a.Objects, command.ArrivingObject{ID: id, Row: d.Objects[i].Row})
	}
	return a
}

// The release of a deleted id and a new create of the same id are safe in either order. See "Ownership of an id" in
// DESIGN.md.
func TestRaceReleaseAndCreate(t *testing.T) {
	f := newFixture(t, 1)
	x := idOf(directoryTable, 7)
	f.expect("create", outcome(f.write(create(directoryTable, 7, 1, 10))), "1")
	f.expect("create again", outcome(f.write(create(directoryTable, 7, 1, 10))), "23505")
	f.expect("delete", outcome(f.write(remove(directoryTable, 7, 10))), "1")
	// Until the oracle releases the id, the partition owns it.
	f.expect("create after delete", outcome(f.write(create(directoryTable, 7, 2, 10))), "1")

	// The release finds an object, so the id stays here.
	d := f.do(departs(20, 0, x)).(*command.DepartResult)
	if d.Objects[0].Gone {
		t.Fatal("an id with an object was released")
	}
	f.expect("delete", outcome(f.write(remove(directoryTable, 7, 10))), "1")
	d = f.do(departs(21, 0, x)).(*command.DepartResult)
	if !d.Objects[0].Gone {
		t.Fatal("an id without an object was not released")
	}
	// A create with the old location version is sent back to the oracle.
	f.expect("late create", outcome(f.write(create(directoryTable, 7, 3, 10))), "elsewhere")
	f.expect("late read", chunkOutcome(t, f.point(directoryTable, 7, 10)), "elsewhere")
	f.expect("late delete", outcome(f.write(remove(directoryTable, 7, 10))), "elsewhere")
	// The oracle has assigned the id again.
	f.expect("new create", outcome(f.write(create(directoryTable, 7, 4, 30))), "1")
	f.expect("old version, object there", chunkOutcome(t, f.point(directoryTable, 7, 10)), "7,4,s")
	// Another leader of the oracle repeats the release, which changes nothing.
	if d = f.do(departs(21, 0, x)).(*command.DepartResult); !d.Objects[0].Gone {
		t.Fatal("a repeated release returned a different result")
	}
	f.expect("after repeated release", chunkOutcome(t, f.point(directoryTable, 7, 30)), "7,4,s")
}

// Markers below the version floor are deleted in batches. Each RaiseVersionFloor returns how many it deleted.
func TestVersionFloorDeletesMarkersInBatches(t *testing.T) {
	f := newFixture(t, 1)
	var ids []object.ID
	for i := range 2*maxPurgedMarkers + 1 {
		ids = append(ids, idOf(directoryTable, i))
	}
	f.do(departs(20, 0, ids...)) // a release
	for _, want := range []int64{maxPurgedMarkers, maxPurgedMarkers, 1, 0} {
		if got := f.do(&command.RaiseVersionFloor{Floor: 50}).(*command.Result).Affected; got != want {
			t.Fatalf("%d markers were deleted, want %d", got, want)
		}
	}
	if s := f.m.Sizes()[directoryTable]; s.Markers != 0 {
		t.Fatalf("after the floor: %+v", s)
	}
}

// A create with a location version below the floor is rejected, unless the partition's own marker shows that it
// owns the id.
func TestLateCreateBelowVersionFloor(t *testing.T) {
	f := newFixture(t, 1)
	f.write(create(directoryTable, 1, 1, 10))
	f.write(remove(directoryTable, 1, 10))
	f.do(departs(20, 0, idOf(directoryTable, 1)))
	f.write(create(directoryTable, 2, 1, 11))
	f.write(remove(directoryTable, 2, 11)) // not released, so the id is vacant
	f.do(&command.RaiseVersionFloor{Floor: 50})
	f.expect("released, below the floor", outcome(f.write(create(directoryTable, 1, 1, 10))), "elsewhere")
	f.expect("never seen, below the floor", outcome(f.write(create(directoryTable, 3, 1, 12))), "elsewhere")
	f.expect("vacant, below the floor", outcome(f.write(create(directoryTable, 2, 1, 11))), "1")
	f.expect("above the floor", outcome(f.write(create(directoryTable, 1, 1, 60))), "1")
	f.expect("read below the floor", chunkOutcome(t, f.point(directoryTable, 3, 12)), "absent")
	if s := f.m.Sizes()[directoryTable]; s.Markers != 0 || s.Objects != 2 {
		t.Fatalf("after the floor: %+v", s)
	}
}

// Every step of a move is idempotent for a given id and move version. The outgoing marker holds the row until the
// move is cleaned up, and commands that reach the destination early must wait. See "Moves" in DESIGN.md.
func TestMoveStepByStep(t *testing.T) {
	source, destination := newFixture(t, 1), newFixture(t, 2)
	x, y := idOf(directoryTable, 7), idOf(directoryTable, 8)
	source.write(create(directoryTable, 7, 1, 10))

	// The sender has learned of the move before the object has arrived.
	early := increment(directoryTable, 7, 20)
	early.Targets[0].Arriving = true
	destination.expect("early", outcome(destination.write(early)), "awaited")

	first := source.do(departs(20, 2, x, y)).(*command.DepartResult)
	if !first.Objects[0].Gone || first.Objects[1].Gone {
		t.Fatalf("departed %+v: want x to depart, and the nonexistent y not to", first.Objects)
	}
	source.expect("source after depart", outcome(source.write(increment(directoryTable, 7, 10))), "elsewhere p2@20")
	source.expect("create at the source", outcome(source.write(create(directoryTable, 7, 1, 10))), "elsewhere p2@20")
	source.expect("y stays", outcome(source.write(create(directoryTable, 8, 1, 10))), "1")
	again := source.do(departs(20, 2, x, y)).(*command.DepartResult)
	if string(again.Objects[0].Row) != string(first.Objects[0].Row) || again.Objects[1].Gone {
		t.Fatalf("repeated depart: %+v", again.Objects)
	}

	destination.expect("between", outcome(destination.write(early)), "awaited")
	arrival := arrives(20, first, x)
	destination.expect("arrive", outcome(destination.do(arrival).(*command.Result)), "1")
	destination.expect("update", outcome(destination.write(early)), "1")
	// x was updated, so the repeated Arrive must not restore the old value.
	destination.expect("arrive again", outcome(destination.do(arrival).(*command.Result)), "0")
	destination.expect("value", chunkOutcome(t, destination.point(directoryTable, 7, 20)), "7,2,s")
	// y was left out of the batch. The batch has arrived, so the command must not wait for y.
	lost := increment(directoryTable, 8, 20)
	lost.Targets[0].Arriving = true
	destination.expect("left out", outcome(destination.write(lost)), "elsewhere")

	// A repeated Arrive does not resurrect a deleted object.
	destination.expect("delete", outcome(destination.write(remove(directoryTable, 7, 20))), "1")
	destination.do(arrival)
	destination.expect("after delete", outcome(destination.write(early)), "absent")

	if source.m.Outgoing() != 1 {
		t.Fatalf("outgoing: %d", source.m.Outgoing())
	}
	source.do(&command.CleanUpMove{Moves: []object.LocationVersion{20, 99}})
	if source.m.Outgoing() != 0 {
		t.Fatalf("outgoing after cleanup: %d", source.m.Outgoing())
	}
	late := source.do(departs(20, 2, x)).(*command.DepartResult)
	if late.Rejection == nil || late.Rejection.Reason != command.Superseded {
		t.Fatalf("Depart of a cleaned-up move: %+v", late)
	}
	source.do(&command.RaiseVersionFloor{Floor: 30})
	source.expect("forgotten", outcome(source.write(increment(directoryTable, 7, 10))), "absent")
	source.expect("forgotten, create", outcome(source.write(create(directoryTable, 7, 1, 10))), "elsewhere")
	late = source.do(departs(20, 2, x)).(*command.DepartResult)
	if late.Rejection == nil || late.Rejection.Reason != command.Superseded {
		t.Fatalf("Depart below the version floor: %+v", late)
	}
}

// An object moves away and back, and then every old step is repeated. The object stays where the last move put it.
func TestMoveThereAndBackWithRepeatedSteps(t *testing.T) {
	a, b := newFixture(t, 1), newFixture(t, 2)
	x := idOf(directoryTable, 7)
	a.write(create(directoryTable, 7, 1, 10))
	exists := a.do(departs(20, 2, x)).(*command.DepartResult)
	b.do(arrives(20, exists, x))
	back := b.do(departs(30, 1, x)).(*command.DepartResult)
	a.do(arrives(30, back, x))
	repeat := func() {
		a.do(departs(20, 2, x))
		b.do(arrives(20, exists, x))
		b.do(departs(30, 1, x))
		a.do(arrives(30, back, x))
	}
	repeat()
	a.expect("at a", chunkOutcome(t, a.point(directoryTable, 7, 30)), "7,1,s")
	b.expect("not at b", chunkOutcome(t, b.point(directoryTable, 7, 20)), "elsewhere p1@30")
	a.do(&command.CleanUpMove{Moves: []object.LocationVersion{20}})
	b.do(&command.CleanUpMove{Moves: []object.LocationVersion{30}})
	repeat()
	for _, f := range []*fixture{a, b} {
		f.do(&command.RaiseVersionFloor{Floor: 40})
	}
	repeat()
	a.expect("at a", chunkOutcome(t, a.point(directoryTable, 7, 30)), "7,1,s")
	b.expect("b has forgotten", outcome(b.write(create(directoryTable, 7, 1, 20))), "elsewhere")
}

// The home of a static object redirects requests as long as the object lives elsewhere, even after the floor has
// passed the move. It owns the id again when the placement exception ends.
func TestHomePartitionRedirects(t *testing.T) {
	home, other := newFixture(t, 1).allSlots(5), newFixture(t, 2)
	x := idOf(staticTable, 7)
	home.expect("create", outcome(home.write(create(staticTable, 7, 1, 0))), "1")
	other.expect("not the home", outcome(other.write(create(staticTable, 7, 1, 0))), "elsewhere")
	d := home.do(departs(20, 2, x)).(*command.DepartResult)
	// A static object's location version always stems from a move, so the command waits even without
	// Target.Arriving.
	other.expect("early", outcome(other.write(increment(staticTable, 7, 20))), "awaited")
	other.do(arrives(20, d, x))
	home.do(&command.CleanUpMove{Moves: []object.LocationVersion{20}})
	home.do(&command.RaiseVersionFloor{Floor: 30})
	other.do(&command.RaiseVersionFloor{Floor: 30})
	home.expect("forwarding", outcome(home.write(increment(staticTable, 7, 0))), "elsewhere p2@20")
	home.expect("forwarding a create", outcome(home.write(create(staticTable, 7, 1, 0))), "elsewhere p2@20")
	other.expect("update", outcome(other.write(increment(staticTable, 7, 20))), "1")

	other.expect("delete", outcome(other.write(remove(staticTable, 7, 20))), "1")
	other.expect("create in between", outcome(other.write(create(staticTable, 7, 1, 20))), "1")
	other.expect("delete", outcome(other.write(remove(staticTable, 7, 20))), "1")
	if d := other.do(departs(40, 0, x)).(*command.DepartResult); !d.Objects[0].Gone {
		t.Fatal("not released")
	}
	end := &command.Arrive{Move: 40, Objects: []command.ArrivingObject{{ID: x}}}
	home.do(end)
	other.expect("late create", outcome(other.write(create(staticTable, 7, 1, 20))), "elsewhere")
	home.expect("home again", outcome(home.write(create(staticTable, 7, 9, 0))), "1")
	home.do(end)
	home.expect("repeated end", chunkOutcome(t, home.point(staticTable, 7, 0)), "7,9,s")
}

// An object that has moved back to its home behaves like one that never left.
func TestReturnToHome(t *testing.T) {
	home, other := newFixture(t, 1).allSlots(5), newFixture(t, 2)
	x := idOf(staticTable, 7)
	home.write(create(staticTable, 7, 1, 0))
	d := home.do(departs(20, 2, x)).(*command.DepartResult)
	other.do(arrives(20, d, x))
	d = other.do(departs(30, 1, x)).(*command.DepartResult)
	home.expect("early", outcome(home.write(increment(staticTable, 7, 30))), "awaited")
	home.expect("early without a version", outcome(home.write(increment(staticTable, 7, 0))), "elsewhere p2@20")
	home.do(arrives(30, d, x))
	home.expect("back", outcome(home.write(increment(staticTable, 7, 0))), "1")
	home.expect("delete", outcome(home.write(remove(staticTable, 7, 0))), "1")
	home.expect("create by rule", outcome(home.write(create(staticTable, 7, 5, 0))), "1")
	if d := home.do(departs(20, 2, x)).(*command.DepartResult); d.Objects[0].Gone && d.Rejection == nil {
		home.expect("old depart", chunkOutcome(t, home.point(staticTable, 7, 0)), "7,5,s")
	}
	home.expect("after an old depart", chunkOutcome(t, home.point(staticTable, 7, 0)), "7,5,s")
}

// A partition rejects a command that was planned with a different descriptor version.
func TestStaleSchema(t *testing.T) {
	f := newFixture(t, 1)
	f.write(create(directoryTable, 1, 1, 10))
	newer := testTable(t, directoryTable)
	newer.Version, newer.Fenced = 5, true
	f.do(&command.InstallTable{Table: newer})
	r := f.write(create(directoryTable, 2, 1, 10))
	if outcome(r) != "schema old" || r.Rejection.Schema != 5 {
		t.Fatalf("old version: %+v", r.Rejection)
	}
	w := create(directoryTable, 2, 1, 10)
	w.Schema = 6
	f.expect("newer version", outcome(f.write(w)), "schema new")
	f.do(&command.InstallTable{Table: testTable(t, directoryTable)}) // an older version is ignored
	f.expect("still", chunkOutcome(t, f.point(directoryTable, 1, 10)), "schema old")
	w = create(9, 2, 1, 10)
	f.expect("unknown table", outcome(f.write(w)), "schema new")
	f.do(&command.DropTable{Table: directoryTable})
	f.expect("dropped", outcome(f.write(create(directoryTable, 2, 1, 10))), "schema old")
	f.expect("installed after the drop", outcome(f.do(&command.InstallTable{Table: newer}).(*command.Result)), "schema old")
	if _, exists := f.m.Sizes()[directoryTable]; exists {
		t.Fatal("a dropped table has a size")
	}
	f.reopen()
	f.expect("dropped, after a restart", outcome(f.write(create(directoryTable, 2, 1, 10))), "schema old")
}

// A command is executed at most once, however often it is sent (invariant 4 in ARCHITECTURE.md).
func TestCommandsAreExecutedOnce(t *testing.T) {
	f := newFixture(t, 1)
	f.write(create(directoryTable, 7, 1, 10))
	w := increment(directoryTable, 7, 10)
	w.Schema = schemaVersion
	c := f.command(w)
	first := f.entry(c, c, c)
	for _, r := range first {
		f.expect("in one entry", values(t, r.(*command.Result).Rows), "2")
	}
	f.expect("in the next entry", values(t, f.entry(c)[0].(*command.Result).Rows), "2")
	f.reopen()
	f.expect("after a restart", values(t, f.entry(c)[0].(*command.Result).Rows), "2")

	other := newFixture(t, 1)
	other.become(f)
	f.expect("at a replica that was sent the state", values(t, other.entry(c)[0].(*command.Result).Rows), "2")

	// Rejections are saved too. Otherwise a late copy of the command could be executed after the object has come
	// back.
	rejected := f.command(func() *command.Write {
		w := create(directoryTable, 9, 1, 0)
		w.Schema = schemaVersion
		return w
	}())
	f.expect("rejected", outcome(f.entry(rejected)[0].(*command.Result)), "elsewhere")
	f.expect("rejected again", outcome(f.entry(rejected)[0].(*command.Result)), "elsewhere")

	// Once a later command acknowledges the outcome, it is forgotten. The command is still not executed again.
	f.write(create(directoryTable, 8, 1, 10))
	f.expect("acknowledged", outcome(f.entry(c)[0].(*command.Result)), "expired")
	f.expect("executed once", chunkOutcome(t, f.point(directoryTable, 7, 10)), "7,2,s")

	// A new incarnation of the sender invalidates the old one's commands.
	newer := &command.Command{ID: object.CommandID{Node: "a", Incarnation: 2, Sequence: 1}, Body: w}
	f.expect("newer incarnation", outcome(f.entry(newer)[0].(*command.Result)), "1")
	old := f.command(w)
	f.expect("older incarnation", outcome(f.entry(old)[0].(*command.Result)), "expired")
	f.reopen()
	f.expect("after a restart", outcome(f.entry(old)[0].(*command.Result)), "expired")
	f.expect("newer, again", values(t, f.entry(newer)[0].(*command.Result).Rows), "3")
}

// ForgetResults removes the rows in saved outcomes from the store, and still lets no command be executed twice.
func TestForgetResults(t *testing.T) {
	f := newFixture(t, 1)
	f.write(create(directoryTable, 7, 1, 10))
	w := increment(directoryTable, 7, 10)
	w.Schema = schemaVersion
	from := func(sequence uint64) *command.Command {
		return &command.Command{ID: object.CommandID{Node: "other", Incarnation: 1, Sequence: sequence}, Body: w}
	}
	returned := string(command.AppendOutcome(nil, f.entry(from(2))[0]))
	saved := func() bool {
		for key, value := range content(t, f.space) {
			if key[0] == stored.PrefixResults && strings.Contains(value, returned) {
				return true
			}
		}
		return false
	}
	if !saved() {
		t.Fatal("the search does not find the saved row")
	}
	if f.do(&command.ForgetResults{}); saved() {
		t.Error("the row is still saved")
	}
	f.expect("a duplicate", outcome(f.entry(from(2))[0].(*command.Result)), "expired")
	f.reopen()
	f.expect("after a restart", outcome(f.entry(from(2))[0].(*command.Result)), "expired")
	f.expect("an overtaken command", values(t, f.entry(from(1))[0].(*command.Result).Rows), "3")
}

// The window of saved outcomes is bounded. A command that has dropped out of it is rejected as Expired on every
// replica.
func TestOutcomeWindowIsBounded(t *testing.T) {
	f := newFixture(t, 1)
	id := func(sequence uint64) object.CommandID {
		return object.CommandID{Node: "b", Incarnation: 1, Sequence: sequence}
	}
	w := create(directoryTable, 1, 1, 10)
	w.Schema = schemaVersion
	f.entry(&command.Command{ID: id(1), Body: w})
	f.expect("repeated", outcome(f.entry(&command.Command{ID: id(1), Body: w})[0].(*command.Result)), "1")
	f.entry(&command.Command{ID: id(outcomes.WindowSize + 1), Body: &command.CleanUpMove{}})
	f.expect("evicted", outcome(f.entry(&command.Command{ID: id(1), Body: w})[0].(*command.Result)), "expired")
	n := 0
	for k := range content(t, f.space) {
		if k[0] == stored.PrefixResults && k[2] == 'b' {
			n++
		}
	}
	if n != 1 {
		t.Fatalf("%d outcome records are kept", n)
	}
}

// New outcome records reuse the keys of acknowledged ones, and a restart restores the same window from them.
func TestOutcomeRecordsReuseKeys(t *testing.T) {
	f := newFixture(t, 1)
	f.do(&command.CleanUpMove{})
	places := func() (n int) {
		for k := range content(t, f.space) {
			if k[0] == stored.PrefixResults {
				n++
			}
		}
		return n
	}
	for range 10 {
		f.do(&command.CleanUpMove{}) // acknowledges all earlier commands
	}
	if n := places(); n != 1 {
		t.Errorf("%d outcome records, want 1", n)
	}
	f.unacknowledged = true
	first := f.next + 1
	for range 10 {
		f.do(&command.CleanUpMove{})
	}
	if n := places(); n != 11 {
		t.Errorf("%d outcome records, want 11", n)
	}
	for range 10 { // a repeated command stores nothing
		f.entry(&command.Command{ID: object.CommandID{Node: "a", Incarnation: 1, Sequence: first}, Body: &command.CleanUpMove{}})
	}
	// A repeated command's acknowledgment is stored, so the acknowledged commands are not executed after a restart.
	f.entry(&command.Command{ID: object.CommandID{Node: "a", Incarnation: 1, Sequence: first}, Acknowledged: first + 5, Body: &command.CleanUpMove{}})
	before := content(t, f.space)
	f.reopen()
	rejected := f.entry(&command.Command{ID: object.CommandID{Node: "a", Incarnation: 1, Sequence: first + 4}, Body: &command.CleanUpMove{}})
	f.expect("acknowledged", outcome(rejected[0].(*command.Result)), "expired")
	if !maps.Equal(before, content(t, f.space)) {
		t.Error("a rejected command changed the stored state")
	}
	f.unacknowledged = false
	f.do(&command.CleanUpMove{})
	f.do(&command.CleanUpMove{})
	if n := places(); n != 1 {
		t.Errorf("%d outcome records, want 1", n)
	}
}

// A large row that has departed is stored only in its outgoing marker, and not also in the saved outcome. A new
// Depart for the same move is answered from the marker.
func TestSavedOutcomeOmitsLargeDepartedRows(t *testing.T) {
	f, id := newFixture(t, 1), idOf(directoryTable, 7)
	w := create(directoryTable, 7, 1, 10)
	w.Targets[0].Row = rowOf(7, 1, strings.Repeat("large", 100<<10))
	f.write(w)
	first := f.command(departs(20, 2, id))
	departed := f.entry(first)[0].(*command.DepartResult)
	if repeated, ok := f.entry(first)[0].(*command.DepartResult); ok && len(repeated.Objects) > 0 {
		t.Error("the outcome was saved")
	}
	f.reopen()
	for _, d := range []*command.DepartResult{departed, f.do(departs(20, 2, id)).(*command.DepartResult)} {
		if string(d.Objects[0].Row) != string(w.Targets[0].Row) {
			t.Errorf("a row of %d bytes departed", len(d.Objects[0].Row))
		}
	}
}
