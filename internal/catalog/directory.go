package catalog

import (
	"time"

	"github.com/ssmr/ssmr/internal/object"
)

// LocationInfo is the result of looking up an object in the directory, which maps objects to partitions.
type LocationInfo struct {
	// Location is zero if the directory has no entry for the object. With static placement the object is then in
	// its home partition. Otherwise it does not exist.
	object.Location
	// Cached means that the result came from the node's cache and may be stale. An uncached result comes from a
	// linearizable read.
	Cached bool
	// Arriving means that the object was last known to be moving to the partition. Commands for the object must
	// then set command.Target.Arriving.
	Arriving bool
}

// LocationAssignment asks the oracle to assign a partition to an object ID that has no location yet.
type LocationAssignment struct {
	ID        object.ID
	Partition object.PartitionID
	Origin    PlacementOrigin
	// PreviousID is the object's former ID in the same table, or empty for a new object. The object inherits the
	// placement history of the former ID. If the former ID is pinned to a partition that the placement rules allow,
	// the object stays pinned there, and the Partition field is ignored.
	PreviousID object.ID
}

// PinMode specifies how a MoveRequest treats pinned objects. A pinned object is one that a user has moved manually.
// Placement policies never move it.
type PinMode uint8

// The pin modes. The values are sent between nodes, so only append new ones.
const (
	// KeepPins does not move pinned objects.
	KeepPins PinMode = iota
	// Pin moves the objects even if they are pinned, and pins them all, including those that are already at the
	// destination.
	Pin
	// Unpin moves the objects even if they are pinned, and unpins them.
	Unpin
)

// MoveRequest asks the oracle to move objects to a partition.
type MoveRequest struct {
	To  object.PartitionID
	IDs []object.ID
	Pin PinMode
	// Origin identifies the user or placement policy that requested the move. Moves that a policy requests without
	// a user are limited by the table's MoveBudget.
	Origin PlacementOrigin
	// Reasons holds one reason per element of IDs. If it is nil, PlacementOrigin.Reason applies to all objects.
	Reasons []string
	// Bytes holds the approximate size of each object, which is charged to the MoveBudget. It is nil if the sizes
	// are unknown.
	Bytes []int64
}

// Subset returns a request for only the objects at the given indexes of IDs.
func (m *MoveRequest) Subset(indexes []int) MoveRequest {
	some := MoveRequest{To: m.To, Pin: m.Pin, Origin: m.Origin}
	for _, i := range indexes {
		some.IDs = append(some.IDs, m.IDs[i])
		if m.Reasons != nil {
			some.Reasons = append(some.Reasons, m.Reasons[i])
		}
		if m.Bytes != nil {
			some.Bytes = append(some.Bytes, m.Bytes[i])
		}
	}
	return some
}

// MoveResult is the outcome of a MoveRequest for one object.
type MoveResult uint8

// The results of a move. The values are sent between nodes, so only append new ones.
const (
	MoveUnknown MoveResult = iota
	// Moved means that the object is now in the destination partition.
	Moved
	// AlreadyThere means that the directory already listed the object in the destination partition.
	AlreadyThere
	// NotFound means that the object does not exist.
	NotFound
	// Pinned means that the object was not moved because a user has pinned it.
	Pinned
	// Barred means that the PartitionLimits or PlacementRules forbid the destination.
	Barred
	// Deferred means that the move would exceed the table's MoveBudget at this time.
	Deferred
	// MoveCancelled means that the object's placement group stayed at its source because its move was cancelled, for
	// example by a later request to move the group back there.
	MoveCancelled
	// Locked means that the object was not moved because a transaction has held a lock on it for some time. A
	// placement policy also gets this result if the object is already moving to another partition. The request can
	// be retried.
	Locked
	// MoveInProgress means that the object has not moved yet because a large placement group is still being copied.
	// That is either the object's own group or another group in the same move. Only requests from placement policies
	// get this result. Other requests wait for the copy to finish.
	MoveInProgress
)

// String returns the name of the result.
func (r MoveResult) String() string {
	switch r {
	case Moved:
		return "moved"
	case AlreadyThere:
		return "already there"
	case NotFound:
		return "not found"
	case Pinned:
		return "pinned"
	case Barred:
		return "barred"
	case Deferred:
		return "deferred"
	case MoveCancelled:
		return "cancelled"
	case Locked:
		return "locked"
	case MoveInProgress:
		return "going on"
	}
	return "unknown"
}

// MoveState is the progress of a batch of moves.
type MoveState uint8

// The states of a move. The values are stored on disk, so only append new ones.
const (
	MovePending    MoveState = iota // logged, but not yet started by the oracle's leader
	MoveRunning                     // between departure and arrival
	MoveDone                        // the objects have arrived at the destination
	MoveFailed                      // none of its objects could be moved
	MoveCopying                     // a large placement group is being copied; the source still serves it
	MoveDiscarding                  // the copy has ended; rows that are no longer needed are being removed
)

// String returns the name of the state.
func (s MoveState) String() string {
	switch s {
	case MovePending:
		return "pending"
	case MoveRunning:
		return "running"
	case MoveDone:
		return "done"
	case MoveFailed:
		return "failed"
	case MoveCopying:
		return "copying"
	case MoveDiscarding:
		return "discarding"
	}
	return "unknown"
}

// Move describes a batch of objects that move together from one partition to another. It is a row of the system
// view ssmr.moves.
type Move struct {
	Version object.LocationVersion `json:"version"` // location version of the objects after the move
	Table   object.TableID         `json:"table"`
	From    object.PartitionID     `json:"from"`
	To      object.PartitionID     `json:"to"`
	State   MoveState              `json:"state"`
	Objects int                    `json:"objects"` // number of objects requested
	Moved   int                    `json:"moved"`   // number of objects that have arrived
	Missing int                    `json:"missing"` // number of objects not found at the source
	Reason  string                 `json:"reason"`
	// Started and Finished come from the clock of the node that led the oracle at the time. Finished is zero while
	// the move is in progress.
	Started  time.Time `json:"started"`
	Finished time.Time `json:"finished"`
}

// CacheStats holds the statistics of a node's location cache.
type CacheStats struct {
	Entries   int64
	Bytes     int64
	Capacity  int64 // in bytes
	Hits      int64
	Misses    int64
	Redirects int64
	Evictions int64
	Updates   int64         // updates received from the oracle's stream
	Lag       time.Duration // time since the last message on that stream
}
