package state

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
)

// PinnedSlots returns the hash slots that have an object pinned at its home. Such a slot stays in its partition, so that
// the object does.
func (m *Machine) PinnedSlots(ctx context.Context, snap *catalog.Snapshot) (pinned catalog.SlotSet, err error) {
	space := m.space.Load()
	if space == nil {
		return pinned, storage.ErrClosed
	}
	var page directoryPage
	scan := func(id object.TableID, t *catalog.Table) error {
		it, err := space.NewIterator(directoryRange(id))
		if err != nil {
			return err
		}
		defer it.Close()
		for ok := it.First(); ok && ctx.Err() == nil; ok = it.Next() {
			if err := page.decode(it.Value()); err != nil {
				return err
			}
			for at := range page.entries {
				if e := &page.entries[at]; !e.IsZero() {
					if slot := t.Slot(idAt(it.Key()[1:], at)); snap.Slots[slot].Partition == e.Partition {
						pinned.Add(slot)
					}
				}
			}
		}
		return it.Err()
	}
	for _, tables := range []map[object.TableID]*catalog.Table{snap.Tables, snap.Groups} {
		for id, t := range tables {
			if t.Placement.Static && err == nil {
				err = scan(id, t)
			}
		}
	}
	if err == nil {
		err = ctx.Err()
	}
	return pinned, err
}

// splitShare is one partition's part in reaching the requested number of partitions.
type splitShare struct {
	partition object.PartitionID
	owned     int               // number of slots
	movable   []object.HashSlot // ascending
	pieces    int               // number of partitions that it will become, including itself
}

// apportion decides how many new partitions each existing one is the source of. Each new partition goes to the source
// whose pieces would otherwise be the largest, which minimizes the largest partition.
func apportion(snap *catalog.Snapshot, pinned *catalog.SlotSet) []*splitShare {
	shares := make([]*splitShare, len(snap.Partitions))
	byID := make(map[object.PartitionID]*splitShare, len(shares))
	for i, p := range snap.Partitions {
		shares[i] = &splitShare{partition: p.ID, pieces: 1}
		byID[p.ID] = shares[i]
	}
	for i, l := range snap.Slots {
		s := byID[l.Partition]
		if s.owned++; !pinned.Has(object.HashSlot(i)) {
			s.movable = append(s.movable, object.HashSlot(i))
		}
	}
	for range min(snap.Cluster.Settings.Partitions, maxPartitions) - len(shares) {
		slices.MaxFunc(shares, func(a, b *splitShare) int { return len(a.movable)*b.pieces - len(b.movable)*a.pieces }).pieces++
	}
	return shares
}

// SplitSources returns the partitions that have to be split to reach the requested number, the largest first.
func SplitSources(snap *catalog.Snapshot, pinned *catalog.SlotSet) (sources []object.PartitionID) {
	shares := apportion(snap, pinned)
	slices.SortStableFunc(shares, func(a, b *splitShare) int { return len(b.movable) - len(a.movable) })
	for _, s := range shares {
		if s.pieces > 1 {
			sources = append(sources, s.partition)
		}
	}
	return sources
}

// ChooseSlots returns the slots that source gives to the next new partition.
func ChooseSlots(snap *catalog.Snapshot, pinned *catalog.SlotSet, source object.PartitionID) []object.HashSlot {
	shares := apportion(snap, pinned)
	s := shares[slices.IndexFunc(shares, func(s *splitShare) bool { return s.partition == source })]
	return s.movable[max(len(s.movable)-s.owned/max(s.pieces, 2), 0):]
}
