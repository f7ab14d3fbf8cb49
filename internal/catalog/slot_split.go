package catalog

import "github.com/ssmr/ssmr/internal/object"

// MaxPartitions is the highest number of partitions that a cluster can have.
const MaxPartitions = object.NumHashSlots

// SlotSplit describes the addition of a partition, which takes over some hash slots of an existing one. It cannot be
// cancelled.
type SlotSplit struct {
	Source object.PartitionID `json:"source"`
	// New is listed in Snapshot.Partitions from SplitCleaningUp on.
	New object.PartitionID `json:"new"`
	// RaftGroup has both partitions. It cannot be split until the slot split has ended, but its replicas may change.
	RaftGroup object.RaftGroupID `json:"raft_group"`
	Phase     SlotSplitPhase     `json:"phase"`
	// Slots lists the hash slots that change their partition, and Version is the version of their new locations. Both
	// are set from SplitCopying on.
	Slots   []object.HashSlot      `json:"slots,omitempty"`
	Version object.LocationVersion `json:"version,omitempty"`
}

// SlotSplitPhase is the progress of a SlotSplit. The values are stored on disk and shown in ssmr.jobs.
type SlotSplitPhase string

// The phases of a slot split, in order.
const (
	SplitDraining   SlotSplitPhase = "waiting for moves"
	SplitCopying    SlotSplitPhase = "copying rows"
	SplitCleaningUp SlotSplitPhase = "cleaning up"
)

// AddsPartitionTo reports whether a slot split is in progress in a Raft group, which therefore cannot be split.
func (c *Cluster) AddsPartitionTo(g object.RaftGroupID) bool {
	return c.SlotSplit != nil && c.SlotSplit.RaftGroup == g
}

// Layout returns the ID of the newest partition, or 0 if there is none. Partitions are only added, with ascending IDs,
// so this ID identifies the list of partitions.
func (s *Snapshot) Layout() object.PartitionID {
	if len(s.Partitions) == 0 {
		return 0
	}
	return s.Partitions[len(s.Partitions)-1].ID
}

// SlotSet is a set of hash slots.
type SlotSet [object.NumHashSlots / 64]uint64

// NewSlotSet returns the set of the given slots. It ignores those that are out of range.
func NewSlotSet(slots []object.HashSlot) (s SlotSet) {
	for _, slot := range slots {
		s.Add(slot)
	}
	return s
}

// Add adds a slot, unless it is out of range.
func (s *SlotSet) Add(slot object.HashSlot) {
	if slot < object.NumHashSlots {
		s[slot/64] |= 1 << (slot % 64)
	}
}

// Has reports whether a slot is in the set.
func (s *SlotSet) Has(slot object.HashSlot) bool {
	return slot < object.NumHashSlots && s[slot/64]>>(slot%64)&1 == 1
}
