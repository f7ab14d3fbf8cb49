package command

import "github.com/ssmr/ssmr/internal/object"

// RejectionReason is the reason why a partition did not execute a command.
type RejectionReason uint8

// The rejection reasons. The values are stored in logs, so only append new ones.
const (
	// WrongPartition means that some objects are in another partition, as far as this partition knows.
	// Rejection.Objects has their locations. For a zero location, the sender must ask the oracle.
	WrongPartition RejectionReason = iota + 1
	// NotArrived means that some objects are still moving to this partition. The sender should retry shortly.
	NotArrived
	// SchemaOld means that the command was planned against an outdated table descriptor, or that the table was
	// dropped. The statement must be planned again.
	SchemaOld
	// SchemaNew means that the partition does not have this descriptor version yet. The sender should install it
	// and retry.
	SchemaNew
	// Expired means that the command is too old for the partition to know whether it was already executed.
	Expired
	// Busy means that the partition has no capacity to queue the command or to record its outcome. The sender
	// should retry later.
	Busy
	// Superseded means that a Depart or Arrive belongs to an old move that has already been cleaned up, or that a
	// LoadIndex belongs to a load that has ended.
	Superseded
	// Locked means that the command conflicts with a transaction's lock and does not wait for it.
	Locked
	// Aborted means that the transaction of a Prepare was already aborted in this partition.
	Aborted
	// Cancelled means that a CancelCommand removed the command from the lock queue.
	Cancelled
	// EvaluationStale means that the state on which the leader evaluated the command may have changed. The sender
	// should resend it with a new command ID.
	EvaluationStale
	// RowLocked means that another session's transaction holds a row lock on an object that the command would
	// write. The sender must acquire that lock before it retries.
	RowLocked
	// LocksLost means that the transaction has lost row locks that it depends on, or that its lock grant is outdated.
	LocksLost
	// GroupsMoving means that a Read with joins involves placement groups that are moving between partitions. The
	// sender must read the tables and perform the join itself.
	GroupsMoving
	// LayoutOld means that a request for key ranges was sent to a list of partitions that is incomplete. The sender
	// must wait until its catalog has the partition Rejection.Layout.
	LayoutOld
)

// String returns a short label for the reason.
func (r RejectionReason) String() string {
	names := [...]string{"none", "elsewhere", "awaited", "schema old", "schema new", "expired", "busy", "superseded", "locked", "aborted", "withdrawn", "outdated", "row locked", "unlocked", "apart", "layout old"}
	if int(r) < len(names) {
		return names[r]
	}
	return "unknown"
}

// Rejection explains why a partition did not execute a command. It includes the locations that the partition knows
// for objects that it does not own.
type Rejection struct {
	Reason  RejectionReason
	Objects []Redirect
	// Schema is the partition's descriptor version of the table, or 0 if it has none. It is set for SchemaOld and
	// SchemaNew.
	Schema object.SchemaVersion
	// Layout is the partition that the sender does not know. It is set for LayoutOld.
	Layout object.PartitionID
}

// Redirect is the location of an object as far as the rejecting partition knows. A nonzero location is the
// destination of a move that may still be in flight. A sender that uses or caches this location must therefore set
// Target.Arriving. Setting that flag is harmless if the object has already arrived.
type Redirect struct {
	ID       object.ID
	Location object.Location
}
