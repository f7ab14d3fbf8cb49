package oracle

import (
	"context"
	"net"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
)

// Partitions is the oracle's interface to the partitions. Its methods find the partition's leader and retry until
// ctx ends. Each call executes its command at most once.
type Partitions interface {
	// Execute sends a command to a partition. It returns a *command.DepartResult for a *command.Depart, a
	// *command.SplitResult for a *command.SplitSlots that it has executed, and a *command.Result or nil otherwise.
	Execute(ctx context.Context, p object.PartitionID, body command.Body) (any, error)
	// MoveInOneEntry moves placement groups from one partition to another in a single step, if the partitions
	// support it. It returns the result of the Depart, without rows.
	//
	// If the result is nil, the caller must fall back to sending Depart and Arrive. Either a single step is not
	// possible at the moment, or its outcome is unknown. The fallback is safe even if the groups have already moved.
	MoveInOneEntry(ctx context.Context, from object.PartitionID, depart *command.Depart) (*command.DepartResult, error)
	// Read starts a read, and Next fetches its next chunk.
	Read(ctx context.Context, p object.PartitionID, read *command.Read) (*command.ReadChunk, error)
	Next(ctx context.Context, p object.PartitionID, cursor command.Cursor) (*command.ReadChunk, error)
	// CloseCursor ends a read early. It does not wait.
	CloseCursor(p object.PartitionID, cursor command.Cursor)
	ReadChanges(ctx context.Context, p object.PartitionID, q *command.ChangeRequest) (*command.ChangePage, error)
}

// RaftGroup is the oracle's interface to its Raft group.
type RaftGroup interface {
	// Propose replicates a command and returns its result from Machine.Apply. A *transport.NotLeader error means that
	// the command had no effect. transport.ErrInterrupted means that the outcome is unknown.
	Propose(ctx context.Context, cmd []byte) (any, error)
	// Read runs fn on the leader's applied state. The reads made by fn are linearizable if Read returns nil.
	Read(ctx context.Context, fn func() error) error
	// Roles delivers the current role and then every change. A slow receiver may miss intermediate roles, but never
	// the latest.
	Roles() (roles <-chan replication.Role, stop func())
	Role() replication.Role
	// Timestamp and AdvanceClock are those of replication.RaftGroup.
	Timestamp() hlc.Timestamp
	AdvanceClock(ctx context.Context, t hlc.Timestamp) error
}

// Transport is the oracle's interface to the cluster transport.
type Transport interface {
	Node() object.NodeID
	Handle(method uint16, h func(ctx context.Context, from object.NodeID, req []byte) ([]byte, error))
	HandleStream(name string, h func(ctx context.Context, from object.NodeID, conn net.Conn))
	Call(ctx context.Context, to object.NodeID, method uint16, req []byte) ([]byte, error)
	DialStream(ctx context.Context, to object.NodeID, name string) (net.Conn, error)
}
