package rpc

import (
	"context"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/coordination/deadlock"
	"github.com/ssmr/ssmr/internal/coordination/rowlocks"
	"github.com/ssmr/ssmr/internal/object"
)

// Service is the interface of one node's partition replicas. A method makes one attempt on that node. It fails with
// *transport.NotLeader if another node must serve the call.
//
// The parameter from names the node whose SQL client has caused the call. Remote ignores it, because the transport identifies
// the sender.
type Service interface {
	Commands
	Reads
	Locks
	Pins
	Reports
}

// Commands are the calls that go through the log. The caller sets resent if an earlier attempt may be in the log. The leader
// then answers only with an outcome from the log, because a rejection of its own would say nothing about that attempt.
type Commands interface {
	// Execute returns the outcome of one command.
	Execute(ctx context.Context, from object.NodeID, c Command, resent bool) (any, error)
	// ExecuteSingleEntry executes commands of one Raft group atomically in one log entry, or fails with ErrSeparated. If
	// assign is not nil, it is a command for the oracle, and its outcome comes first.
	ExecuteSingleEntry(ctx context.Context, from object.NodeID, assign []byte, commands []Command, resent bool) ([]any, error)
}

// Reads are the calls that bypass the log. They use the pinned state that the request's view names, or else the latest state.
// The parameter following permits an up-to-date follower to answer.
type Reads interface {
	// Read returns the first chunk of a read. If there are more, the chunk has a cursor on the node.
	Read(ctx context.Context, from object.NodeID, p object.PartitionID, q *command.Read, following bool) (*command.ReadChunk, error)
	// Next returns the next chunk. It must not be repeated after an error, because it may have consumed a chunk.
	Next(ctx context.Context, p object.PartitionID, c command.Cursor) (*command.ReadChunk, error)
	// CloseCursor ends a read early.
	CloseCursor(ctx context.Context, p object.PartitionID, c command.Cursor) error
	// RenewCursors keeps idle cursors from expiring.
	RenewCursors(ctx context.Context, ids []uint64) error
	// Evaluate computes the effects of a write without applying them.
	Evaluate(ctx context.Context, p object.PartitionID, e *command.EvaluateRequest, following bool) (*command.EvaluateResult, error)
	// Validate checks whether a transaction's read set is unchanged.
	Validate(ctx context.Context, p object.PartitionID, v *command.ValidateRequest, following bool) (*command.ValidateResult, error)
	// ReadChanges returns records of the change log.
	ReadChanges(ctx context.Context, p object.PartitionID, q *command.ChangeRequest) (*command.ChangePage, error)
	// ReportReads tells the leader a node's rate of reads. It returns the replicas to spread them over, if any.
	ReportReads(ctx context.Context, from object.NodeID, p object.PartitionID, perSecond int) ([]object.NodeID, error)
}

// Locks are the calls to a leader's row lock table.
type Locks interface {
	// Lock takes row locks for a session's transaction.
	Lock(ctx context.Context, p object.PartitionID, l *command.LockRequest) (*command.LockResponse, error)
	// Unlock releases the locks of owner on ids. If ids is nil, it releases all its locks in the partition's Raft group.
	Unlock(ctx context.Context, p object.PartitionID, owner object.TransactionID, ids []object.ID) error
	// LockWaits returns the waits for row locks and for prepared transactions, in all partitions that the node leads. It needs
	// format.NodeWaits.
	LockWaits(ctx context.Context) ([]deadlock.Wait, error)
	// HandOverLocks returns the locks that the node had as the leader of a Raft group in a term, once that term is over.
	HandOverLocks(ctx context.Context, group object.RaftGroupID, term uint64) ([]*rowlocks.Request, error)
}

// Pins are the calls that take and drop snapshots. Results are in the order of the arguments.
type Pins interface {
	// Pin pins the states of those partitions that the node leads.
	Pin(ctx context.Context, list []object.PartitionID, when PinTime) ([]PinResponse, error)
	// Release lets pinned partitions resume writes, and describes their pinned states. An element is nil if its partition
	// did not withhold writes until now. A repeated call only marks the pins as used.
	Release(ctx context.Context, parts []object.PartitionID, pins []command.SnapshotPin) ([]*command.PinnedSnapshot, error)
	// PinTogether pins partitions without withholding writes. The result is nil unless they share a Raft group.
	PinTogether(ctx context.Context, parts []object.PartitionID) ([]*command.PinnedSnapshot, error)
	// MovesArrived reports, for each move, whether its objects are present in a pinned state of the destination.
	MovesArrived(ctx context.Context, p object.PartitionID, pin command.SnapshotPin, moves []object.LocationVersion) ([]bool, error)
	// UndecidedTables returns the tables that prepared transactions and outgoing moves affect in a pinned state.
	UndecidedTables(ctx context.Context, p object.PartitionID, pin command.SnapshotPin, transactions []object.TransactionID, moves []object.LocationVersion) ([]object.TableID, error)
	// Unpin drops pinned states.
	Unpin(ctx context.Context, pins []command.SnapshotPin) error
}

// Reports are the calls that ask a leader about its partition.
type Reports interface {
	// LeaderStatus returns the status of the leader's replica. If tables are given, its sizes and markers cover only
	// those. That needs format.LargeCatalogs.
	LeaderStatus(ctx context.Context, p object.PartitionID, tables ...object.TableID) (Status, error)
	// Inspect lists the partition's transactions, and its locks if locks is set.
	Inspect(ctx context.Context, p object.PartitionID, locks bool) (Inspection, error)
	// Installation returns a large commit that the partition is applying to one of the tables.
	Installation(ctx context.Context, p object.PartitionID, tables []object.TableID) (Installation, error)
	// PlacementGroupSizes returns one size for each placement group. A size is nil if it is not stored yet
	// (see command.CountGroups), and counting it would take too long. List the most important placement groups first.
	PlacementGroupSizes(ctx context.Context, p object.PartitionID, groups []object.ID) ([]*Size, error)
	// ListPlacementGroups returns a page of the placement groups that have rows in the tables, which must be in ascending order.
	// It omits schema groups. from is "" or GroupPage.Next. It needs format.GroupUsage.
	ListPlacementGroups(ctx context.Context, p object.PartitionID, tables []object.TableID, from object.ID) (GroupPage, error)
}

// Client is the interface through which leaders and other clients reach the node that runs a session.
type Client interface {
	// CoordinatorStatus returns, for each of the node's transactions, CoordinatorUnaware or the reason why it is active.
	CoordinatorStatus(ctx context.Context, list []object.TransactionID) ([]byte, error)
	// ReclaimLocks returns the locks that the node's transactions held under a failed leader's checkpoint, which is from
	// EncodeCheckpoint. The transactions adopt the new leader's grant.
	ReclaimLocks(ctx context.Context, grant command.LockGrant, checkpoint []byte) ([]*rowlocks.Request, error)
	// Delegate runs a statement of another node, and reports whether it has committed.
	Delegate(ctx context.Context, from object.NodeID, d Delegation) (reply []byte, committed bool, err error)
	// Revoke cancels a delegation and waits for its end. If it has not arrived yet, it will take no locks.
	Revoke(ctx context.Context, from object.NodeID, id DelegationID) error
}
