package replication

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"time"

	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/internal/testhooks/crashpoint"
)

// StateMachine is a deterministic state machine that a Raft group replicates. Several state machines can share one
// log. All durable state must be in the machine's Space, and any in-memory state must be derived from it.
//
// Open, Apply and Committed are never called concurrently. Functions passed to RaftGroup.Read run concurrently with
// all three, so the state machine must synchronize access to its in-memory state.
type StateMachine interface {
	// Open loads the in-memory state from the space. It is called before the first Apply, and again, with the same
	// Space, after a state transfer has replaced the space's content.
	Open(space *storage.Space) error

	// Apply executes this state machine's commands from one log entry, in order, and returns one result for each.
	// It must be a pure function of the entry and of the data that it reads through the batch. It must not depend
	// on the clock, randomness, map order or any other external input, and it must write only to the batch.
	//
	// The batch may contain the writes of earlier entries. It is committed together with the applied index before
	// any result is delivered. The commands are valid only during the call, so results must not refer to them.
	//
	// A rejected command is reported in its result. An error means that this replica cannot continue, for example
	// because of an unknown command or a storage failure. The batch is then discarded, and the replica stops so
	// that it does not diverge. A panic is treated as an error.
	Apply(entry Entry, batch *storage.Batch) ([]any, error)
}

// CommitListener is an optional interface of a StateMachine.
type CommitListener interface {
	// Committed is called when all entries up to index are readable from the space, and before their results are
	// delivered. It is also called after Open. The state machine should now publish the in-memory changes of Apply
	// to readers.
	Committed(index uint64)
}

// CostEstimator is an optional interface of a StateMachine.
type CostEstimator interface {
	// Estimate returns the approximate CPU time needed to execute a command passed to Machine.Propose, in addition
	// to the cost that is derived from its size. It may be called at any time.
	Estimate(command []byte) time.Duration
}

// CommandDescriber is an optional interface of a StateMachine.
type CommandDescriber interface {
	// Describe returns a short description of a command for log messages. It is called on the goroutine that calls
	// Apply.
	Describe(command []byte) string
}

// SingleEntryParticipant is an optional interface of a StateMachine. It lets the state machine take part in
// single-entry commits, in which commands for several state machines of a Raft group take effect atomically (see
// RaftGroup.EnqueueSingleEntry).
//
// Apply is not called on such a state machine. Its commands are executed one at a time, between BeginEntry and
// FinishEntry. The rules of Apply hold for all of these methods.
type SingleEntryParticipant interface {
	// BeginEntry starts a log entry. entry.Commands is nil. The commands that follow stay valid until FinishEntry.
	BeginEntry(entry Entry, batch *storage.Batch)
	// Execute executes a command that is not part of a single-entry commit.
	Execute(command []byte) (any, error)
	// Consider evaluates a command without applying it, and returns its tentative result and the state machine's
	// vote. earlier contains the results of the preceding commands of the same single-entry commit. The next call
	// is always Decide.
	Consider(command []byte, earlier []any) (result any, agreed bool, err error)
	// Decide applies the command passed to Consider if commit is true, which means that all participants agreed,
	// and discards it otherwise. It returns the result for the proposer. earlier contains the results of the
	// preceding commands.
	Decide(commit bool, earlier []any) (result any, err error)
	// FinishEntry ends the log entry.
	FinishEntry()
}

// AddressedCommand is a command together with the ID of the state machine that executes it.
type AddressedCommand struct {
	To      object.StateMachineID
	Command []byte
}

// Entry contains the commands of one log entry that are addressed to one state machine.
type Entry struct {
	Index uint64
	Term  uint64
	// Clock issues the timestamps of the commands. All parts of a single-entry commit must take Clock.Last in Consider, and must
	// not call Clock.Next there.
	Clock    *hlc.Counter
	Commands [][]byte
}

// Network is the subset of transport.Transport that this package uses.
type Network interface {
	Node() object.NodeID
	// HandleCritical registers a handler whose requests are never rejected for lack of memory.
	HandleCritical(method uint16, h func(ctx context.Context, from object.NodeID, req []byte) ([]byte, error))
	// HandleInline registers a handler that never blocks and returns quickly.
	HandleInline(method uint16, h func(ctx context.Context, from object.NodeID, req []byte) ([]byte, error))
	HandleStream(name string, h func(ctx context.Context, from object.NodeID, conn net.Conn))
	Call(ctx context.Context, to object.NodeID, method uint16, req []byte) ([]byte, error)
	DialStream(ctx context.Context, to object.NodeID, name string) (net.Conn, error)
}

// Clock is a monotonic clock whose readings include the wall clock's, like those of time.Now. Leases depend on both.
type Clock interface {
	Now() time.Time
}

// Config configures a Host.
type Config struct {
	Network Network
	State   *storage.Store // stores the state machines' data
	Log     *storage.Store // stores the Raft logs; opened with ForLog
	Timing  Timing
	Limits  Limits
	// Attempts records log entries that crash the process. If it is nil, no entry is quarantined.
	Attempts *ApplyAttempts
	// Admit, if not nil, is called for each Raft message to or from a node. If it returns an error, the message is dropped.
	Admit func(object.NodeID) error
	// ReplicaFailed, if not nil, receives the error that stops a replica, such as a *ConflictError. It must not block.
	ReplicaFailed func(error)
	// SplitApplied, if not nil, is called when RaftGroup.Splits may have changed. StoredMembers may then list a new
	// replica, which the caller must start. It must not block.
	SplitApplied func()
	// AwaitClock, if not nil, is called before a leader stamps a log entry while the node's hybrid logical clock has timestamps
	// but no physical time, as it does after a restart. It may block briefly, but must not wait for a log entry.
	AwaitClock func()
	// Space, if not nil, keeps state transfers from filling the disk.
	Space  TransferSpace
	Clock  Clock        // nil means the system clock
	Logger *slog.Logger // nil disables logging
	// CrashPoints and Pause are nil except in tests.
	CrashPoints crashpoint.Hook
	Pause       PauseHook
}

// Timing configures elections and leases. Zero values select the defaults. All nodes of a cluster should use the
// same values.
type Timing struct {
	// Heartbeat is how long a follower waits for its leader before it starts an election. Leaders send five to ten
	// heartbeats in that time, and a dead leader is replaced within two to three times that time. Default: 700 ms.
	Heartbeat time.Duration
	// Election is how long a candidate waits for votes. Default: Heartbeat.
	Election time.Duration
	// Commit is the interval at which an otherwise idle leader sends its commit index to followers. Default: 50 ms.
	Commit time.Duration
	// NoLease makes every read wait for a round of heartbeats. Set it if both clocks of a node can stop while
	// the other nodes keep running, as in some paused virtual machines.
	NoLease bool
}

// Limits contains the limits that apply to each Raft group. Zero values select the defaults.
type Limits struct {
	// CommandBytes is the maximum size of one command. Default: 16 MiB.
	CommandBytes int
	// BatchBytes limits the total size of the commands in one log entry. A larger command gets its own entry.
	// Default: 512 KiB.
	BatchBytes int
	// BatchCommands limits the number of commands in one log entry. Default: 8192.
	BatchCommands int
	// BatchCost limits the estimated CPU time of the commands in one log entry. A more expensive command gets its
	// own entry. Default: 10 ms.
	BatchCost time.Duration
	// QueueBytes and QueueCommands limit the commands that wait for a log entry. Propose returns
	// transport.ErrOverloaded if the queue is full. Defaults: 16 MiB and 65536.
	QueueBytes    int
	QueueCommands int
	// SnapshotBytes and SnapshotEntries set how much the log may grow before the state is synced and the log is
	// truncated. Defaults: 32 MiB and 20000.
	SnapshotBytes   int64
	SnapshotEntries uint64
	// TrailingBytes and TrailingEntries set how much of the log is kept after a snapshot, for followers that lag
	// slightly. Defaults: 16 MiB and 10000.
	TrailingBytes   int64
	TrailingEntries uint64
	// TransferBytesPerSecond limits the combined rate at which the node sends state to new replicas. Voters are exempt,
	// because a majority may need them. Default: no limit.
	TransferBytesPerSecond int64
}

// RaftGroupConfig describes the Raft group of a replica.
type RaftGroupConfig struct {
	ID object.RaftGroupID
	// Member is the replica's ID in the Raft group. The default is the node's name, which is the ID of a founding
	// member.
	Member MemberID
	// Peers lists the founding members of a new Raft group, including this node. It must be the same on all of them.
	// It is ignored if the replica has been started before. If it is empty, a new replica waits for a leader to
	// contact it.
	Peers []object.NodeID
	// ReplayCommitted makes Start apply the entries whose effects a crash has removed from the state. Otherwise the
	// replica applies them when it hears from a leader.
	ReplayCommitted bool
	// Machine creates a state machine. It is called on first use, either by RaftGroup.Machine or when a log entry
	// contains a command for the state machine. In the second case an error stops the replica. It is never called
	// concurrently.
	Machine func(object.StateMachineID) (StateMachine, error)
}

// Role describes a replica's view of leadership in the current term.
type Role struct {
	// Leading is true if this replica is the leader and has applied all entries that earlier leaders acknowledged.
	Leading bool
	// Leader is the last known leader. It is empty if no leader is known.
	Leader object.NodeID
	Term   uint64
}

// Replica describes one member of a Raft group.
type Replica struct {
	Member MemberID
	Node   object.NodeID // the member's node
	Voter  bool
	// LastContact is the send time of the last message that the member acknowledged. Match is the highest log index
	// that the member is known to have. Both are zero if this replica is not the leader or has received no
	// response.
	LastContact time.Time
	Match       uint64
	// Conflict is set if this replica, as the leader, found that it lacks entries that the member has committed.
	Conflict *ConflictError
}

// Status is a snapshot of a replica's state and counters.
type Status struct {
	ID            object.RaftGroupID
	Role          Role
	Replicas      []Replica
	AppliedIndex  uint64
	CommitIndex   uint64
	FirstIndex    uint64 // oldest entry that has not been truncated
	LastIndex     uint64
	SnapshotIndex uint64
	LogBytes      int64
	LastContact   time.Time // when this follower last heard from its leader
	Lease         time.Duration
	Queued        int    // commands waiting for a log entry
	Proposed      uint64 // commands accepted since startup
	Applied       uint64 // commands applied since startup
	Entries       uint64 // log entries applied since startup
	Err           error  // why the replica stopped; nil while it runs
}

var (
	// ErrTooLarge is returned by Propose if a command exceeds Limits.CommandBytes. The command will never be
	// executed.
	ErrTooLarge = errors.New("command exceeds the maximum size of a log entry")
	// ErrUndecided is returned by Proposal.Result if the context ends while the command may still be executed. The
	// error also matches transport.ErrInterrupted.
	ErrUndecided = errors.New("outcome of the command is not yet known")
	// ErrStopped is returned if the replica was closed or has failed. The call had no effect. The error also
	// matches *transport.NotLeader, because another replica may be able to serve the call.
	ErrStopped = errors.New("replica is stopped")
	// ErrStale is returned by ReadStale if the replica exceeds the allowed staleness.
	ErrStale = errors.New("replica is too stale")
	// ErrNoChecksum is returned if the replica has not computed the requested checksum, or has already discarded
	// it.
	ErrNoChecksum = errors.New("replica has no checksum at that index")
)

// Checksum is the hash of one replica's data for a state machine at a log index.
type Checksum struct {
	Index uint64
	Hash  uint64
	Keys  uint64
	Bytes uint64
}
