package inject

// Error names a transient error that can be injected.
type Error string

// The errors that can be injected.
const (
	Conflict             Error = "conflict"              // the validation of a read set fails, in a statement or at commit
	Deadlock             Error = "deadlock"              // a transaction that requests row locks becomes a deadlock victim
	LocksLost            Error = "locks-lost"            // a leader rejects a commit because its row locks were lost
	PrepareLocked        Error = "prepare-locked"        // a prepare that must not wait hits a lock
	StaleDescriptor      Error = "stale-descriptor"      // a partition rejects the descriptor version of a plan
	StaleLocation        Error = "stale-location"        // a partition denies that it owns an object
	StaleEvaluation      Error = "stale-evaluation"      // the leader's evaluation of a command is stale
	NotArrived           Error = "not-arrived"           // an object is still moving to its partition
	Busy                 Error = "busy"                  // a partition has no capacity for a command
	Overload             Error = "overload"              // a new statement waits for admission
	ReadFailed           Error = "read-failed"           // no replica can serve a read, so the statement restarts
	CursorLost           Error = "cursor-lost"           // a scan loses its cursor between two chunks
	SnapshotLost         Error = "snapshot-lost"         // a pinned snapshot cannot be read
	SnapshotInconsistent Error = "snapshot-inconsistent" // an attempt to pin partitions at one instant fails
	NotLeader            Error = "not-leader"            // a node denies that it leads a partition
	RequestLost          Error = "request-lost"          // a call to a partition is interrupted before its effect
	ReplyLost            Error = "reply-lost"            // a call to a partition is interrupted after its effect
	LeaderTimeout        Error = "leader-timeout"        // a call to a partition is given up; the client may get 40003 or 57P03
	OracleNotLeader      Error = "oracle-not-leader"     // a node denies that it leads the oracle
	OracleRequestLost    Error = "oracle-request-lost"   // a call to the oracle is interrupted before its effect
	OracleReplyLost      Error = "oracle-reply-lost"     // a call to the oracle is interrupted after its effect
	ConnectionLost       Error = "connection-lost"       // any call to another node, including Raft's, loses its request or reply
)

// Errors returns all errors that can be injected.
func Errors() []Error {
	return []Error{
		Conflict, Deadlock, LocksLost, PrepareLocked, StaleDescriptor, StaleLocation, StaleEvaluation,
		NotArrived, Busy, Overload, ReadFailed, CursorLost, SnapshotLost, SnapshotInconsistent, NotLeader,
		RequestLost, ReplyLost, LeaderTimeout, OracleNotLeader, OracleRequestLost, OracleReplyLost, ConnectionLost,
	}
}

// Limit names a set of related internal limits that can be shrunk.
type Limit string

// The limits that can be shrunk.
const (
	ReadChunks       Limit = "read-chunks"       // the bytes in a chunk of a scan
	RequestTargets   Limit = "request-targets"   // the objects in one request to read, lock or evaluate
	CommitChunks     Limit = "commit-chunks"     // the objects that one log entry commits, prepares or finalizes
	LeaderEvaluation Limit = "leader-evaluation" // the changes that a leader evaluates or stages in one step
	StagedCache      Limit = "staged-cache"      // the staged rows and locks that are kept with a transaction's record
	BulkLoad         Limit = "bulk-load"         // the size from which an INSERT or COPY becomes a bulk load
	LockCounts       Limit = "lock-counts"       // the row locks that are taken, logged or handed over individually
	MoveSteps        Limit = "move-steps"        // the rows in one step of a move or slot split
	VersionFloor     Limit = "version-floor"     // the departed objects that partitions remember
	BuildSteps       Limit = "build-steps"       // the rows in one step of an index build or a directory backfill
	CatalogPieces    Limit = "catalog-pieces"    // the descriptors in one piece of a catalog change, and the tables in one claim
	RaftLog          Limit = "raft-log"          // the log entries between Raft snapshots, and those kept afterwards
	ReplayLog        Limit = "replay-log"        // the statements that a transaction records for replay
	LocationCache    Limit = "location-cache"    // the size of a node's cache of locations
	ColumnCache      Limit = "column-cache"      // the table size from which scans use the columnar cache
	WorkMem          Limit = "work-mem"          // the memory from which operators and COPY spill, and partitions send partial results
)

// Limits returns all limits that can be shrunk.
func Limits() []Limit {
	return []Limit{
		ReadChunks, RequestTargets, CommitChunks, LeaderEvaluation, StagedCache, BulkLoad, LockCounts,
		MoveSteps, VersionFloor, BuildSteps, CatalogPieces, RaftLog, ReplayLog, LocationCache, ColumnCache, WorkMem,
	}
}
