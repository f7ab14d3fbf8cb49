package state

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/storage"
)

// memoryGroup applies log entries to a state machine on an in-memory store.
type memoryGroup struct {
	t       testing.TB
	space   *storage.Space
	machine *Machine
	index   uint64
	clock   hlc.Counter // issues 0 until a test raises it
	// restarting is a second replica, which restarts before each of the first maxComparedEntries entries.
	restarting *memoryGroup
}

const maxComparedEntries = 100

// newGroup returns a memoryGroup with a new state machine on an in-memory store.
func newGroup(t testing.TB) *memoryGroup {
	t.Helper()
	g := newReplica(t)
	if _, isTest := t.(*testing.T); isTest {
		g.restarting = newReplica(t)
	}
	return g
}

func newReplica(t testing.TB) *memoryGroup {
	t.Helper()
	store, err := storage.Open("oracle", storage.Options{FS: storage.NewMemFS()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = store.Close() })
	space, err := store.Space(object.OracleRaftGroup)
	if err != nil {
		t.Fatal(err)
	}
	g := &memoryGroup{t: t, space: space}
	g.restart()
	return g
}

// restart replaces the state machine with a new one that is loaded from the store.
func (g *memoryGroup) restart() {
	g.t.Helper()
	g.machine = NewMachine()
	if err := g.machine.Open(g.space); err != nil {
		g.t.Fatal(err)
	}
}

// apply applies commands as one log entry and returns their results. It checks that the stored result does not depend on restarts.
func (g *memoryGroup) apply(commands ...Command) []any {
	other := g.restarting
	if other == nil || g.index >= maxComparedEntries || other.index != g.index { // some tests bypass this function
		return g.applyEntry(commands)
	}
	other.restart()
	other.clock.Raise(g.clock.Last())
	other.applyEntry(commands)
	results := g.applyEntry(commands)
	if want, got := g.contents(), other.contents(); !slices.Equal(got, want) {
		g.restarting = nil
		g.t.Errorf("entry %d (%T): a replica that has restarted differs in %.500q", g.index, commands[0],
			slices.DeleteFunc(got, func(pair string) bool { return slices.Contains(want, pair) }))
	}
	return results
}

// contents returns the stored keys with their values.
func (g *memoryGroup) contents() (pairs []string) {
	snap, err := g.space.Snapshot()
	if err == nil {
		defer snap.Close()
		err = snap.ForEach(func(key, value []byte) error {
			pairs = append(pairs, string(key)+"="+string(value))
			return nil
		})
	}
	if err != nil {
		g.t.Fatal(err)
	}
	return pairs
}

func (g *memoryGroup) applyEntry(commands []Command) []any {
	g.index++
	e := replication.Entry{Index: g.index, Term: 1, Clock: &g.clock}
	for _, c := range commands {
		e.Commands = append(e.Commands, EncodeCommand(c))
	}
	b := g.space.NewBatch()
	defer b.Close()
	results, err := g.machine.Apply(e, b)
	if err != nil {
		panic(fmt.Sprintf("apply: %v", err))
	}
	if err := b.Commit(storage.NoSync); err != nil {
		panic(fmt.Sprintf("commit: %v", err))
	}
	g.machine.Committed(g.index)
	return results
}

// world is an initialised state machine with two tables: t0 is static, and t1 uses directory entries.
type world struct {
	t     *testing.T
	group *memoryGroup
	ids   []object.ID // four ids of t0, followed by four ids of t1
}

func newWorld(t *testing.T) *world {
	w := &world{t: t, group: newGroup(t)}
	w.group.apply(initialCommand())
	for i, static := range []bool{true, false} {
		c := &CreateTable{Request: RequestID{byte(i + 1)}, Spec: tableSpec(fmt.Sprint("t", i), static)}
		table := w.group.apply(c)[0].(SchemaChangeResult).Request.Table
		for key := range int64(4) {
			w.ids = append(w.ids, idOf(t, table, key))
		}
	}
	return w
}

// directoryID returns an ID in the table that uses directory entries. staticID returns an ID in the statically
// placed table.
func (w *world) directoryID() object.ID { return w.ids[4] }

func (w *world) staticID() object.ID { return w.ids[0] }

func (w *world) assign(id object.ID, p object.PartitionID) AssignResult {
	return w.group.apply(&AssignLocations{Items: []catalog.LocationAssignment{{ID: id, Partition: p}}})[0].([]AssignResult)[0]
}

func (w *world) move(id object.ID, to object.PartitionID) BeginMoveResult {
	return w.group.apply(&BeginMoves{To: to, IDs: []object.ID{id}})[0].([]BeginMoveResult)[0]
}

func (w *world) whole(to object.PartitionID, each int, ids ...object.ID) []BeginMoveResult {
	return w.group.apply(&BeginMoves{To: to, IDs: ids, BatchSize: each})[0].([]BeginMoveResult)
}

func fourPartitions() []catalog.Partition {
	var partitions []catalog.Partition
	for p := object.PartitionID(1); p <= 4; p++ {
		partitions = append(partitions, catalog.Partition{ID: p, Replicas: []object.NodeID{"a"}})
	}
	return partitions
}

// tableSpec returns the specification of a table with a bigint key. If static is true, rows are placed by hash.
// Otherwise they have directory entries.
func tableSpec(name string, static bool) catalog.TableSpec {
	policy := "list"
	if static {
		policy = "hash"
	}
	return catalog.TableSpec{Table: &catalog.Table{
		Schema: catalog.PublicSchema, Name: name,
		Columns: []catalog.Column{
			{Name: "id", Type: datum.Int8, NotNull: true},
			{Name: "v", Type: datum.Text},
		},
		PrimaryKey: []int{0}, KeyName: name + "_pkey",
		Placement: catalog.Placement{Policy: policy, Static: static},
	}}
}

// idOf returns the ID of the row with the given key in a table.
func idOf(t testing.TB, table object.TableID, key int64) object.ID {
	t.Helper()
	b, err := datum.AppendKey(nil, datum.NewInt(key), datum.Int8)
	if err != nil {
		t.Fatal(err)
	}
	return object.NewID(table, b)
}

func newRand(seed uint64) *rand.Rand { return rand.New(rand.NewPCG(seed, 1)) }

// someone returns a sample PlacementOrigin with the given reason.
func someone(reason string) catalog.PlacementOrigin {
	return catalog.PlacementOrigin{User: "ann", Policy: "geo", Version: "1.0", Reason: reason}
}

func refOf(d *catalog.Table) catalog.TableRef {
	return catalog.TableRef{ID: d.ID, Version: d.Version, Name: d.Name}
}

// alter returns a TableChange that renames the table, adds a column and makes another column NOT NULL, which
// requires validation.
func alter(d *catalog.Table) catalog.TableChange {
	next := *d
	next.Columns = append(slices.Clone(d.Columns), catalog.Column{Name: "w", Type: d.Columns[1].Type})
	next.Columns[1].NotNull = true
	next.Name = "renamed"
	return catalog.TableChange{Base: refOf(d), Table: &next, NotNull: []int{1}}
}

// initialCommand founds a cluster with four partitions and the current format version.
func initialCommand() *InitialiseCluster {
	return &InitialiseCluster{Partitions: fourPartitions(), Cluster: catalog.Cluster{Version: format.Version}}
}
