package oracle

import (
	"sync"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/oracle/state"
)

// manual is a clock that the test sets.
type manual struct {
	mu sync.Mutex
	at time.Time // guarded by mu
}

func (m *manual) now() time.Time {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.at
}

func (m *manual) advance(d time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.at = m.at.Add(d)
}

func count(results []catalog.MoveResult, r catalog.MoveResult) (n int) {
	for _, got := range results {
		if got == r {
			n++
		}
	}
	return n
}

// budgeted starts an oracle with a manual clock, and creates a table that has the given move budget and objects in
// partition 1.
func budgeted(t *testing.T, b catalog.MoveBudget, objects int) (*oracleUnderTest, *manual, []object.ID) {
	o := startOracle(t)
	clock := &manual{at: time.Now()}
	o.service.budgets.now = clock.now
	spec := tableSpec("t", false)
	spec.Table.Rules.Budget = b
	d, _, err := o.cache.CreateTable(o.ctx(), spec)
	if err != nil {
		t.Fatal(err)
	}
	var ids []object.ID
	for key := range int64(objects) {
		id := idOf(t, d.ID, key)
		at, err := o.cache.Assign(o.ctx(), []catalog.LocationAssignment{{ID: id, Partition: 1, Origin: byAnn}})
		if err != nil {
			t.Fatal(err)
		}
		o.partitions.put(1, id, "x", at[0].Version)
		ids = append(ids, id)
	}
	return o, clock, ids
}

// The move budget limits how many objects a placement policy moves per second. It does not limit users.
func TestMoveBudgetLimitsObjects(t *testing.T) { bubble.Test(t, testMoveBudgetLimitsObjects) }

func testMoveBudgetLimitsObjects(t *testing.T) {
	o, clock, ids := budgeted(t, catalog.MoveBudget{Moves: 3}, 10)
	policy := catalog.MoveRequest{To: 2, IDs: ids, Origin: byGeo}
	got := o.ask(policy)
	if count(got, catalog.Moved) != 3 || count(got, catalog.Deferred) != 7 {
		t.Errorf("at first: %v", got)
	}
	if got = o.ask(policy); count(got, catalog.AlreadyThere) != 3 || count(got, catalog.Deferred) != 7 {
		t.Errorf("immediately afterwards: %v", got)
	}
	// Objects that are already at the destination do not use the budget.
	clock.advance(time.Second)
	if got = o.ask(catalog.MoveRequest{To: 2, IDs: ids[:3], Origin: byGeo}); !all(got, catalog.AlreadyThere) {
		t.Errorf("for objects already at the destination: %v", got)
	}
	if got = o.ask(catalog.MoveRequest{To: 2, IDs: ids[3:], Origin: byGeo}); count(got, catalog.Moved) != 3 {
		t.Errorf("a second later: %v", got)
	}
	clock.advance(time.Hour) // at most one second's budget accumulates
	if got = o.ask(catalog.MoveRequest{To: 3, IDs: ids, Origin: byGeo}); count(got, catalog.Moved) != 3 {
		t.Errorf("an hour later: %v", got)
	}
	for _, origin := range []catalog.PlacementOrigin{byAnn, {User: "ann", Policy: "geo"}, {}} {
		if got = o.ask(catalog.MoveRequest{To: 4, IDs: ids, Origin: origin}); count(got, catalog.Deferred) != 0 {
			t.Errorf("requested by %+v: %v", origin, got)
		}
		o.ask(catalog.MoveRequest{To: 1, IDs: ids, Origin: byAnn})
	}
}

func TestMoveBudgetLimitsBytes(t *testing.T) { bubble.Test(t, testMoveBudgetLimitsBytes) }

func testMoveBudgetLimitsBytes(t *testing.T) {
	o, clock, ids := budgeted(t, catalog.MoveBudget{Bytes: 1000}, 4)
	sizes := []int64{600, 5000, 10, 10}
	policy := catalog.MoveRequest{To: 2, IDs: ids, Origin: byGeo, Bytes: sizes}
	if got := o.ask(policy); count(got, catalog.Moved) != 2 || count(got, catalog.Deferred) != 2 {
		t.Errorf("at first: %v", got)
	}
	clock.advance(2 * time.Second)
	if got := o.ask(policy); count(got, catalog.Deferred) != 2 {
		t.Errorf("while the budget recovers from the large move: %v", got)
	}
	clock.advance(3 * time.Second)
	if got := o.ask(policy); count(got, catalog.Moved) != 2 {
		t.Errorf("after the budget has recovered: %v", got)
	}
}

// A placement policy cannot move an object during the cooldown after its last move, but a user can.
func TestCooldown(t *testing.T) {
	w := newWorld(t)
	spec := tableSpec("c", false)
	spec.Table.Rules.Budget.Cooldown = time.Minute
	w.group.apply(&state.CreateTable{Request: state.RequestID{99}, Spec: spec})
	d := w.group.machine.Snapshot().Relation("public", "c")
	w.parts.install(d)
	id := idOf(t, d.ID, 1)
	began := time.Now()
	a := w.group.apply(&state.AssignLocations{At: began.UnixMicro(), Items: []catalog.LocationAssignment{{ID: id, Partition: 1, Origin: byAnn}}})[0].([]state.AssignResult)[0]
	w.put(id, a.Location)
	begin := func(to object.PartitionID, after time.Duration, origin catalog.PlacementOrigin) state.BeginMoveResult {
		c := &state.BeginMoves{To: to, IDs: []object.ID{id}, At: began.Add(after).UnixMicro(), Origin: origin}
		return w.group.apply(c)[0].([]state.BeginMoveResult)[0]
	}
	end := func(move object.LocationVersion, after time.Duration) {
		k := w.task(move)
		for k.stage < 2 {
			w.advance(k)
		}
		w.group.apply(state.NewFinishBatch(move, k.departed, "", began.Add(after).UnixMicro()))
	}
	first := begin(2, time.Second, byGeo)
	if !first.Begun {
		t.Fatalf("a new object: %+v", first)
	}
	end(first.Move, 2*time.Second)
	if got := begin(3, 50*time.Second, byGeo); got.Result != catalog.Deferred {
		t.Errorf("too early: %+v", got)
	}
	if got := begin(2, 50*time.Second, byGeo); got.Result != catalog.AlreadyThere {
		t.Errorf("to its current partition: %+v", got)
	}
	w.group.restart()
	w.newDriver()
	if got := begin(3, 61*time.Second, byGeo); got.Result != catalog.Deferred {
		t.Errorf("still too early, under a new leader: %+v", got)
	}
	byHand := begin(3, 61*time.Second, byAnn)
	if !byHand.Begun {
		t.Errorf("manual move: %+v", byHand)
	}
	end(byHand.Move, 62*time.Second)
	if got := begin(4, 122*time.Second, byGeo); !got.Begun {
		t.Errorf("later: %+v", got)
	}
}

// Repeating a request for moves that are already in flight does not use the budget again, and does not defer those
// moves.
func TestMoveBudgetIsChargedOnce(t *testing.T) { bubble.Test(t, testMoveBudgetIsChargedOnce) }

func testMoveBudgetIsChargedOnce(t *testing.T) {
	o, _, ids := budgeted(t, catalog.MoveBudget{Moves: 2}, 3)
	request := &catalog.MoveRequest{To: 2, IDs: ids, Origin: byGeo}
	w := func() *pendingMoveRequest {
		return &pendingMoveRequest{request: request, results: make([]catalog.MoveResult, 3), todo: []int{0, 1, 2}, byBatch: make(map[object.LocationVersion][]int)}
	}
	o.hold(true)
	first := w()
	if err := o.service.proposeMoves(o.ctx(), first); err != nil || first.results[2] != catalog.Deferred || len(first.byBatch) != 1 {
		t.Fatalf("%+v, %v", first, err)
	}
	again := w()
	if err := o.service.proposeMoves(o.ctx(), again); err != nil || again.results[2] != catalog.Deferred || again.results[0] != catalog.MoveUnknown || len(again.byBatch) != 1 {
		t.Errorf("again: %+v, %v", again, err)
	}
	o.hold(false)
	o.quiet()
	if got := o.ask(*request); count(got, catalog.AlreadyThere) != 2 || got[2] != catalog.Deferred {
		t.Errorf("at last: %v", got)
	}
}

// hold makes all commands to partitions fail while on is true.
func (o *oracleUnderTest) hold(on bool) {
	o.partitions.mu.Lock()
	defer o.partitions.mu.Unlock()
	o.partitions.before = nil
	if on {
		o.partitions.before = func(object.PartitionID, command.Body) error { return errInjected }
	}
}

// A placement group counts as one move, with the total size of its rows. The budget comes from the tables that
// share the placement groups.
func TestMoveBudgetForPlacementGroups(t *testing.T) { bubble.Test(t, testMoveBudgetForPlacementGroups) }

func testMoveBudgetForPlacementGroups(t *testing.T) {
	o, clock, _ := budgeted(t, catalog.MoveBudget{}, 0)
	spec := groupedSpec("chat")
	spec.Table.Rules.Budget = catalog.MoveBudget{Moves: 2, Bytes: 1000}
	d, _, err := o.cache.CreateTable(o.ctx(), spec)
	if err != nil {
		t.Fatal(err)
	}
	var ids []object.ID
	for key := range int64(4) {
		id := idOf(t, d.Placement.Group.ID, key)
		at, err := o.cache.Assign(o.ctx(), []catalog.LocationAssignment{{ID: id, Partition: 1, Origin: byAnn}})
		if err != nil {
			t.Fatal(err)
		}
		if at[0].Partition != 1 {
			t.Fatalf("placement group %d is in partition %d", key, at[0].Partition)
		}
		ids = append(ids, id)
	}
	pays := func(when string, want int) {
		t.Helper()
		paid, err := o.service.chargeBudgets(&catalog.MoveRequest{To: 2, IDs: ids, Origin: byGeo, Bytes: []int64{10, 5000, 10, 10}})
		if err != nil || len(paid) != want {
			t.Errorf("%s: %d placement groups may move, want %d, %v", when, len(paid), want, err)
		}
	}
	pays("at first", 2)
	clock.advance(2 * time.Second)
	pays("while the budget recovers from the large move", 0)
	clock.advance(4 * time.Second)
	pays("after the budget has recovered", 2)
}
