package main

import (
	"fmt"
	"sync/atomic"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/storage"
	oraclestate "github.com/ssmr/ssmr/oracle/state"
	"github.com/ssmr/ssmr/partitions/state"
)

// tables holds the two tables of the simulation, one with directory placement and one with static placement. Both
// have the columns (id integer primary key, v text), and v holds a list of numbers. If the plan uses placement
// groups, the tables also have a column g that identifies the group, and the primary key is (g, id).
type tables struct {
	directory, static *catalog.Table
	slots             []object.Location
}

func (w *world) table(k int) *catalog.Table {
	if w.keys[k].Static {
		return w.tables.static
	}
	return w.tables.directory
}

// id returns the object ID for key k.
func (w *world) id(k int) object.ID {
	var key []byte
	if w.plan.Group > 0 {
		key = appendInt(key, k/placementGroupRows)
	}
	return object.NewID(w.table(k).ID, appendInt(key, k))
}

// placementGroupRows is the number of keys in a placement group.
const placementGroupRows = 4

func appendInt(key []byte, n int) []byte {
	key, err := datum.AppendKey(key, datum.NewInt(int64(n)), datum.Int4)
	if err != nil {
		panic(err)
	}
	return key
}

// directoryID returns the ID under which the directory stores the location of key k.
func (w *world) directoryID(k int) object.ID { return w.table(k).DirectoryID(w.id(k)) }

// keyOf returns the key for an object ID.
func (w *world) keyOf(id object.ID) int {
	types := w.tables.static.KeyTypes()
	list, err := datum.DecodeKey([]byte(id.Key()), types)
	if err != nil || len(list) != len(types) {
		w.fail("unknown object ID %x", string(id))
		return 0
	}
	return int(list[len(list)-1].Int())
}

func (w *world) row(k int, list string) []byte {
	values := []datum.Datum{datum.NewInt(int64(k)), datum.NewText(list)}
	if w.plan.Group > 0 {
		values = append(values, datum.NewInt(int64(k/placementGroupRows)))
	}
	return datum.AppendRow(nil, values)
}

// programs holds the encoded pushed-down expressions that the statements use.
var programs = struct{ read, append []byte }{
	read: command.EncodePushdownExpr(&command.PushdownExpr{Project: []expr.Expr{columnID, columnV}, KeyOrder: true}),
	append: command.EncodePushdownExpr(&command.PushdownExpr{
		Set:     []command.Assignment{{Column: 1, Value: operator("||", columnV, expr.NewParam(0, datum.Text))}},
		Project: []expr.Expr{columnID},
	}),
}

var (
	columnID = expr.NewColumn(0, datum.Int4, "id")
	columnV  = expr.NewColumn(1, datum.Text, "v")
)

func operator(op string, left, right expr.Expr) expr.Expr {
	e, err := expr.NewOperator(op, left, right)
	if err != nil {
		panic(err)
	}
	return e
}

// spaces allocates storage space IDs that are unique within the process, because runs share stores.
var spaces atomic.Uint32

// newWorld sets up a cluster with its partitions, tables and permanent objects.
func newWorld(p *plan, store *storage.Store) *world {
	w := &world{plan: p, store: store, keys: p.Keys, eventCounts: make(map[string]int)}
	for n := range p.Nodes {
		node := &node{w: w, n: n, name: object.NodeID(fmt.Sprintf("n%d", n+1))}
		node.rng = w.random(string(node.name))
		node.start()
		w.nodes = append(w.nodes, node)
	}
	for g := range p.Partitions + 1 {
		w.addRaftGroup(object.RaftGroupID(g))
	}
	w.bootstrap()
	for k := range w.keys {
		if w.keys[k].Permanent {
			w.create(k)
		}
	}
	return w
}

// addRaftGroup adds a Raft group with two replicas.
func (w *world) addRaftGroup(id object.RaftGroupID) {
	g := &raftGroup{w: w, id: id, rng: w.random(fmt.Sprintf("group %d", id)), term: 1}
	g.machine = func(r *replica) stateMachine {
		if id == object.OracleRaftGroup {
			return oraclestate.NewMachine()
		}
		return state.New(object.PartitionID(id), state.Limits{PlacementGroupObjects: w.plan.Group}, state.Events{Arrived: r.wakeArrived})
	}
	for i := range 2 {
		r := &replica{g: g, node: w.nodes[(int(id)+i)%len(w.nodes)]}
		r.createSpace()
		if w.plan.SlotSplits > 0 {
			r.addedSpace = w.newSpace()
		}
		g.replicas = append(g.replicas, r)
		r.open()
	}
	g.leader = g.replicas[0]
	g.leader.ready = true
	w.raftGroups = append(w.raftGroups, g)
}

// applyNow applies a command on all replicas immediately. It is used for setup, before simulated time starts.
func (g *raftGroup) applyNow(encoded []byte) any {
	var outcome any
	g.inFlight = []*proposal{{command: encoded, reply: func(v any, err error) { outcome = v }}}
	e := logEntry{term: g.term, commands: [][]byte{encoded}}
	g.log = append(g.log, e)
	g.inFlight[0].index = uint64(len(g.log))
	g.waiting, g.inFlight = g.inFlight, nil
	for _, r := range g.replicas {
		for r.applied < uint64(len(g.log)) && g.w.failure == nil {
			r.step()
		}
	}
	return outcome
}

func (w *world) oracleGroup() *raftGroup { return w.raftGroups[0] }

func (w *world) partition(p object.PartitionID) *raftGroup { return w.raftGroups[p] }

// command applies a command on a partition during setup.
func (w *world) command(p object.PartitionID, body command.Body) any {
	encoded, sequence := w.nodes[0].command(p, body)
	w.nodes[0].sessionFor(p).end(sequence)
	return w.partition(p).applyNow(encoded)
}

// bootstrap registers the partitions with the oracle, creates the tables, and installs them in the partitions.
func (w *world) bootstrap() {
	var partitions []catalog.Partition
	for _, g := range w.raftGroups[1:] {
		partitions = append(partitions, catalog.Partition{ID: object.PartitionID(g.id), Replicas: []object.NodeID{"n1"}})
	}
	o := w.oracleGroup()
	record := catalog.Cluster{Version: format.Version, Settings: catalog.ClusterSettings{Partitions: len(partitions) + w.plan.SlotSplits}}
	o.applyNow(oraclestate.EncodeCommand(&oraclestate.InitialiseCluster{Partitions: partitions, Cluster: record}))
	machine := o.leader.machine.(*oraclestate.Machine)
	create := func(spec *catalog.Table) *catalog.Table {
		c := &oraclestate.CreateTable{Request: oraclestate.RequestID{byte(len(spec.Name))}, Spec: catalog.TableSpec{Table: spec}}
		id := o.applyNow(oraclestate.EncodeCommand(c)).(oraclestate.SchemaChangeResult).Request.Table
		t := machine.Snapshot().Tables.Get(id)
		if t == nil {
			panic("the oracle did not create the table")
		}
		return t
	}
	make := func(name string, static bool) *catalog.Table {
		spec := &catalog.Table{
			Schema: catalog.PublicSchema, Name: name, KeyName: name + "_pkey", PrimaryKey: []int{0}, Placement: catalog.Placement{Policy: name, Static: static},
			Columns: []catalog.Column{{Name: "id", Type: datum.Int4, NotNull: true}, {Name: "v", Type: datum.Text}},
			Indexes: []catalog.Index{{Name: name + "_v", Method: "btree", Keys: []catalog.IndexKey{{Column: 1, Type: datum.Text}}, Reads: []int{1}}},
		}
		if w.plan.Group > 0 {
			spec.Columns = append(spec.Columns, catalog.Column{Name: "g", Type: datum.Int4, NotNull: true})
			spec.PrimaryKey, spec.Placement.Columns, spec.Placement.Group = []int{2, 0}, []int{0}, catalog.PlacementGroup{Name: name, Columns: 1}
		}
		return create(spec)
	}
	w.tables.directory, w.tables.static = make("directory", false), make("hash", true)
	if w.plan.Reference {
		w.reference.table = create(referenceTableSpec())
	}
	w.tables.slots = machine.Snapshot().Slots
	for _, n := range w.nodes {
		n.catalog = machine.Snapshot()
	}
	if w.plan.SlotSplits > 0 { // splits wait until the partitions have their first slots
		first := machine.Work().Jobs[0]
		o.applyNow(oraclestate.EncodeCommand(&oraclestate.AdvanceJob{Job: first.ID, From: first.Phase}))
	}
	for _, g := range w.raftGroups[1:] {
		p := object.PartitionID(g.id)
		slots := &command.InstallSlots{Version: w.tables.slots[0].Version}
		for s, l := range w.tables.slots {
			if l.Partition == p {
				slots.Slots = append(slots.Slots, object.HashSlot(s))
			}
		}
		w.command(p, slots)
		w.command(p, &command.InstallTable{Table: w.tables.directory})
		w.command(p, &command.InstallTable{Table: w.tables.static})
		if w.plan.Reference {
			w.command(p, &command.InstallTable{Table: w.reference.table})
		}
	}
}

// home returns the partition that static placement assigns to key k before any slot split.
func (w *world) home(k int) object.PartitionID {
	return w.tables.slots[w.table(k).Slot(w.id(k))].Partition
}

// create creates a permanent object with an empty list.
func (w *world) create(k int) {
	id := w.id(k)
	at := object.Location{Partition: w.home(k)}
	if !w.keys[k].Static {
		to := object.PartitionID(1 + k%w.plan.Partitions)
		assign := &oraclestate.AssignLocations{Items: []catalog.LocationAssignment{{ID: w.directoryID(k), Partition: to}}}
		at = w.oracleGroup().applyNow(oraclestate.EncodeCommand(assign)).([]oraclestate.AssignResult)[0].Location
	}
	t := w.table(k)
	r := w.command(at.Partition, &command.Write{
		Kind: command.Create, Table: t.ID, Schema: t.Version,
		Targets: []command.Target{{ID: id, Version: at.Version, Row: w.row(k, "")}},
	}).(*command.Result)
	if r.Affected != 1 {
		w.fail("object %d was not created: %+v", k, r)
	}
}
