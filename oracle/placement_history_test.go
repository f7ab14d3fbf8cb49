package oracle

import (
	"fmt"
	"slices"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/oracle/state"
)

// An object's history records each placement since its creation, and the user or placement policy that chose it.
// The history is deleted with the object.
func TestHistory(t *testing.T) { bubble.Test(t, testHistory) }

func testHistory(t *testing.T) {
	o := startOracle(t)
	d := o.createTable("t", false)
	id := idOf(t, d.ID, 1)
	created := catalog.PlacementOrigin{User: "ann", Policy: "geo", Version: "1.0", Reason: "country = 'de'"}
	assign := func(p object.PartitionID, origin catalog.PlacementOrigin) object.Location {
		locations, err := o.cache.Assign(o.ctx(), []catalog.LocationAssignment{{ID: id, Partition: p, Origin: origin}})
		if err != nil {
			t.Fatal(err)
		}
		return locations[0]
	}
	at := assign(1, created)
	o.partitions.put(1, id, "x", at.Version)
	assign(2, byAnn) // no effect, as the ID already has a location
	o.wantHistory(id, catalog.PlacementEvent{To: 1, PlacementOrigin: created})
	o.ask(catalog.MoveRequest{To: 2, IDs: []object.ID{id}, Origin: byGeo})
	o.changeLeader()
	o.ask(catalog.MoveRequest{To: 3, IDs: []object.ID{id}, Origin: byAnn, Pin: catalog.Pin})
	o.ask(catalog.MoveRequest{To: 3, IDs: []object.ID{id}, Origin: byAnn, Pin: catalog.Pin}) // changes nothing
	o.ask(catalog.MoveRequest{To: 3, IDs: []object.ID{id}, Origin: byAnn, Pin: catalog.Unpin})
	want := []catalog.PlacementEvent{
		{To: 1, PlacementOrigin: created},
		{From: 1, To: 2, PlacementOrigin: byGeo},
		{From: 2, To: 3, PlacementOrigin: byAnn, Pinned: true},
		{From: 3, To: 3, PlacementOrigin: byAnn},
	}
	o.wantHistory(id, want...)
	// Renewing a location's version does not add an event to the history.
	o.quiet()
	o.group.apply(&state.RaiseFloor{}, &state.RaiseFloor{})
	if _, err := o.cache.Confirm(o.ctx(), []object.ID{id}); err != nil {
		t.Fatal(err)
	}
	o.wantHistory(id, want...)
	for n := range 2 * state.MaxPastPlacements {
		o.ask(catalog.MoveRequest{To: object.PartitionID(n%2 + 1), IDs: []object.ID{id}, Origin: catalog.PlacementOrigin{Policy: "geo", Reason: fmt.Sprint(n)}})
	}
	places := o.history(id)
	if len(places) != state.MaxPastPlacements+1 {
		t.Errorf("%d history entries are kept, want %d", len(places), state.MaxPastPlacements+1)
	}
	for i, p := range places {
		if want := fmt.Sprint(2*state.MaxPastPlacements - len(places) + i); p.Reason != want || i > 0 && p.From != places[i-1].To {
			t.Errorf("history entry %d: %+v, want that of move %s", i, p, want)
		}
	}
	d = o.cache.Catalog().Tables.Get(d.ID)
	if err := o.cache.Drop(o.ctx(), catalog.DropRequest{Tables: []catalog.TableRef{refOf(d)}}); err != nil {
		t.Fatal(err)
	}
	o.quiet()
	o.checkNoLeftovers(t)
}

// Assignments from different statements keep their own origins when they are sent in one batch.
func TestBatchedAssignmentsKeepOrigins(t *testing.T) {
	bubble.Test(t, testBatchedAssignmentsKeepOrigins)
}

func testBatchedAssignmentsKeepOrigins(t *testing.T) {
	o := startOracle(t)
	d := o.createTable("t", false)
	var items []catalog.LocationAssignment
	for key := range int64(3000) {
		origin := catalog.PlacementOrigin{User: fmt.Sprint("user", key%3), Policy: "geo", Version: "1.0", Reason: fmt.Sprint("because of ", key%7)}
		items = append(items, catalog.LocationAssignment{ID: idOf(t, d.ID, key), Partition: object.PartitionID(key%4 + 1), Origin: origin})
	}
	if _, err := o.cache.Assign(o.ctx(), items); err != nil {
		t.Fatal(err)
	}
	for _, it := range items[2900:] {
		o.wantHistory(it.ID, catalog.PlacementEvent{To: it.Partition, PlacementOrigin: it.Origin})
	}
}

// Applying the same log produces the same stored bytes, even on a replica that restarts between entries.
func TestSameLogSameBytes(t *testing.T) {
	w := newWorld(t)
	for range 1500 {
		w.step()
	}
	want := dump(w.group)
	for _, again := range []int{0, 7} {
		g := newGroup(t)
		for i, entry := range w.group.log {
			var commands []state.Command
			for _, b := range entry {
				c, err := state.DecodeCommand(b)
				if err != nil {
					t.Fatal(err)
				}
				commands = append(commands, c)
			}
			g.apply(commands...)
			if again > 0 && i%again == 0 {
				g.restart()
			}
		}
		if got := dump(g); !slices.Equal(got, want) {
			t.Errorf("another replica (restarted every %d entries) stores different bytes: %d keys, want %d", again, len(got), len(want))
		}
	}
}

// A partition gets no new objects if it is closed or lacks the labels that the table requires.
func TestIneligiblePartitionsGetNoObjects(t *testing.T) {
	bubble.Test(t, testIneligiblePartitionsGetNoObjects)
}

func testIneligiblePartitionsGetNoObjects(t *testing.T) {
	o := startOracle(t)
	spec := tableSpec("t", false)
	spec.Table.Rules = catalog.PlacementRules{Require: map[string]string{"region": "eu"}}
	d, _, err := o.cache.CreateTable(o.ctx(), spec)
	if err != nil {
		t.Fatal(err)
	}
	limits := func(p object.PartitionID, l catalog.PartitionLimits) {
		if err := o.cache.ChangePartition(o.ctx(), catalog.PartitionChange{Partition: p, Limits: l}); err != nil {
			t.Fatal(err)
		}
	}
	eu := map[string]string{"region": "eu"}
	limits(1, catalog.PartitionLimits{Labels: eu})
	limits(2, catalog.PartitionLimits{Labels: eu, Closed: true})
	limits(3, catalog.PartitionLimits{Labels: map[string]string{"region": "us"}})
	for p := object.PartitionID(1); p <= 4; p++ {
		id := idOf(t, d.ID, int64(p))
		_, err := o.cache.Assign(o.ctx(), []catalog.LocationAssignment{{ID: id, Partition: p, Origin: byAnn}})
		if want := p == 1; want != (err == nil) || !want && sqlState(err) != pgerror.SerializationFailure {
			t.Errorf("assigned to partition %d: %v", p, err)
		}
		if got := o.history(id); (len(got) == 1) != (p == 1) {
			t.Errorf("history after an assignment to partition %d: %+v", p, got)
		}
	}
	id := idOf(t, d.ID, 1)
	at, err := o.cache.Assign(o.ctx(), []catalog.LocationAssignment{{ID: id, Partition: 3}})
	if err != nil || at[0].Partition != 1 {
		t.Fatalf("an assigned object should keep its location: %v, %v", at, err)
	}
	o.partitions.put(1, id, "x", at[0].Version)
	for p := object.PartitionID(2); p <= 4; p++ {
		for _, pin := range []catalog.PinMode{catalog.KeepPins, catalog.Pin, catalog.Unpin} {
			if got := o.ask(catalog.MoveRequest{To: p, IDs: []object.ID{id}, Pin: pin, Origin: byAnn}); !all(got, catalog.Barred) {
				t.Errorf("moved to partition %d: %v", p, got)
			}
		}
	}
	// An object can be pinned in its current partition even after that partition has been closed.
	limits(1, catalog.PartitionLimits{Labels: eu, Closed: true})
	if got := o.ask(catalog.MoveRequest{To: 1, IDs: []object.ID{id}, Pin: catalog.Pin, Origin: byAnn}); !all(got, catalog.AlreadyThere) {
		t.Errorf("pinned in place: %v", got)
	}
	limits(2, catalog.PartitionLimits{Labels: eu})
	if got := o.ask(catalog.MoveRequest{To: 2, IDs: []object.ID{id}, Pin: catalog.Unpin, Origin: byAnn}); !all(got, catalog.Moved) {
		t.Errorf("moved to a reopened partition: %v", got)
	}
}

// dump returns all keys and values of a replica.
func dump(g *memoryGroup) (lines []string) {
	for prefix := byte('a'); prefix <= 'z'; prefix++ {
		g.scan(prefix, func(key, v []byte) { lines = append(lines, fmt.Sprintf("%x=%x", key, v)) })
	}
	return lines
}
