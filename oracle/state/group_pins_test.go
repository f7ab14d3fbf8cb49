package state

import (
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

func TestGroupPinsFollowTheDirectory(t *testing.T) {
	const dedicated = 5
	w := newSplitWorld(t, 4, false)
	ids := w.groups(2)
	w.finishJobs()
	w.swap(func(c *catalog.Cluster) {
		c.Settings.Partitions, c.SlotRequest = 5, &catalog.SlotRequest{New: dedicated, Source: 3}
	})
	slots := w.splitAll()
	if snap := w.group.machine.Snapshot(); slots[dedicated] != 0 || !snap.Cluster.IsDedicated(dedicated) || snap.Partition(dedicated).RaftGroup != 1 {
		t.Fatalf("the partitions have %v slots, and %v are dedicated", slots, snap.Cluster.Dedicated)
	}

	pin := catalog.NodePin{Group: catalog.PinnedGroupOf(ids[0]), Node: "a", Partition: dedicated}
	arrived, withdrawn := pin, pin
	arrived.Arrived, withdrawn.Node = true, ""
	withKey := pin
	withKey.Key = catalog.NewGroupPin(ids[0], "a").Key
	record := func() { w.swap(func(c *catalog.Cluster) { c.GroupPins = []catalog.NodePin{withKey} }) }
	begin := func(id object.ID, to object.PartitionID, mode catalog.PinMode) BeginMoveResult {
		return w.group.apply(&BeginMoves{To: to, IDs: []object.ID{id}, Pin: mode})[0].([]BeginMoveResult)[0]
	}
	finish := func(r BeginMoveResult, outcome MoveOutcome) {
		w.group.apply(&FinishBatch{Move: r.Move, Outcomes: []MoveOutcome{outcome}})
	}
	want := func(step string, want catalog.NodePin) {
		t.Helper()
		w.group.restart()
		var got catalog.NodePin
		if p := w.group.machine.Snapshot().Cluster.GroupPin(ids[0]); p != nil {
			got = *p
		}
		if got != want {
			t.Fatalf("after %s, the pin is %+v, want %+v", step, got, want)
		}
		if id := w.group.machine.PinnedGroup(pin.Group); (id == ids[0]) != (want.Group != "") {
			t.Fatalf("after %s, the oracle has the id %q for the pin %+v", step, id, got)
		}
	}

	if r := begin(ids[0], dedicated, catalog.Pin); r.Result != catalog.Barred {
		t.Fatalf("a spare partition answers a move with %+v", r)
	}
	record()
	if r := begin(ids[1], dedicated, catalog.Pin); r.Result != catalog.Barred {
		t.Fatalf("a dedicated partition answers the move of another placement group with %+v", r)
	}
	finish(begin(ids[0], dedicated, catalog.Pin), OutcomeDeparted)
	want("the arrival", arrived)
	finish(begin(ids[0], 1, catalog.Unpin), OutcomeLocked)
	want("a failed departure", arrived)
	finish(begin(ids[0], 1, catalog.Unpin), OutcomeDeparted)
	want("the departure", catalog.NodePin{})

	record()
	begin(ids[0], 1, catalog.Unpin)
	want("UNPIN before the move", catalog.NodePin{})

	record()
	entering := begin(ids[0], dedicated, catalog.Pin)
	w.swap(func(c *catalog.Cluster) { c.Unpin(pin) })
	want("a withdrawal during the move", withdrawn)
	finish(entering, OutcomeCopying)
	want("the canceled copy", catalog.NodePin{})
}
