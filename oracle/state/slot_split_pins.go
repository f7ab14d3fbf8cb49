package state

import (
	"context"
	"encoding/binary"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/oracle/codec"
)

// An object that is pinned at its home goes to the new partition with its slot, because the source cannot distinguish it
// from the other objects. Before the split ends, the oracle corrects its directory entry and then moves it back.
// An object that a policy has moved to its home also has an entry. The oracle corrects it, and leaves the object there.

// MovePinned is the log command for the pinned objects whose slots the split that adds the partition New has moved. It
// skips ids that need no change. Its result is false if it had no effect and must be repeated later.
type MovePinned struct {
	New object.PartitionID
	// If Back is false, the directory entries are changed to the new partition. If it is true, the objects start moving
	// back to the source, which must have purged its copies.
	Back bool
	IDs  []object.ID
	At   int64 // Unix microseconds, for display
}

func (c *MovePinned) append(dst []byte) []byte {
	dst = wire.AppendBool(binary.AppendUvarint(append(dst, kindMovePinned), uint64(c.New)), c.Back)
	return binary.AppendVarint(wire.AppendStrings(dst, c.IDs), c.At)
}

func (t *applyContext) movePinned(c *MovePinned) (done bool) {
	s := t.cluster.SlotSplit
	if s == nil || s.New != c.New || s.Phase != catalog.SplitCleaningUp {
		return true
	}
	if c.Back {
		return t.returnPinned(s, c)
	}
	for _, id := range c.IDs {
		if r := t.directory.entry(id); r.Partition == s.Source && r.Version < s.Version && t.home(id) == s.New {
			r.Location = object.Location{Partition: s.New, Version: s.Version}
			if !r.pinned() {
				origin := catalog.PlacementOrigin{Reason: "the partition was split"}
				t.directory.recordPlacement(id, &r, &catalog.PlacementEvent{At: codec.FromMicro(c.At), From: s.Source, To: s.New, PlacementOrigin: origin})
			}
			t.directory.set(id, &r)
			t.updates = append(t.updates, LocationUpdate{ID: id, Location: r.Location, PinnedAtHome: true})
		}
	}
	return true
}

// returnPinned starts the moves back to the source. It ignores the source's limits, because the objects were there before.
func (t *applyContext) returnPinned(s *catalog.SlotSplit, c *MovePinned) (done bool) {
	var ids []object.ID
	for _, id := range c.IDs {
		table, r, active := t.placementDescriptor(id.Table()), t.directory.entry(id), t.activeBatch(id)
		switch {
		case table == nil, r.Location != object.Location{Partition: s.New, Version: s.Version}, !r.pinned(), active != nil && active.To == s.Source:
		case active != nil, table.Fenced, !t.hasBatchCapacity():
			return false
		default:
			ids = append(ids, id)
		}
	}
	// No batch is created before all ids are checked, because a command that returns false must have no effect.
	var batches []*MoveBatch
	var b *MoveBatch
	bounds := t.batchBounds()
	for _, id := range ids {
		if b == nil || b.Table != id.Table() || len(b.IDs) >= bounds(b.Table) {
			b = t.makeBatch(batchSource{s.New, id.Table()}, s.Source)
			b.started, b.pin, b.origin.Reason = c.At, catalog.Pin, "pinned here before the partition was split"
			batches = append(batches, b)
		}
		if t.activeBatch(id) == nil { // the command may name an id twice
			t.addToBatch(b, id)
		}
	}
	for _, b := range batches {
		t.saveBatch(b)
	}
	return true
}

// PinnedCommands passes to propose the MovePinned commands that a split needs, with the given value of Back. The split
// must be in the phase catalog.SplitCleaningUp.
func (m *Machine) PinnedCommands(ctx context.Context, s *catalog.SlotSplit, back bool, propose func(*MovePinned) error) error {
	snap, listed := m.Snapshot(), s.Source
	if back {
		listed = s.New
	}
	return m.scanStaticEntries(ctx, snap, func(t *catalog.Table, entries []catalog.ExplicitPlacement) error {
		c := &MovePinned{New: s.New, Back: back}
		for _, e := range entries {
			if e.Partition == listed && snap.Home(t, e.ID).Partition == s.New {
				c.IDs = append(c.IDs, e.ID)
			}
		}
		if len(c.IDs) == 0 {
			return nil
		}
		return propose(c)
	})
}

// PinnedSlots returns the hash slots that have an object pinned at its home.
func (m *Machine) PinnedSlots(ctx context.Context, snap *catalog.Snapshot) (pinned catalog.SlotSet, err error) {
	err = m.scanStaticEntries(ctx, snap, func(t *catalog.Table, entries []catalog.ExplicitPlacement) error {
		for _, e := range entries {
			if slot := t.Slot(e.ID); e.Pinned && snap.Slots[slot].Partition == e.Partition {
				pinned.Add(slot)
			}
		}
		return nil
	})
	return pinned, err
}

// staticScanPages is the number of directory pages that scanStaticEntries passes to one call.
const staticScanPages = MaxBatchObjects / idsPerPage

// scanStaticEntries passes the directory entries of all hash-placed tables and placement groups to each, in pieces.
func (m *Machine) scanStaticEntries(ctx context.Context, snap *catalog.Snapshot, each func(*catalog.Table, []catalog.ExplicitPlacement) error) error {
	for _, tables := range []catalog.TableMap{snap.Tables, snap.Groups} {
		for _, id := range slices.Sorted(tables.Keys()) {
			for from := object.NewID(id, nil); from != "" && tables.Get(id).Placement.Static; {
				entries, next, err := m.ExplicitPlacements(from, staticScanPages)
				if err == nil {
					err = each(tables.Get(id), entries)
				}
				if err == nil {
					err = ctx.Err()
				}
				if err != nil {
					return err
				}
				from = next
			}
		}
	}
	return nil
}
