package oracle

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/effort"
	"github.com/ssmr/ssmr/oracle/locationcache"
	"github.com/ssmr/ssmr/oracle/state"
)

var (
	randomSeed = flag.Uint64("random.seed", 0, "run only this seed; 0 runs many")
	randomRuns = flag.Uint64("random.runs", effort.Pick[uint64](15, 150), "how many seeds to run")
)

// TestSingleOwnerUnderRandomInterleavings interleaves random steps: commands from two nodes with stale caches, moves, releases,
// version floor increases, restarts and individual driver steps, including those of deposed drivers. After each
// step, it checks that every existing object has exactly one copy and that other IDs have none. Every command's
// result must match a simple map.
func TestSingleOwnerUnderRandomInterleavings(t *testing.T) {
	if testing.Short() {
		t.Skip("a long computation on one goroutine")
	}
	if *randomSeed != 0 {
		runWorld(t, *randomSeed, 600, make(map[string]int))
		return
	}
	total := make(map[string]int)
	for seed := uint64(1); seed <= *randomRuns && !t.Failed(); seed++ {
		runWorld(t, seed, 600, total)
	}
	for _, what := range []string{"created", "moved", "pinned in place", "pinned", "barred", "deferred", "not assigned"} {
		if total[what] == 0 && !t.Failed() {
			t.Errorf("nothing was %s: %v", what, total)
		}
	}
}

// world simulates a whole cluster in which the test controls every step.
type world struct {
	t       *testing.T
	rng     *rand.Rand
	group   *memoryGroup
	parts   *memoryPartitions
	driver  *driver
	nodes   []*locationcache.Cache
	ids     []object.ID
	exists  map[object.ID]bool // the model: which objects exist
	tasks   []*task            // tasks of the current driver and of deposed drivers
	history []string
	stuck   int // number of commands that never reached the object's owner
	counts  map[string]int
	pinned  map[object.ID]bool                    // the model: which objects are pinned
	placed  map[object.ID]catalog.PlacementOrigin // the model: origin of each object's latest placement
	wants   map[object.ID]wish                    // requested outcomes of the moves in flight
	closed  object.PartitionID                    // the closed partition, or 0 if all are open
	changes byte                                  // number of partition changes, for unique request IDs
}

// wish is the pin state and origin that an object should have after its move.
type wish struct {
	pinned bool
	origin catalog.PlacementOrigin
}

// task is a driver's progress through one move batch.
type task struct {
	b        state.MoveBatch
	stage    int
	departed *command.DepartResult
}

func newRand(seed uint64) *rand.Rand { return rand.New(rand.NewPCG(seed, 1)) }

func runWorld(t *testing.T, seed uint64, steps int, total map[string]int) {
	w := &world{
		t: t, rng: newRand(seed), group: newGroup(t), parts: newPartitions(4),
		exists: make(map[object.ID]bool), counts: make(map[string]int), pinned: make(map[object.ID]bool),
		placed: make(map[object.ID]catalog.PlacementOrigin), wants: make(map[object.ID]wish),
	}
	defer func() {
		if t.Failed() {
			for _, line := range w.history[max(0, len(w.history)-60):] {
				t.Log(line)
			}
			t.Logf("to reproduce: go test ./oracle -run %s -random.seed %d", t.Name(), seed)
		}
	}()
	w.parts.maximum = w.rng.IntN(3)
	w.prepare()
	for range steps {
		w.step()
		if w.check(); t.Failed() {
			return
		}
	}
	w.drain()
	w.check()
	for what, n := range w.counts {
		total[what] += n
	}
	if w.counts["created"] == 0 || w.counts["moved"] == 0 {
		t.Errorf("seed %d: nothing happened: %v", seed, w.counts)
	}
}

func (w *world) prepare() {
	w.group.apply(&state.InitialiseCluster{Partitions: fourPartitions(), Cluster: catalog.Cluster{Version: format.Version}})
	for i, static := range []bool{true, false} {
		spec := tableSpec(fmt.Sprintf("t%d", i), static)
		w.group.apply(&state.CreateTable{Request: state.RequestID{byte(i + 1)}, Spec: spec})
	}
	snap := w.group.machine.Snapshot()
	for _, table := range []string{"t0", "t1"} {
		d := snap.Relation("public", table)
		w.parts.install(d)
		for key := range int64(4) {
			w.ids = append(w.ids, idOf(w.t, d.ID, key))
		}
	}
	for s, l := range snap.Slots {
		w.parts.all[l.Partition].slots[object.HashSlot(s)] = true
	}
	w.newDriver()
	for range 2 {
		w.nodes = append(w.nodes, locationcache.New(1<<20))
	}
}

// newDriver replaces the driver with one that acts only when the test calls it.
func (w *world) newDriver() {
	s := &Service{
		cfg: ServiceConfig{MoveBatch: 512, MoveBytes: 1 << 20}, logger: slog.New(slog.DiscardHandler), machine: w.group.machine, group: w.group,
		partitions: w.parts, active: make(map[object.LocationVersion]bool),
	}
	w.driver = &driver{Service: s, ctx: context.Background()}
}

func (w *world) note(format string, args ...any) {
	w.history = append(w.history, fmt.Sprintf(format, args...))
}

func (w *world) id() object.ID              { return w.ids[w.rng.IntN(len(w.ids))] }
func (w *world) some() []object.ID          { return []object.ID{w.id(), w.id()} }
func (w *world) node() *locationcache.Cache { return w.nodes[w.rng.IntN(len(w.nodes))] }
func (w *world) target() object.PartitionID {
	return object.PartitionID(1 + w.rng.IntN(4))
}

func (w *world) step() {
	switch n := w.rng.IntN(100); {
	case n < 18:
		w.command("create", w.id())
	case n < 28:
		w.command("read", w.id())
	case n < 40:
		w.command("delete", w.id())
	case n < 50:
		w.beginMoves()
	case n < 56:
		c := &state.BeginReleases{IDs: w.some()}
		w.note("begin releases %x: %v", c.IDs, w.group.apply(c)[0])
	case n < 90:
		w.drive()
	case n < 93:
		w.floor()
	case n < 95:
		w.note("new leader")
		w.group.restart()
		w.newDriver()
	case n < 96:
		w.close()
	case n < 97:
		w.nodes[w.rng.IntN(len(w.nodes))] = locationcache.New(1 << 20)
	default:
		w.cleanUpMoves()
	}
}

// beginMoves starts moves of random objects, on behalf of either a placement policy or a user who may pin them. The
// placement policy must not move pinned objects.
func (w *world) beginMoves() {
	c := &state.BeginMoves{To: w.target(), IDs: w.some(), At: int64(1 + len(w.history))}
	if w.rng.IntN(3) > 0 {
		c.IDs, c.BatchSize = append(c.IDs, w.some()...), w.rng.IntN(3)
		c.Pin, c.Origin = catalog.PinMode(w.rng.IntN(3)), byAnn
		if c.Pin == catalog.KeepPins {
			c.Origin, c.OverBudget = byGeo, w.rng.IntN(2)
		}
		if w.rng.IntN(2) == 0 {
			for i := range c.IDs {
				c.Reasons = append(c.Reasons, fmt.Sprint("reason ", i%2))
			}
		}
	}
	answers := w.group.apply(c)[0].([]state.BeginMoveResult)
	w.note("begin moves %x to %d, pins %d: %+v", c.IDs, c.To, c.Pin, answers)
	for i, id := range c.IDs {
		a := answers[i]
		want := wish{c.Pin == catalog.Pin, c.Origin}
		if c.Reasons != nil {
			want.origin.Reason = c.Reasons[i]
		}
		if a.Begun {
			w.wants[id] = want
		}
		switch {
		case a.Begun && c.Pin == catalog.KeepPins && w.pinned[id]:
			w.t.Errorf("object %x is pinned, and a policy moves it", id)
		case a.Begun && c.To == w.closed:
			w.t.Errorf("object %x moves to partition %d, which is closed", id, c.To)
		case a.Begun && i >= len(c.IDs)-c.OverBudget:
			w.t.Errorf("object %x moved without using the move budget", id)
		case a.Result == catalog.Pinned && !w.pinned[id]:
			w.t.Errorf("object %x is not pinned", id)
		case a.Result == catalog.AlreadyThere && c.Pin != catalog.KeepPins:
			if w.pinned[id] != want.pinned {
				w.pinned[id], w.placed[id] = want.pinned, want.origin
				w.counts["pinned in place"]++
			}
		case a.Result == catalog.Pinned, a.Result == catalog.Barred, a.Result == catalog.Deferred:
			w.counts[a.Result.String()]++
		}
	}
}

// close randomly closes or opens the currently closed partition and one random partition.
func (w *world) close() {
	for _, p := range []object.PartitionID{w.closed, w.target()} {
		if p == 0 {
			continue
		}
		w.changes++
		w.closed = p * object.PartitionID(w.rng.IntN(2))
		change := catalog.PartitionChange{Partition: p, Limits: catalog.PartitionLimits{Closed: w.closed == p}}
		w.group.applySchemaChange(state.SchemaRequest{Request: state.RequestID{200, w.changes}, Partition: &change})
		w.note("partition %d closed: %v", p, w.closed == p)
	}
}

// drive executes one step of a batch, as either the current driver or a deposed one.
func (w *world) drive() {
	for _, b := range w.group.machine.Work().Batches {
		if w.rng.IntN(3) == 0 || len(w.tasks) == 0 {
			w.tasks = append(w.tasks, &task{b: b})
		}
	}
	if len(w.tasks) == 0 {
		return
	}
	i := w.rng.IntN(len(w.tasks))
	if !w.advance(w.tasks[i]) || len(w.tasks) > 12 {
		w.tasks = append(w.tasks[:i], w.tasks[i+1:]...)
	}
}

// advance executes the task's next step. It returns false when the task is finished.
func (w *world) advance(k *task) bool {
	var err error
	w.note("batch %d (%d -> %d, %x), step %d", k.b.Move, k.b.From, k.b.To, k.b.IDs, k.stage)
	switch k.stage {
	case 0:
		k.departed, _, err = w.driver.depart(&k.b)
	case 1:
		if !k.b.Release {
			err = w.driver.arrive(&k.b, k.departed)
			break
		}
		for home, ids := range w.driver.machine.DepartedByHome(&k.b, k.departed) {
			arrive := &command.Arrive{Move: k.b.Move}
			for _, id := range ids {
				arrive.Objects = append(arrive.Objects, command.ArrivingObject{ID: id})
			}
			if _, e := w.driver.execute(home, k.b.Table, arrive); e != nil {
				err = e
			}
		}
	case 2:
		live := w.driver.liveBatch(k.b.Move)()
		w.driver.finish("", &k.b, k.departed, "")
		for i, id := range k.b.IDs {
			switch gone := live && k.departed.Objects[i].Gone; {
			case gone && k.b.Release:
				w.pinned[id], w.placed[id] = false, catalog.PlacementOrigin{}
			case gone:
				w.pinned[id], w.placed[id] = w.wants[id].pinned, w.wants[id].origin
			}
		}
		w.counts["moved"]++
		return false
	}
	if err != nil {
		w.note("  refused: %v", err)
		return false
	}
	k.stage++
	return true
}

func (w *world) floor() {
	floor := w.group.apply(&state.RaiseFloor{})[0].(object.LocationVersion)
	w.note("floor %d", floor)
	for p := range object.PartitionID(4) {
		if w.rng.IntN(4) > 0 {
			_, _ = w.parts.Execute(context.Background(), p+1, &command.RaiseVersionFloor{Floor: floor})
		}
	}
}

func (w *world) cleanUpMoves() {
	for from, moves := range w.group.machine.Work().Cleanups {
		_, _ = w.parts.Execute(context.Background(), from, &command.CleanUpMove{Moves: moves})
		w.group.apply(&state.RemoveCleanedUpMoves{Moves: moves})
		w.note("settled %v", moves)
	}
}

// locate finds an object's location as the executor does, trying the node's cache first.
func (w *world) locate(n *locationcache.Cache, id object.ID) catalog.LocationInfo {
	if known, ok := n.Lookup(id); ok {
		return known
	}
	if w.static(id) {
		return catalog.LocationInfo{Location: w.home(id)}
	}
	return w.ask(n, id, false)
}

func (w *world) static(id object.ID) bool {
	return w.group.machine.Snapshot().Tables.Get(id.Table()).Placement.Static
}

func (w *world) home(id object.ID) object.Location {
	snap := w.group.machine.Snapshot()
	return object.Location{Partition: snap.Home(snap.Tables.Get(id.Table()), id).Partition}
}

// ask gets an object's location from the oracle and stores it in the node's cache.
func (w *world) ask(n *locationcache.Cache, id object.ID, confirm bool) catalog.LocationInfo {
	locations, clock, err := w.group.machine.Locate([]object.ID{id})
	if err == nil && confirm {
		err = w.driver.renewVersions(context.Background(), []object.ID{id}, locations)
	}
	if err != nil {
		w.t.Fatal(err)
	}
	l := locations[0]
	if !l.IsZero() {
		n.Learn(id, l, false, locationcache.AdmitAlways)
		return catalog.LocationInfo{Location: l}
	}
	n.Forget(id, object.LocationVersion(clock))
	if w.static(id) {
		l = w.home(id)
	}
	return catalog.LocationInfo{Location: l}
}

// command executes one command on a random node, following redirects as the executor does. It compares the result
// with the model.
func (w *world) command(kind string, id object.ID) {
	n := w.node()
	at := w.locate(n, id)
	for range 8 {
		if at.IsZero() && kind == "create" {
			answer := w.group.apply(&state.AssignLocations{Items: []catalog.LocationAssignment{{ID: id, Partition: w.target()}}})[0].([]state.AssignResult)[0]
			if answer.Disallowed {
				w.counts["not assigned"]++
			} else {
				n.Learn(id, answer.Location, false, locationcache.AdmitAlways)
			}
			at = catalog.LocationInfo{Location: answer.Location}
		}
		if at.IsZero() {
			w.answer(kind, id, false)
			return
		}
		target := command.Target{ID: id, Version: at.Version, Arriving: at.Arriving}
		p := w.parts.all[at.Partition]
		ok, awaited, elsewhere := p.owns(target)
		w.note("%s %x at %s (cached %v, arriving %v): owns %v, awaited %v, elsewhere %s", kind, id, at.Location, at.Cached, at.Arriving, ok, awaited, elsewhere)
		switch {
		case awaited:
			w.stuck++
			return
		case !ok && elsewhere.IsZero():
			at = w.ask(n, id, true)
			continue
		case !ok:
			n.Learn(id, elsewhere, true, locationcache.AdmitAlways)
			at = catalog.LocationInfo{Location: elsewhere, Arriving: true}
			continue
		}
		_, exists := p.objects[id]
		if !exists && kind != "create" && at.Cached {
			if confirmed := w.ask(n, id, true); confirmed.Location != at.Location {
				at = confirmed
				continue
			}
		}
		w.answer(kind, id, exists)
		switch {
		case kind == "create" && !exists:
			p.objects[id] = memoryObject{row: "x", version: at.Version}
			w.exists[id] = true
			w.counts["created"]++
		case kind == "delete" && exists:
			delete(p.objects, id)
			w.exists[id] = false
			if w.rng.IntN(2) == 0 {
				w.group.apply(&state.BeginReleases{IDs: []object.ID{id}})
			}
		}
		return
	}
	w.stuck++
}

func (w *world) answer(kind string, id object.ID, exists bool) {
	if w.exists[id] != exists {
		w.t.Errorf("%s of %x: got exists=%v, want %v", kind, id, exists, w.exists[id])
	}
}

// check verifies that each existing object has exactly one copy and that other IDs have none. It also checks the
// placement history of one object per call.
func (w *world) check() {
	w.checkPlaces(w.ids[len(w.history)%len(w.ids)])
	for _, id := range w.ids {
		copies := len(w.parts.copies(id))
		if w.parts.inTransit(id) {
			copies++
		}
		want := 0
		if w.exists[id] {
			want = 1
		}
		if copies != want {
			w.t.Errorf("object %x: %d copies, exists=%v", id, copies, w.exists[id])
		}
	}
}

// checkPlaces compares an object's placement history with the model. The history must end at the object's current
// location, each event must continue from the previous one, and the history must exist only as long as the
// directory entry does.
func (w *world) checkPlaces(id object.ID) {
	places, err := w.group.machine.History(id)
	at, _, err2 := w.group.machine.Locate([]object.ID{id})
	_, past, err3 := w.group.space.Get(nil, append([]byte{placementHistoryPrefix}, id...))
	if err != nil || err2 != nil || err3 != nil {
		w.t.Fatal(err, err2, err3)
	}
	n := len(places)
	if (n > 0) != (at[0].Partition != 0) || past != (n > 1) || n > state.MaxPastPlacements+1 {
		w.t.Errorf("object %x at %v has %d history entries, older ones %v", id, at[0], n, past)
	}
	if pinned := n > 0 && places[n-1].Pinned; pinned != w.pinned[id] {
		w.t.Errorf("object %x is pinned: %v, history: %+v", id, w.pinned[id], places)
	}
	if n > 0 && places[n-1].PlacementOrigin != w.placed[id] {
		w.t.Errorf("object %x was placed by %+v, history: %+v", id, w.placed[id], places)
	}
	for i, p := range places {
		if i > 0 && p.From != places[i-1].To || i == n-1 && p.To != at[0].Partition {
			w.t.Errorf("object %x at %v: the history is not contiguous: %+v", id, at[0], places)
		}
	}
}

// drain finishes all batches in flight. It then checks that every object can be found, both from an empty cache and
// from the stale caches.
func (w *world) drain() {
	for range 20 {
		for _, b := range w.group.machine.Work().Batches {
			k := &task{b: b}
			for w.advance(k) {
			}
		}
	}
	w.cleanUpMoves()
	if left := w.group.machine.Work(); len(left.Batches) > 0 || len(left.Cleanups) > 0 {
		w.t.Errorf("batches are left: %+v", left)
	}
	for _, id := range w.ids {
		w.checkPlaces(id)
	}
	w.nodes = append(w.nodes, locationcache.New(1<<20))
	w.stuck = 0
	for range 4 {
		for _, id := range w.ids {
			w.command("read", id)
		}
	}
	if w.stuck > 0 {
		w.t.Errorf("%d objects could not be found although no move was in flight", w.stuck)
	}
}
