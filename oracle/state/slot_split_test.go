package state

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
)

// newSplitWorld returns a world whose partitions 1 and 2 are in Raft group 0, and 3 and 4 in Raft group 1. It has a
// static table unless empty is set.
func newSplitWorld(t *testing.T, wanted int, empty bool) *world {
	w, partitions := &world{t: t, group: newGroup(t)}, fourPartitions()
	partitions[2].RaftGroup, partitions[3].RaftGroup = 1, 1
	replicas := []catalog.Replica{{Node: "a", State: catalog.ReplicaActive}}
	w.group.apply(&InitialiseCluster{Partitions: partitions, Cluster: catalog.Cluster{
		Version:  format.Version,
		Revision: 1, Settings: catalog.DefaultClusterSettings(wanted), Nodes: []catalog.Node{{Name: "a", State: catalog.NodeActive}},
		RaftGroups: []catalog.RaftGroup{{ID: 0, Replicas: replicas}, {ID: 1, Replicas: replicas}},
	}})
	if !empty {
		table := w.schemaChange(&CreateTable{Request: RequestID{1}, Spec: tableSpec("t", true)}).Request.Table
		for key := range int64(64) {
			w.ids = append(w.ids, idOf(t, table, key))
		}
	}
	w.finishJobs()
	return w
}

func (w *world) schemaChange(c Command) SchemaChangeResult {
	return w.group.apply(c)[0].(SchemaChangeResult)
}

func (w *world) finishJobs() {
	for len(w.group.machine.st.jobs) > 0 {
		j := w.group.machine.Work().Jobs[0]
		w.group.apply(&AdvanceJob{Job: j.ID, From: j.Phase})
	}
}

func (w *world) split() *catalog.SlotSplit { return w.group.machine.Snapshot().Cluster.SlotSplit }

func (w *world) beginSplit(source object.PartitionID) bool {
	w.group.apply(&BeginSlotSplit{Source: source, New: w.group.machine.Snapshot().Layout() + 1})
	return w.split() != nil
}

func (w *world) pinnedSlots() *catalog.SlotSet {
	pinned, err := w.group.machine.PinnedSlots(w.t.Context(), w.group.machine.Snapshot())
	if err != nil {
		w.t.Fatal(err)
	}
	return &pinned
}

// advanceSplit ends the current phase as the driver would.
func (w *world) advanceSplit() {
	s := w.split()
	c := &AdvanceSlotSplit{New: s.New, From: s.Phase}
	if s.Phase == catalog.SplitDraining {
		c.Slots = ChooseSlots(w.group.machine.Snapshot(), w.pinnedSlots(), s.Source)
	}
	w.group.apply(c, c)
}

// splitAll adds all missing partitions and returns the number of slots of each partition.
func (w *world) splitAll() map[object.PartitionID]int {
	for w.group.machine.st.needsPartition() {
		if !w.beginSplit(SplitSources(w.group.machine.Snapshot())[0]) {
			w.t.Fatal("the split did not begin")
		}
		for range 3 {
			w.advanceSplit()
			w.group.restart()
		}
	}
	slots := make(map[object.PartitionID]int)
	for _, l := range w.group.machine.Slots() {
		slots[l.Partition]++
	}
	return slots
}

// homedAt returns an id of the static table whose home is p.
func (w *world) homedAt(p object.PartitionID) object.ID {
	return w.ids[slices.IndexFunc(w.ids, func(id object.ID) bool { return w.group.machine.Home(id) == p })]
}

func (w *world) swap(edit func(*catalog.Cluster)) SwapClusterResult {
	next := w.group.machine.Snapshot().Cluster.Clone()
	next.Revision++
	edit(next)
	return w.group.apply(&SwapCluster{Next: *next})[0].(SwapClusterResult)
}

func TestSplitsSpreadSlots(t *testing.T) {
	for _, test := range []struct {
		partitions, least, most int
		empty                   bool
	}{
		{5, 512, 1024, false}, {7, 512, 1024, false}, {8, 512, 512, false}, {12, 341, 342, false}, {16, 256, 256, false},
		{30, 128, 147, false}, {5, 819, 820, true},
	} {
		slots := slices.Sorted(maps.Values(newSplitWorld(t, test.partitions, test.empty).splitAll()))
		if len(slots) != test.partitions || slots[0] != test.least || slots[len(slots)-1] != test.most {
			t.Errorf("%+v: the partitions have %v slots", test, slots)
		}
	}
}

// The slots of a cluster without tables are spread again only if no partition can have a table, and no table is created
// until the partitions have them.
func TestSpreadingSlotsExcludesTables(t *testing.T) {
	txn := object.TransactionID{Node: "a", Incarnation: 1, Sequence: 1}
	claim := &claimForCatalogTxn{Request: RequestID{2}, Claim: ClaimRequest{Txn: txn, First: true, OIDs: 1}}
	w := newSplitWorld(t, 5, true)
	w.schemaChange(claim)
	if slots := w.splitAll(); slots[5] != 512 {
		t.Errorf("with a catalog transaction, the partitions have %v slots", slots)
	}
	w = newSplitWorld(t, 5, true)
	w.splitAll()
	w.swap(func(c *catalog.Cluster) { c.Settings.Partitions = 6 })
	create := &CreateTable{Request: RequestID{3}, Spec: tableSpec("t", true)}
	if !w.schemaChange(create).Busy || !w.schemaChange(claim).Busy || w.beginSplit(1) {
		t.Error("a table or a partition can be added before the partitions have their slots")
	}
	if w.finishJobs(); !w.schemaChange(create).Request.Created {
		t.Error("the table was not created")
	}
}

// The new partition appears together with its slots, and has the options that its source has at that time.
func TestNewPartitionInheritsFromSource(t *testing.T) {
	w := newSplitWorld(t, 5, false)
	w.beginSplit(3)
	w.advanceSplit()
	limits := catalog.PartitionLimits{Labels: map[string]string{"tier": "gold"}, Closed: true}
	w.schemaChange(&changePartition{Request: RequestID{2}, Change: catalog.PartitionChange{Partition: 3, Limits: limits}})
	before := w.group.machine.Snapshot()
	w.advanceSplit()
	after, err := DiffCatalogs(before, w.group.machine.Snapshot()).Apply(before)
	if err != nil || before.Layout() != 4 || after.Layout() != 5 {
		t.Fatalf("the catalog went from %v to %v (%v)", before.Partitions, after.Partitions, err)
	}
	if p := after.Partition(5); p.RaftGroup != 1 || !p.PartitionLimits.Equal(&limits) || !slices.Equal(p.Replicas, []object.NodeID{"a"}) {
		t.Errorf("the new partition is %+v", p)
	}
	for i, l := range after.Slots {
		if slices.Contains(w.split().Slots, object.HashSlot(i)) != (l.Partition == 5) || l != before.Slots[i] && before.Slots[i].Partition != 3 {
			t.Fatalf("slot %d went from %v to %v", i, before.Slots[i], l)
		}
	}
}

// A split waits for the moves that change its source, and holds back new ones until it has ended.
func TestSlotSplitExcludesMoves(t *testing.T) {
	w := newSplitWorld(t, 5, false)
	own, other, away := w.homedAt(1), w.homedAt(2), w.homedAt(1)
	for _, id := range w.ids {
		if w.group.machine.Home(id) == 1 {
			away = id
		}
	}
	move := w.move(away, 3).Move
	w.beginSplit(1)
	for _, next := range []Command{&FinishBatch{Move: move, Outcomes: []MoveOutcome{OutcomeDeparted}}, &RemoveCleanedUpMoves{Moves: []object.LocationVersion{move}}} {
		if w.advanceSplit(); w.group.machine.SplitDrained() || w.split().Phase != catalog.SplitDraining {
			t.Fatalf("the split did not wait for %T", next)
		}
		w.group.apply(next)
	}
	for range 3 {
		pin := w.group.apply(&BeginMoves{To: 1, IDs: []object.ID{w.homedAt(1)}, Pin: catalog.Pin})[0].([]BeginMoveResult)[0]
		if !w.move(w.homedAt(1), 2).Busy && w.homedAt(1) != away || !w.move(other, 1).Busy || !pin.Busy {
			t.Fatalf("a move or a pin has started in phase %q", w.split().Phase)
		}
		if w.group.machine.Home(away) == 1 && w.group.apply(&BeginReleases{IDs: []object.ID{away}})[0] != 0 {
			t.Fatalf("a release has started in phase %q", w.split().Phase)
		}
		if !w.move(w.homedAt(3), 4).Begun && w.split().Phase == catalog.SplitDraining {
			t.Fatal("a move between other partitions has to wait")
		}
		w.advanceSplit()
	}
	if w.split() != nil || !w.move(own, 2).Begun {
		t.Errorf("after the split %+v, moves still wait", w.split())
	}
}

func TestPinnedObjectsKeepTheirSlots(t *testing.T) {
	w := newSplitWorld(t, 16, false)
	homes := make(map[object.ID]object.PartitionID)
	for _, id := range w.ids {
		homes[id] = w.group.machine.Home(id)
		w.group.apply(&BeginMoves{To: homes[id], IDs: []object.ID{id}, Pin: catalog.Pin})
	}
	if slots := slices.Sorted(maps.Values(w.splitAll())); slots[0] != 256 || slots[15] != 256 {
		t.Errorf("the partitions have %v slots", slots)
	}
	for id, home := range homes {
		if now := w.group.machine.Home(id); now != home {
			t.Errorf("the home of a pinned object went from partition %d to %d", home, now)
		}
	}
}

// An object that a policy has moved to its home keeps its history. A split takes it along with its slot.
func TestPolicyMoveToHomeKeepsHistory(t *testing.T) {
	w := newSplitWorld(t, 16, false)
	m := w.group.machine
	ids := slices.DeleteFunc(slices.Clone(w.ids), func(id object.ID) bool { return m.Home(id) != 1 })
	moveAll := func(to object.PartitionID, origin catalog.PlacementOrigin) {
		move := w.group.apply(&BeginMoves{To: to, IDs: ids, Origin: origin})[0].([]BeginMoveResult)[0].Move
		w.group.apply(&FinishBatch{Move: move, Outcomes: slices.Repeat([]MoveOutcome{OutcomeDeparted}, len(ids))}, &RemoveCleanedUpMoves{Moves: []object.LocationVersion{move}})
	}
	moveAll(2, catalog.PlacementOrigin{Policy: "colocate", Reason: "away"})
	moveAll(1, catalog.PlacementOrigin{Policy: "colocate", Reason: "back"})
	w.beginSplit(1)
	w.advanceSplit()
	w.advanceSplit()
	for _, back := range []bool{false, false, true} {
		if err := m.PinnedCommands(t.Context(), w.split(), back, func(c *MovePinned) error { w.group.apply(c); return nil }); err != nil {
			t.Fatal(err)
		}
	}
	w.advanceSplit()
	taken := 0
	for _, id := range ids {
		want := []string{"away", "back"}
		if m.Home(id) != 1 {
			want, taken = append(want, "the partition was split"), taken+1
		}
		history, err := m.History(id)
		if err != nil || !slices.EqualFunc(history, want, func(e catalog.PlacementEvent, reason string) bool { return e.Reason == reason && !e.Pinned }) ||
			history[len(history)-1].To != m.Home(id) {
			t.Errorf("the history of an object with home %d is %+v (%v)", m.Home(id), history, err)
		}
	}
	if taken == 0 || len(m.Work().Batches) > 0 {
		t.Errorf("the split took %d objects, and started the moves %+v", taken, m.Work().Batches)
	}
}

// If too many slots have pinned objects, those objects go with their slots and then move back, also to a closed
// partition. Objects that were moved or unpinned meanwhile do not.
func TestPinnedObjectsReturnAfterSplit(t *testing.T) {
	w := newSplitWorld(t, 5, false)
	m, table := func() *Machine { return w.group.machine }, w.group.machine.Table(w.staticID().Table())
	var ids []object.ID
	for key := range int64(20_000) {
		if id := idOf(t, table.ID, key); m().Home(id) == 1 {
			ids = append(ids, id)
		}
	}
	for some := range slices.Chunk(ids, 1000) {
		w.group.apply(&BeginMoves{To: 1, IDs: some, Pin: catalog.Pin})
	}
	w.beginSplit(1)
	w.advanceSplit()
	w.advanceSplit()
	s := w.split()
	if len(s.Slots) != 512 {
		t.Fatalf("the new partition has %d slots", len(s.Slots))
	}
	movePinned := func(back bool) (done bool) {
		done = true
		if err := m().PinnedCommands(t.Context(), s, back, func(c *MovePinned) error {
			done = w.group.apply(c, c)[1].(bool) && done
			return nil
		}); err != nil {
			t.Fatal(err)
		}
		w.group.restart()
		return done
	}
	expect := func(what string, want func(object.ID) object.PartitionID) {
		for _, id := range ids {
			if l, _, err := m().Locate([]object.ID{id}); err != nil || cmp.Or(l[0].Partition, m().Home(id)) != want(id) {
				t.Fatalf("%s: an object with home %d is at %v (%v)", what, m().Home(id), l, err)
			}
		}
	}
	finishMoves := func() {
		for _, b := range m().Work().Batches {
			w.group.apply(&FinishBatch{Move: b.Move, Outcomes: slices.Repeat([]MoveOutcome{OutcomeDeparted}, len(b.IDs))})
		}
	}
	movePinned(false)
	expect("after the switch", m().Home)

	left := slices.DeleteFunc(slices.Clone(ids), func(id object.ID) bool { return m().Home(id) != 5 })
	unpinned, moved := left[0], left[1]
	w.group.apply(&BeginMoves{To: 5, IDs: []object.ID{unpinned}, Pin: catalog.Unpin}, &BeginMoves{To: 2, IDs: []object.ID{moved}, Pin: catalog.Pin})
	w.schemaChange(&changePartition{Request: RequestID{2}, Change: catalog.PartitionChange{Partition: 1, Limits: catalog.PartitionLimits{Closed: true}}})
	if movePinned(true) {
		t.Error("the return has not waited for a move in flight")
	}
	for range 2 { // a new leader repeats both commands
		finishMoves()
		if !movePinned(false) || !movePinned(true) {
			t.Fatal("the return has not begun")
		}
	}
	expect("after the return", func(id object.ID) object.PartitionID {
		return cmp.Or(map[object.ID]object.PartitionID{unpinned: 5, moved: 2}[id], 1)
	})
	w.advanceSplit()
	if r := w.move(left[2], 3); r.Result != catalog.Pinned {
		t.Errorf("an object that has returned is not pinned: %+v", r)
	}
}

// A schema change runs during a split, but repeats a phase that has missed the new partition. A change of placement and
// a split wait for each other.
func TestSlotSplitWithSchemaChanges(t *testing.T) {
	w := newSplitWorld(t, 6, false)
	table := func() *catalog.Table { return w.group.machine.Table(w.staticID().Table()) }
	w.beginSplit(1)
	w.advanceSplit()
	job := w.schemaChange(&alterTable{Request: RequestID{2}, Change: alter(table())}).Request.Job
	w.advanceSplit()
	if w.group.apply(&AdvanceJob{Job: job, From: PhaseFence, Layout: 4}); !w.group.machine.JobInPhase(job, PhaseFence) {
		t.Error("the job has advanced without fencing the new partition")
	}
	if w.group.apply(&AdvanceJob{Job: job, From: PhaseFence, Layout: 5}); !w.group.machine.JobInPhase(job, PhaseVerify) {
		t.Error("the job has not advanced")
	}
	w.finishJobs()

	next := *table()
	next.Placement = catalog.Placement{Policy: "list"}
	replace := &alterTable{Request: RequestID{3}, Change: catalog.TableChange{Base: refOf(table()), Table: &next}}
	if !w.schemaChange(replace).Busy {
		t.Fatal("the placement has changed during a split")
	}
	w.advanceSplit()
	if r := w.schemaChange(replace); r.Request.Job == 0 || w.beginSplit(2) {
		t.Fatalf("change of placement %+v, split %+v", r, w.split())
	}
	if w.finishJobs(); !w.beginSplit(2) {
		t.Error("the split did not begin")
	}
}

func TestSlotSplitExcludesRaftGroupSplit(t *testing.T) {
	w := newSplitWorld(t, 6, false)
	splitGroup := func(g int, p object.PartitionID) SwapClusterResult {
		return w.swap(func(c *catalog.Cluster) {
			c.RaftGroups[g].Epoch++
			c.RaftGroups[g].Split = &catalog.RaftGroupSplit{Child: object.RaftGroupID(2 + g), Partitions: []object.PartitionID{p}}
		})
	}
	w.beginSplit(1)
	if r := splitGroup(1, 3); !r.Swapped {
		t.Fatalf("another Raft group: %v", r.Err)
	}
	for range 3 {
		if splitGroup(0, 2).Swapped || w.swap(func(c *catalog.Cluster) { c.SlotSplit = nil }).Swapped {
			t.Fatalf("the cluster record has changed in phase %q", w.split().Phase)
		}
		w.swap(func(c *catalog.Cluster) { c.Settings.Partitions = 1 })
		if n := w.group.machine.Snapshot().Cluster.Settings.Partitions; n != 5 {
			t.Fatalf("the setting is %d in phase %q", n, w.split().Phase)
		}
		w.advanceSplit()
	}
	if w.beginSplit(2) {
		t.Error("a split has begun although the cluster has enough partitions")
	}
	if w.swap(func(c *catalog.Cluster) { c.Settings.Partitions = 6 }); w.beginSplit(4) || !w.beginSplit(2) {
		t.Errorf("the split is %+v", w.split())
	}
}

// A split of a Raft group cannot be cancelled, so the oracle accepts only one that its leader can execute.
func TestInvalidRaftGroupSplits(t *testing.T) {
	split := func(g int, child object.RaftGroupID, partitions ...object.PartitionID) func(*catalog.Cluster) {
		return func(c *catalog.Cluster) {
			c.RaftGroups[g].Epoch++
			c.RaftGroups[g].Split = &catalog.RaftGroupSplit{Child: child, Partitions: partitions}
		}
	}
	w := newSplitWorld(t, 4, false)
	if r := w.swap(split(0, 2, 2)); !r.Swapped {
		t.Fatal(r.Err)
	}
	for i, test := range []struct {
		edit func(*catalog.Cluster)
		want string
	}{
		{split(1, 0, 3), "already exists"},
		{split(1, 2, 3), "no other split uses"},
		{split(1, 3), "distinct partitions"},
		{split(1, 3, 3, 3), "distinct partitions"},
		{split(1, 3, 1), "another Raft group"},
		{split(1, 3, 9), "another Raft group"},
		{split(0, 3, 2), "cancelled"},
		{split(0, 2, 1), "cancelled"},
		{func(c *catalog.Cluster) { c.RaftGroups[0].Epoch, c.RaftGroups[0].Split = 9, nil }, "cancelled"},
		{func(c *catalog.Cluster) { split(1, 3, 3)(c); c.RaftGroups[1].Epoch-- }, "without a new epoch"},
		{func(c *catalog.Cluster) { c.RaftGroups[0].Replicas[0].State = catalog.ReplicaAdding }, "two operations"},
	} {
		if r := w.swap(test.edit); r.Err == nil || !strings.Contains(r.Err.Message, test.want) {
			t.Errorf("edit %d: got %+v, want %q", i, r, test.want)
		}
	}
	if r := w.swap(func(c *catalog.Cluster) { c.CompleteSplit(0, 2) }); !r.Swapped {
		t.Fatal(r.Err)
	}
	if snap := w.group.machine.Snapshot(); snap.Partition(1).RaftGroup != 0 || snap.Partition(2).RaftGroup != 2 {
		t.Errorf("the partitions are %+v", snap.Partitions)
	}
}

func TestSlotSplitsAndDatabases(t *testing.T) {
	w := newSplitWorld(t, 4, true)
	w.swap(func(c *catalog.Cluster) {
		c.Settings.Partitions, c.SlotRequest = 5, &catalog.SlotRequest{New: 5, Slots: []object.HashSlot{2}}
	})
	slots := w.splitAll()
	snap := *w.group.machine.Snapshot()
	if slots[5] != 1 || snap.SlotPartition(2) != 5 {
		t.Errorf("the requested slot is in partition %d, and the partitions have %v slots", snap.SlotPartition(2), slots)
	}
	const last = object.NumHashSlots - 1
	snap.PutDefinition(&catalog.Definition{OID: catalog.FirstOID, Class: catalog.DatabaseClass, Name: "shop", Slot: last})
	if leaving := catalog.NewSlotSet(ChooseSlots(&snap, new(catalog.SlotSet), snap.SlotPartition(last))); leaving.Has(last) {
		t.Error("an ordinary split takes the slot of a database")
	}
}
