package state

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

// BeginSlotSplit is the log command that starts adding the partition New. It does nothing unless New is the next
// partition that the cluster needs and the source can be split now. Fault tests refer to this type by name (see package
// crashpoint).
type BeginSlotSplit struct {
	Source object.PartitionID `json:"source"`
	New    object.PartitionID `json:"new"`
}

// AdvanceSlotSplit is the log command that ends a phase of the split that adds the partition New. It does nothing if the
// split has already left that phase. Fault tests refer to this type by name (see package crashpoint).
type AdvanceSlotSplit struct {
	New  object.PartitionID     `json:"new"`
	From catalog.SlotSplitPhase `json:"from"`
	// Slots ends catalog.SplitDraining. It must come from ChooseSlots, after SplitDrained has returned true.
	Slots []object.HashSlot `json:"slots,omitempty"`
}

func (c *BeginSlotSplit) append(dst []byte) []byte { return appendJSON(dst, kindBeginSlotSplit, c) }

func (c *AdvanceSlotSplit) append(dst []byte) []byte { return appendJSON(dst, kindAdvanceSlotSplit, c) }

// needsPartition reports whether the cluster has fewer partitions than requested.
func (s *state) needsPartition() bool {
	return s.Initialised && len(s.partitions) < min(s.cluster.Settings.Partitions, maxPartitions)
}

// maySplit reports whether a slot split of the given partition can start.
func (s *state) maySplit(source object.PartitionID) bool {
	p := s.partition(source)
	if p == nil || s.cluster.SlotSplit != nil || !s.needsPartition() {
		return false
	}
	for _, j := range s.jobs {
		if j.Backfill || j.Kind == JobSlots || j.Kind == JobSpreadSlots {
			return false
		}
	}
	g := s.cluster.RaftGroup(p.RaftGroup)
	return g == nil || g.Split == nil
}

func (t *applyContext) beginSlotSplit(c *BeginSlotSplit) {
	if t.maySplit(c.Source) && c.New == t.partitions[len(t.partitions)-1].ID+1 {
		// From this log entry on, no move that changes the source's hash-placed objects can begin (see heldBySplit). The copy
		// tracks only rows, and would miss the markers that such a move writes.
		t.setSlotSplit(&catalog.SlotSplit{Source: c.Source, New: c.New, RaftGroup: t.partition(c.Source).RaftGroup, Phase: catalog.SplitDraining})
	}
}

func (t *applyContext) advanceSlotSplit(c *AdvanceSlotSplit) {
	if s := t.cluster.SlotSplit; s == nil || s.New != c.New || s.Phase != c.From {
		return
	}
	switch next := *t.cluster.SlotSplit; next.Phase {
	case catalog.SplitDraining:
		foreign := func(slot object.HashSlot) bool {
			return int(slot) >= len(t.slots) || t.slots[slot].Partition != next.Source
		}
		// The proposer may have chosen the slots from an older state, so the conditions are checked again in log order. The
		// version is taken after the last move, and is therefore newer than every location that such a move has assigned.
		if t.splitDrained() && !slices.ContainsFunc(c.Slots, foreign) {
			next.Phase, next.Slots, next.Version = catalog.SplitCopying, append([]object.HashSlot(nil), c.Slots...), object.LocationVersion(t.tick())
			t.setSlotSplit(&next)
		}
	case catalog.SplitCopying:
		added, slots := *t.partition(next.Source), slices.Clone(t.slots)
		added.ID = next.New
		for _, slot := range next.Slots {
			slots[slot] = object.Location{Partition: next.New, Version: next.Version}
		}
		// One log entry lists the partition, gives it the slots and ends the phase. No catalog has a slot without its owner, and
		// no leader starts the purge before nodes can find the new partition.
		t.setLayout(append(slices.Clip(t.partitions), added), slots)
		if r := t.cluster.SlotRequest; r != nil && r.New == next.New && r.Source != 0 && len(next.Slots) == 0 {
			t.cluster.Dedicated = append(slices.Clip(t.cluster.Dedicated), next.New) // setSlotSplit stores it
		}
		next.Phase = catalog.SplitCleaningUp
		t.setSlotSplit(&next)
	default:
		if t.setSlotSplit(nil); !t.needsPartition() {
			t.spreadSlotsIfEmpty()
		}
	}
}

func (t *applyContext) setSlotSplit(s *catalog.SlotSplit) {
	next := t.cluster
	next.Revision, next.SlotSplit = next.Revision+1, s
	t.setCluster(next)
}

// heldBySplit reports whether a move or a release of an object of the given table must wait, because one of the
// partitions that it changes is the source of a slot split.
func (s *state) heldBySplit(table *catalog.Table, changed ...object.PartitionID) bool {
	split := s.cluster.SlotSplit
	return split != nil && table != nil && table.Placement.Static && slices.Contains(changed, split.Source)
}

// splitDrained reports whether the moves and releases that heldBySplit would not let start have all ended.
func (s *state) splitDrained() bool {
	for _, b := range s.batches {
		table := s.placementDescriptor(b.Table)
		if s.heldBySplit(table, b.From, b.To) ||
			b.Release && slices.ContainsFunc(b.IDs, func(id object.ID) bool { return s.heldBySplit(table, s.home(id)) }) {
			return false
		}
	}
	return true
}

// SplitDrained reports whether the slot split no longer has to wait for moves and releases.
func (m *Machine) SplitDrained() bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.st.splitDrained()
}

// MaySplit reports whether a slot split of the given partition can start.
func (m *Machine) MaySplit(source object.PartitionID) bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.st.maySplit(source)
}
