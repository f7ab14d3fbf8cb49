package command

import "github.com/ssmr/ssmr/internal/object"

// The command move is a protocol, because it involves two partitions. The oracle's leader sends Depart to the source,
// Arrive to the destination, and then CleanUpMove to the source. A placement group that was copied in steps also needs
// a Discard.

// Depart is the first step of a move: it removes objects from their source partition. Move identifies the move by
// the index of the oracle's log entry that started it. The rows remain stored in outgoing markers until
// CleanUpMove. If To is 0, the partition instead releases those IDs for which it has no object, so that the oracle
// can delete their directory entries.
//
// Depart is idempotent: repeating it with the same Move returns the original result.
//
// Objects holds either only single rows or only placement groups (catalog.PlacementGroup). For groups, Spans holds
// their key ranges in all member tables, and each group leaves completely or not at all.
//
// Rows limits the size of one step, in rows of 1 KiB. If it is 0, the maximum applies. A placement group above the
// limit is copied incrementally by this and subsequent Departs (see CopyState). For single rows the limit is twice
// as high, and the remaining rows are deferred.
type Depart struct {
	Move    object.LocationVersion
	To      object.PartitionID
	Objects []object.ID
	Spans   []Span
	Rows    uint32
	// CopyOnly means that no object leaves the partition. The command only continues to copy placement groups whose
	// copy is already in progress, and reports all other objects as Deferred. Locks do not block such a command.
	CopyOnly bool
	// OmitsStall makes the source store the result Stalled as CatchingUp. Only a replica's memory tells the two apart, so a replica
	// that has restarted would otherwise store different bytes. It needs format.StableCopyMarkers.
	OmitsStall bool
	// Locked lists the Objects that must stay because transactions have locked them. The partition's leader sets
	// it.
	Locked []object.ID
}

// ArriveCommand returns the Arrive command for the objects that b removed or copied.
func (b *Depart) ArriveCommand(departed *DepartResult) *Arrive {
	arrive := &Arrive{Move: b.Move}
	for i := range departed.Objects {
		switch o := &departed.Objects[i]; {
		case o.Gone:
			arrive.Objects = append(arrive.Objects, ArrivingObject{ID: b.Objects[i], Row: o.Row, Revision: o.Revision})
			if o.Copy == Switched {
				arrive.Spans = b.Spans
			}
		case o.Copy != NotCopied:
			arrive.Objects = append(arrive.Objects, ArrivingObject{ID: b.Objects[i], Row: []byte{}})
		}
	}
	arrive.Objects = append(arrive.Objects, departed.Members...)
	return arrive
}

// DepartResult is the response to a Depart.
type DepartResult struct {
	Rejection *Rejection
	Objects   []DepartedObject // in the order of Depart.Objects
	// Members holds the rows of the placement groups that left or were copied. In Arrive.Objects they follow the
	// groups themselves.
	Members []ArrivingObject
}

// DepartedObject is the outcome of a Depart for one object.
type DepartedObject struct {
	// Gone means that the partition no longer owns the object's ID. In a move, it is false if the object does not
	// exist or has stayed. If the Depart only releases unused IDs (Depart.To is 0), Gone is false if the object
	// exists.
	Gone bool
	Row  []byte // nil for a released ID
	// Deferred means that the object stayed only because the response reached its size limit. A later Depart must
	// move it.
	Deferred bool
	// Locked means that the object stayed because it is listed in Depart.Locked.
	Locked bool
	// Copy is the progress of copying a large placement group.
	Copy CopyState
	// Revision is the revision of Row.
	Revision object.Revision
}

// CopyState is the progress of copying a large placement group to another partition. The source keeps serving the
// group until the state is Switched.
type CopyState uint8

// The states of a copy. The values are stored on disk, so only append new ones.
const (
	NotCopied  CopyState = iota
	Copying              // some rows have not been copied yet
	CatchingUp           // all rows were copied, but some have changed since
	CaughtUp             // the copy is complete, and the Depart was CopyOnly
	Switched             // the copy is complete and the group has left; the source needs a Discard
	Stalled              // like CatchingUp, but the step made no net progress
)

// Incomplete reports whether the copy has missing or stale rows.
func (s CopyState) Incomplete() bool { return s == Copying || s == CatchingUp || s == Stalled }

// Arrive is the second step of a move: it adds the departed objects to the destination partition. Repeating it with
// the same Move has no effect.
type Arrive struct {
	Move    object.LocationVersion
	Objects []ArrivingObject
	// Spans is set when the destination takes over a placement group that was copied in steps. The rows that earlier
	// steps copied into these key ranges become visible, although Objects does not list them.
	Spans []Span
}

// ArrivingObject is one object of an Arrive.
type ArrivingObject struct {
	ID object.ID
	// Row is the row from the source partition. It is nil if only the ID arrives, without an object. For a
	// placement group that is still being copied, it is empty but not nil.
	Row []byte
	// Revision is the row's revision in the source partition.
	Revision object.Revision
}

// CleanUpMove is the last step of a move. After the objects have arrived, it deletes the copies that the source
// partition has kept of them (the outgoing markers). With static placement, an object's home partition keeps a
// forwarding marker for as long as the object is in another partition.
type CleanUpMove struct {
	Moves []object.LocationVersion
	// Arrived makes the command only tell the source partition that the objects have arrived at their destination.
	// Statements then no longer wait for these moves before they access the key ranges that the objects have left.
	// The outgoing markers are not deleted, so the Depart commands can still be repeated.
	Arrived bool
}

// Discard ends the copying of placement groups after their move has finished or was cancelled. The partition deletes
// the rows of these groups that it stores but does not serve: the old rows at the source of a finished move, or the
// copied rows at the destination of a cancelled one. If the partition still owns a group, it keeps the rows and
// stops copying them.
//
// Copies that were started by a move later than the one in the Move field are not affected. The sender repeats the
// command as long as Result.Rest is set.
type Discard struct {
	Move   object.LocationVersion
	Groups []object.ID
}

// InstallSlots tells the partition which hash slots it owns.
type InstallSlots struct {
	Slots   []object.HashSlot
	Version object.LocationVersion
}

// RaiseVersionFloor makes the partition reject any attempt to create an object with a location version below Floor.
// It also declares that all moves whose version is below Floor have been cleaned up, so the partition can delete the
// markers that it keeps for the IDs that left in these moves. Each command deletes one batch of markers.
// Result.Affected is 0 if there were none to delete.
type RaiseVersionFloor struct {
	Floor object.LocationVersion
}

func (*Depart) body()            {}
func (*Arrive) body()            {}
func (*CleanUpMove) body()       {}
func (*Discard) body()           {}
func (*InstallSlots) body()      {}
func (*RaiseVersionFloor) body() {}
