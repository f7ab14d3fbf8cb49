package state

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

// splitShare is one partition's part in reaching the requested number of partitions.
type splitShare struct {
	partition object.PartitionID
	slots     []object.HashSlot // ascending
	pieces    int               // number of partitions that it will become, including itself
}

// apportion decides how many new partitions each existing one is the source of. Each new partition goes to the source
// whose pieces would otherwise be the largest, which minimizes the largest partition.
func apportion(snap *catalog.Snapshot) []*splitShare {
	shares := make([]*splitShare, len(snap.Partitions))
	byID := make(map[object.PartitionID]*splitShare, len(shares))
	for i, p := range snap.Partitions {
		shares[i] = &splitShare{partition: p.ID, pieces: 1}
		byID[p.ID] = shares[i]
	}
	for i, l := range snap.Slots {
		s := byID[l.Partition]
		s.slots = append(s.slots, object.HashSlot(i))
	}
	for range min(snap.Cluster.Settings.Partitions, maxPartitions) - len(shares) {
		slices.MaxFunc(shares, func(a, b *splitShare) int { return len(a.slots)*b.pieces - len(b.slots)*a.pieces }).pieces++
	}
	return shares
}

// requestedSplit returns the source and the slots that the allocator has chosen for the next new partition. The source is 0
// if it has not chosen any.
func requestedSplit(snap *catalog.Snapshot) (source object.PartitionID, slots []object.HashSlot) {
	switch r := snap.Cluster.SlotRequest; {
	case r == nil || r.New != snap.Layout()+1:
		return 0, nil
	case len(r.Slots) == 0:
		return r.Source, nil
	default:
		return snap.SlotPartition(r.Slots[0]), r.Slots
	}
}

// SplitSources returns the partitions that have to be split to reach the requested number, the largest first.
func SplitSources(snap *catalog.Snapshot) (sources []object.PartitionID) {
	if source, _ := requestedSplit(snap); source != 0 {
		return []object.PartitionID{source}
	}
	shares := apportion(snap)
	slices.SortStableFunc(shares, func(a, b *splitShare) int { return len(b.slots) - len(a.slots) })
	for _, s := range shares {
		if s.pieces > 1 {
			sources = append(sources, s.partition)
		}
	}
	return sources
}

// ChooseSlots returns the slots that source gives to the next new partition. It avoids the pinned slots if it can, because
// their pinned objects would have to move back. It also avoids the slots of databases, which would be copied whole.
func ChooseSlots(snap *catalog.Snapshot, pinned *catalog.SlotSet, source object.PartitionID) []object.HashSlot {
	if requested, slots := requestedSplit(snap); requested == source {
		return slots
	}
	avoided := *pinned
	for _, slot := range snap.DatabaseSlots() {
		avoided.Add(slot)
	}
	shares := apportion(snap)
	s := shares[slices.IndexFunc(shares, func(s *splitShare) bool { return s.partition == source })]
	preferredLast := slices.Concat(
		slices.DeleteFunc(slices.Clone(s.slots), func(slot object.HashSlot) bool { return !avoided.Has(slot) }),
		slices.DeleteFunc(slices.Clone(s.slots), avoided.Has))
	return slices.Sorted(slices.Values(preferredLast[len(s.slots)-len(s.slots)/max(s.pieces, 2):]))
}
