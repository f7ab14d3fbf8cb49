package state

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/compute"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

var (
	modelSeed  = flag.Uint64("model.seed", 0, "the only seed of the tests against models; 0: see -model.runs")
	modelRuns  = flag.Uint64("model.runs", 3, "number of fixed seeds of the tests against models")
	modelSteps = flag.Int("model.steps", 3000, "steps of TestModel")
)

func modelSeeds() (seeds []uint64) {
	if *modelSeed != 0 {
		return []uint64{*modelSeed}
	}
	for i := range *modelRuns {
		seeds = append(seeds, i+1)
	}
	return seeds
}

// TestModel runs random commands from clients with stale location caches against three partitions. It interleaves
// them with the steps of random moves and releases, repeats steps and commands, restarts partitions and raises
// version floors. Snapshots stay open meanwhile, and some partitions receive their state as if from a Raft snapshot.
//
// Every result must match that of a plain map (invariants 1 and 4 in ARCHITECTURE.md). At the end there must be
// exactly one copy of each object, and a replica that applies the same log must store the same bytes (invariant 5).
func TestModel(t *testing.T) {
	if testing.Short() {
		t.Skip("a long computation on one goroutine")
	}
	for _, seed := range modelSeeds() {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { runModel(t, seed, *modelSteps) })
	}
}

const modelPartitions = 3

// world simulates the partitions, the oracle and the clients' location caches, and tracks the expected contents.
type world struct {
	t          *testing.T
	rnd        *rand.Rand
	partitions map[object.PartitionID]*fixture
	version    object.LocationVersion // position in the oracle's log
	directory  map[object.ID]object.Location
	arriving   map[object.ID]bool // departed but not yet arrived
	busy       map[object.ID]bool // being moved or released
	assigned   map[object.ID]bool // has a directory entry, even if it was never created
	jobs       []*job
	history    []func() // each function resends an earlier command
	caches     [2]map[object.ID]cached
	model      map[object.ID]int
	trace      []string
	pinned     [4]*pinnedCheck
}

type cached struct {
	object.Location
	arriving bool
}

// job is a move or a release in progress.
type job struct {
	move     object.LocationVersion
	from, to object.PartitionID
	id       object.ID
	step     int
	departed *command.DepartResult
}

func runModel(t *testing.T, seed uint64, steps int) {
	w := &world{
		t: t, rnd: rand.New(rand.NewPCG(seed, 0)), partitions: make(map[object.PartitionID]*fixture), version: 100,
		directory: make(map[object.ID]object.Location), arriving: make(map[object.ID]bool), busy: make(map[object.ID]bool),
		assigned: make(map[object.ID]bool), model: make(map[object.ID]int),
	}
	for i := range w.caches {
		w.caches[i] = make(map[object.ID]cached)
	}
	for p := object.PartitionID(1); p <= modelPartitions; p++ {
		f := newFixture(t, p)
		var slots []object.HashSlot
		for s := object.HashSlot(0); s < object.NumHashSlots; s++ {
			if object.PartitionID(s%modelPartitions)+1 == p {
				slots = append(slots, s)
			}
		}
		f.do(&command.InstallSlots{Slots: slots, Version: 1})
		w.partitions[p] = f
	}
	defer func() {
		if t.Failed() {
			for _, line := range w.trace[max(0, len(w.trace)-60):] {
				t.Log(line)
			}
			t.Logf("to reproduce: go test -run TestModel ./partitions/state -model.seed=%d -model.steps=%d", seed, steps)
		}
	}()
	for range steps {
		w.step()
		w.checkSnapshot()
	}
	for _, p := range w.pinned {
		p.close()
	}
	for len(w.jobs) > 0 {
		w.advance(0)
	}
	w.finish()
}

func (w *world) note(format string, args ...any) {
	w.trace = append(w.trace, fmt.Sprintf(format, args...))
}

func (w *world) step() {
	switch n := w.rnd.IntN(100); {
	case n < 45:
		w.clientWrite()
	case n < 60:
		w.clientRead()
	case n < 68:
		w.startMove()
	case n < 88:
		if len(w.jobs) > 0 {
			w.advance(w.rnd.IntN(len(w.jobs)))
		}
	case n < 95:
		if len(w.history) > 0 {
			w.note("something is repeated")
			from := 0
			if w.rnd.IntN(4) > 0 { // prefer recent commands, which are above the floor
				from = max(0, len(w.history)-40)
			}
			w.history[from+w.rnd.IntN(len(w.history)-from)]()
		}
	case n < 96:
		w.raiseFloor()
	case n < 98:
		p := object.PartitionID(w.rnd.IntN(modelPartitions)) + 1
		w.partitions[p].build(directoryTable+object.TableID(w.rnd.IntN(2)), indexN+object.OID(w.rnd.IntN(int(lastIndex-indexN)+1)))
	default:
		p := object.PartitionID(w.rnd.IntN(modelPartitions)) + 1
		if f := w.partitions[p]; w.rnd.IntN(2) == 0 {
			w.note("p%d installs a snapshot", p)
			f.become(f)
		} else {
			w.note("restart p%d", p)
			f.reopen()
		}
	}
}

// checkSnapshot replaces or reads one of the open snapshots.
func (w *world) checkSnapshot() {
	p := &w.pinned[w.rnd.IntN(len(w.pinned))]
	if *p == nil || w.rnd.IntN(20) == 0 {
		(*p).close()
		*p = w.partitions[object.PartitionID(w.rnd.IntN(modelPartitions))+1].pinForCheck()
	}
	(*p).compare(w.randomID())
}

func (w *world) randomID() object.ID {
	return idOf(object.TableID(w.rnd.IntN(2)+1), w.rnd.IntN(12))
}

func (w *world) home(id object.ID) object.PartitionID {
	return object.PartitionID(testTableOf(w.t, id).Slot(id)%modelPartitions) + 1
}

func (w *world) nextVersion() object.LocationVersion {
	w.version++
	return w.version
}

// confirm asks the oracle for an id's location. It returns false if the id has none.
func (w *world) confirm(id object.ID) (cached, bool) {
	if l, found := w.directory[id]; found {
		return cached{l, w.arriving[id]}, true
	}
	if id.Table() == staticTable {
		return cached{Location: object.Location{Partition: w.home(id)}}, true
	}
	return cached{}, false
}

// locate returns an id's location from the node's cache, or from the oracle on a cache miss.
func (w *world) locate(node int, id object.ID) (c cached, fromCache, ok bool) {
	if c, found := w.caches[node][id]; found {
		return c, true, true
	}
	if id.Table() == staticTable {
		return cached{Location: object.Location{Partition: w.home(id)}}, false, true
	}
	c, ok = w.confirm(id)
	if ok {
		w.learn(node, id, c)
	}
	return c, false, ok
}

func (w *world) learn(node int, id object.ID, c cached) {
	if c.Version > w.caches[node][id].Version {
		w.caches[node][id] = c
	}
}

// send delivers a command once, or twice with the same command id.
func (w *world) send(p object.PartitionID, body *command.Write) *command.Result {
	f := w.partitions[p]
	body.Schema = schemaVersion
	c := f.command(body)
	c.Acknowledged = max(c.Acknowledged, 20) - 20
	first := f.entry(c)[0].(*command.Result)
	repeat := func() {
		again := f.entry(c)[0].(*command.Result)
		if outcome(again) != "expired" && outcome(again) != outcome(first) {
			w.t.Fatalf("repeated command gave %s, at first %s", outcome(again), outcome(first))
		}
	}
	if w.rnd.IntN(4) == 0 {
		repeat()
	}
	w.history = append(w.history, repeat)
	return first
}

func (w *world) clientWrite() {
	id := w.randomID()
	node := w.rnd.IntN(len(w.caches))
	n, exists := w.model[id]
	kind := command.WriteKind(w.rnd.IntN(3) + 1)
	value := w.rnd.IntN(900)
	make := func(c cached) *command.Write {
		t := command.Target{ID: id, Version: c.Version, Arriving: c.arriving}
		b := &command.Write{Kind: kind, Table: id.Table()}
		switch kind {
		case command.Create:
			t.Row = rowOf(keyOf(id), value, "s")
		case command.Update:
			b.PushdownExpr = incrementProgram()
		}
		b.Targets = []command.Target{t}
		return b
	}
	r, ok := w.execute(node, id, kind == command.Create, func(c cached) (*command.Rejection, bool, any) {
		res := w.send(c.Partition, make(c))
		return res.Rejection, len(res.Absent) > 0, res
	})
	got := "absent"
	if ok {
		got = outcome(r.(*command.Result))
	}
	want := "1"
	switch {
	case kind == command.Create && exists:
		want = "23505"
	case kind != command.Create && !exists:
		want = "absent"
	case kind == command.Create:
		w.model[id] = value
	case kind == command.Delete:
		delete(w.model, id)
	default:
		if n+1 >= 1000 {
			want = "23514"
			break
		}
		w.model[id] = n + 1
		if v := values(w.t, r.(*command.Result).Rows); v != fmt.Sprint(n+1) {
			w.t.Fatalf("update of %q gave %s, want %d", id, v, n+1)
		}
	}
	w.note("%s %s/%d: %s", kind, tableName(id), keyOf(id), got)
	if got != want {
		w.t.Fatalf("%s of %s/%d: %s, want %s", kind, tableName(id), keyOf(id), got, want)
	}
	if kind == command.Delete && got == "1" && w.rnd.IntN(3) > 0 {
		w.release(id)
	}
}

func (w *world) clientRead() {
	id := w.randomID()
	r, ok := w.execute(w.rnd.IntN(len(w.caches)), id, false, func(c cached) (*command.Rejection, bool, any) {
		chunk := w.partitions[c.Partition].read(&command.Read{Table: id.Table(),
			Targets: []command.Target{{ID: id, Version: c.Version, Arriving: c.arriving}}})
		return chunk.Rejection, len(chunk.Absent) > 0, chunk
	})
	got, want := "absent", "absent"
	if ok {
		got = chunkOutcome(w.t, r.(*command.ReadChunk))
	}
	if n, exists := w.model[id]; exists {
		want = fmt.Sprintf("%d,%d,s", keyOf(id), n)
	}
	w.note("read %s/%d: %s", tableName(id), keyOf(id), got)
	if got != want {
		w.t.Fatalf("read of %s/%d: %s, want %s", tableName(id), keyOf(id), got, want)
	}
}

// execute mimics the planner's redirect loop. ok is false if the oracle has no location for the id.
func (w *world) execute(node int, id object.ID, creating bool, try func(cached) (*command.Rejection, bool, any)) (answer any, ok bool) {
	c, fromCache, found := w.locate(node, id)
	for round := 0; ; round++ {
		if round > 40 {
			w.t.Fatalf("no response for %s/%d after %d rounds (last %v)", tableName(id), keyOf(id), round, c)
		}
		if !found {
			if !creating {
				return nil, false
			}
			c = w.assign(id)
		}
		rejection, absent, answer := try(c)
		switch {
		case rejection == nil && absent && (fromCache || id.Table() == directoryTable):
			now, stands := w.confirm(id)
			if stands && now == c {
				return answer, true
			}
			c, fromCache, found = now, false, stands
		case rejection == nil:
			return answer, true
		case rejection.Reason == command.NotArrived:
			w.advanceAll()
			c, found = w.confirm(id)
			fromCache = false
		case rejection.Reason == command.WrongPartition && !rejection.Objects[0].Location.IsZero():
			c, fromCache, found = cached{rejection.Objects[0].Location, true}, true, true
			w.learn(node, id, c)
		case rejection.Reason == command.WrongPartition:
			w.advanceAll()
			c, found = w.confirm(id)
			if fromCache = false; found {
				w.caches[node][id] = c
			} else {
				delete(w.caches[node], id)
			}
		default:
			w.t.Fatalf("rejected: %s", rejectionText(rejection))
		}
	}
}

func (w *world) assign(id object.ID) cached {
	l, found := w.directory[id]
	if !found {
		l = object.Location{Partition: object.PartitionID(w.rnd.IntN(modelPartitions)) + 1, Version: w.nextVersion()}
		w.directory[id] = l
		w.note("assign %s/%d: %v", tableName(id), keyOf(id), l)
	}
	return cached{l, w.arriving[id]}
}

func (w *world) startMove() {
	id := w.randomID()
	if w.busy[id] {
		return
	}
	c, found := w.confirm(id)
	if !found && w.rnd.IntN(3) == 0 {
		c = w.assign(id) // the client crashes before it creates the object
		found = true
	}
	to := object.PartitionID(w.rnd.IntN(modelPartitions)) + 1
	if !found || to == c.Partition {
		return
	}
	w.busy[id] = true
	w.jobs = append(w.jobs, &job{move: w.nextVersion(), from: c.Partition, to: to, id: id})
	w.note("move %s/%d from p%d to p%d@%d", tableName(id), keyOf(id), c.Partition, to, w.version)
}

func (w *world) release(id object.ID) {
	l, found := w.directory[id]
	if !found || w.busy[id] {
		return
	}
	w.busy[id] = true
	w.jobs = append(w.jobs, &job{move: w.nextVersion(), from: l.Partition, id: id})
	w.note("release %s/%d at p%d@%d", tableName(id), keyOf(id), l.Partition, w.version)
}

func (w *world) advanceAll() {
	for i := len(w.jobs) - 1; i >= 0; i-- {
		w.advance(i)
	}
}

// sendMove executes a step of a move, and records it so that it can be repeated later.
func (w *world) sendMove(p object.PartitionID, body command.Body) any {
	f := w.partitions[p]
	w.history = append(w.history, func() { f.do(body) })
	return f.do(body)
}

// advance performs the next step of a move or release, sometimes twice.
func (w *world) advance(i int) {
	j := w.jobs[i]
	done := false
	switch j.step {
	case 0:
		j.departed = w.sendMove(j.from, departs(j.move, j.to, j.id)).(*command.DepartResult)
		if j.departed.Rejection != nil {
			w.t.Fatalf("Depart was rejected: %s", rejectionText(j.departed.Rejection))
		}
		gone := j.departed.Objects[0].Gone
		w.note("%s/%d@%d departed from p%d: %v", tableName(j.id), keyOf(j.id), j.move, j.from, gone)
		if done = !gone; gone && j.to != 0 {
			w.directory[j.id] = object.Location{Partition: j.to, Version: j.move}
			w.arriving[j.id] = true
		}
	case 1:
		to, row := j.to, j.departed.Objects[0].Row
		if j.to == 0 {
			if to = w.home(j.id); j.id.Table() == directoryTable || to == j.from {
				to = 0
			}
		}
		if to != 0 {
			w.sendMove(to, &command.Arrive{Move: j.move, Objects: []command.ArrivingObject{{ID: j.id, Row: row}}})
		}
		delete(w.arriving, j.id)
		if done = j.to == 0; done {
			delete(w.directory, j.id)
			for n := range w.caches { // the oracle also pushes the deletion to caches
				if w.rnd.IntN(2) == 0 {
					delete(w.caches[n], j.id)
				}
			}
		}
		w.note("%s/%d@%d arrived at p%d", tableName(j.id), keyOf(j.id), j.move, to)
	case 2:
		w.sendMove(j.from, &command.CleanUpMove{Moves: []object.LocationVersion{j.move}})
		done = true
	}
	j.step++
	if done {
		if j.to == 0 {
			w.sendMove(j.from, &command.CleanUpMove{Moves: []object.LocationVersion{j.move}})
		}
		delete(w.busy, j.id)
		w.jobs = append(w.jobs[:i], w.jobs[i+1:]...)
	}
}

// raiseFloor raises the version floor. Like the oracle, it first releases the ids that were assigned but never
// created.
func (w *world) raiseFloor() {
	for len(w.jobs) > 0 {
		w.advance(0)
	}
	for table := directoryTable; table <= staticTable; table++ {
		for n := range 12 {
			id := idOf(table, n)
			if _, exists := w.model[id]; !exists {
				w.release(id)
			}
		}
	}
	for len(w.jobs) > 0 {
		w.advance(0)
	}
	floor := w.nextVersion()
	w.note("floor %d", floor)
	for p := object.PartitionID(1); p <= modelPartitions; p++ {
		w.partitions[p].do(&command.RaiseVersionFloor{Floor: floor})
	}
}

// finish checks that there is exactly one copy of each object, and that another replica stores the same bytes.
func (w *world) finish() {
	found := make(map[object.ID]int)
	for p := object.PartitionID(1); p <= modelPartitions; p++ {
		f := w.partitions[p]
		f.checkIndexes()
		all := content(w.t, f.space)
		sizes := make(map[object.TableID]stored.Size)
		for key, value := range all {
			switch key[0] {
			case objects.Prefix:
				id := object.ID(key[1:])
				if _, twice := found[id]; twice {
					w.t.Errorf("two copies of %s/%d", tableName(id), keyOf(id))
				}
				r := must(objects.Decode([]byte(value)))
				found[id] = numberOf(w.t, r.Row)
				s := sizes[id.Table()]
				sizes[id.Table()] = s.Plus(stored.Size{Objects: 1, Bytes: r.Size(id)})
			case stored.PrefixMarkers:
				id := object.ID(key[1:])
				s := sizes[id.Table()]
				s.Markers++
				sizes[id.Table()] = s
			}
		}
		if !maps.Equal(sizes, f.m.Sizes()) {
			w.t.Errorf("p%d: sizes are %v, counted %v", p, sizes, f.m.Sizes())
		}
		w.replay(f, all)
	}
	if !maps.Equal(found, w.model) {
		w.t.Errorf("objects: %v, want %v", found, w.model)
	}
}

// replay applies a fixture's log to another replica, with several entries per batch, and compares the stored
// contents.
func (w *world) replay(f *fixture, want map[string]string) {
	space, err := openStore(w.t).Space(f.space.Group())
	if err != nil {
		w.t.Fatal(err)
	}
	m := New(object.PartitionID(space.Group()), Limits{ExprCache: compute.NewExprCache(1, nil), ObjectCacheBytes: 16 << 10}, Events{})
	if err := m.Open(space); err != nil {
		w.t.Fatal(err)
	}
	for log := f.log; len(log) > 0; {
		n := min(len(log), 1+w.rnd.IntN(5))
		batch := space.NewBatch()
		for _, e := range log[:n] {
			if _, err := m.Apply(e, batch); err != nil {
				w.t.Fatal(err)
			}
		}
		if err := batch.Commit(storage.NoSync); err != nil {
			w.t.Fatal(err)
		}
		batch.Close()
		m.Committed(log[n-1].Index)
		log = log[n:]
	}
	if got := content(w.t, space); !maps.Equal(got, want) {
		w.t.Errorf("p%d: the replica's content differs", space.Group())
	}
}
