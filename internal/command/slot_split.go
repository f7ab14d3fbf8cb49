package command

import "github.com/ssmr/ssmr/internal/object"

// SplitSlots is one step in handing some hash slots of a partition over to a new partition of the same Raft group. It is
// sent to the source partition. Every step may be repeated, and a step of an earlier split has no effect. The outcome is
// a *SplitResult, or a *Result with a rejection.
type SplitSlots struct {
	Step SplitStep
	// Version identifies the split. It is newer than every move of a hash-placed object to or from the source.
	Version object.LocationVersion
	To      object.PartitionID
	Slots   []object.HashSlot // only for SplitBegin
}

// SplitStep selects the action of a SplitSlots.
type SplitStep uint8

// The steps of a slot split, in order. The values are stored in logs, so only append new ones.
const (
	// SplitBegin makes the source track the writes to the slots.
	SplitBegin SplitStep = iota + 1
	// SplitCopy copies the next descriptors and rows. Both partitions execute it in one log entry. It is repeated until
	// the state is SplitCaughtUp, and after SplitSwitch until it is SplitHandedOver.
	SplitCopy
	// SplitSwitch makes the source give up the slots. It waits for all locks of the source.
	SplitSwitch
	// SplitPurge deletes the next rows that the source no longer owns. It must not be sent before the new partition is
	// in the catalog. It is repeated until the state is SplitDone.
	SplitPurge
)

// SplitResult is the response to a SplitSlots.
type SplitResult struct {
	State SplitState
}

// SplitState is the progress of a slot split.
type SplitState uint8

// The states of a slot split, in order. The values are stored on disk, so only append new ones.
const (
	SplitCopying    SplitState = iota + 1 // some rows have not been copied yet
	SplitCatchingUp                       // all rows were copied, but many have changed since
	SplitCaughtUp                         // few rows have changed since they were copied
	SplitSwitched                         // neither partition serves the slots
	SplitHandedOver                       // the new partition is complete
	SplitPurging
	SplitDone
)

func (*SplitSlots) body() {}
