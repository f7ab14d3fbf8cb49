package status

import (
	"context"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/changelog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// Source provides the data for the tables in schema ssmr.
type Source interface {
	// Nodes returns the status of the nodes that respond.
	Nodes(ctx context.Context) (map[object.NodeID]Node, error)
	Partitions(ctx context.Context) ([]Partition, error)
	// Replicas computes a checksum of every replica, using the same log index for all replicas of a partition. The
	// result is sorted by partition (0 is the oracle) and node. It is as expensive as reading all data.
	Replicas(ctx context.Context) ([]Replica, error)
	// TableSizes returns the size of each table, summed over all partitions. A table is omitted if a partition's
	// leader was unreachable. If tables are given, the result may omit the others.
	TableSizes(ctx context.Context, tables ...object.TableID) (map[object.TableID]Size, error)
	// Moves returns the moves that the oracle still has on record, oldest first.
	Moves(ctx context.Context) ([]catalog.Move, error)
	Policies(ctx context.Context) ([]PlacementPolicy, error)
	// Transactions returns the transactions that the partitions still track, with one row per partition and
	// transaction. Partitions whose leader is unreachable are omitted, both here and in Locks.
	Transactions(ctx context.Context) ([]Transaction, error)
	// Locks returns the locks that are held or awaited, up to a few thousand per partition.
	Locks(ctx context.Context) ([]Lock, error)
	// Groups returns the placement groups that have one of the given descriptors of snap.Groups, busiest first. It calls admit
	// before it keeps a placement group in memory, and fails if admit does.
	Groups(ctx context.Context, snap *catalog.Snapshot, descriptors map[object.TableID]*catalog.Table, admit func(object.ID) error) ([]PlacementGroup, error)
	// Rebalancing returns the latest round of rebalancing for each name of placement groups.
	Rebalancing(ctx context.Context) ([]Rebalancing, error)
	// Counters returns the counters of all reachable nodes, accumulated since each node started.
	Counters(ctx context.Context) ([]Counter, error)
	// AllocatorSteps returns the steps that the allocator is executing or cannot start.
	AllocatorSteps(ctx context.Context) ([]AllocatorStep, error)
	// ChangeLog returns the consumers, the size and the limits of the change log.
	ChangeLog(ctx context.Context) (changelog.Status, error)
	// Archive returns this node's knowledge of the archive, or nil if changes are not being archived.
	Archive() *Archive
	// Usage returns the current size and load of the databases.
	Usage(ctx context.Context) (catalog.Weights, error)
	// IsRebuilding reports whether a replica of a repaired or replaced node does not vote yet. It also returns true if
	// that is unknown, because the replica's Raft group has no reachable leader.
	IsRebuilding(ctx context.Context, c *catalog.Cluster) bool
	// CacheStats returns the statistics of this node's location cache.
	CacheStats() catalog.CacheStats
	// Self returns the name of this node.
	Self() object.NodeID
}

// Partition is a row of ssmr.partitions.
type Partition struct {
	Partition object.PartitionID
	Leader    object.NodeID // "" during an election
	// Known is true if the leader responded. Otherwise the fields below are shown as NULL.
	Known             bool
	Size              Size
	CommandsPerSecond float64
	Applied           uint64 // index of the last log entry that the leader applied
	// TableObjects is the number of objects of each table.
	TableObjects map[object.TableID]int64
	// Unbuilt lists the local indexes that the partition has not built yet.
	Unbuilt []command.BuildIndex
}

// Replica is a row of ssmr.replicas.
type Replica struct {
	Partition object.PartitionID // 0 means the oracle
	Node      object.NodeID
	Leads     bool
	// Known is true if the replica responded in time. Otherwise Applied, Checksum and Bytes are shown as NULL.
	Known    bool
	Applied  uint64 // log index at which the checksum was computed
	Checksum uint64
	Bytes    int64  // total size of the keys and values that the checksum covers
	Error    string // why the replica has stopped or is not a full replica yet; empty if healthy
}

// Size is a number of objects and their total size in bytes.
type Size struct {
	Objects int64
	Bytes   int64
}

// PlacementPolicy is a row of ssmr.policies. It describes the state of one placement policy on one node.
type PlacementPolicy struct {
	Node    object.NodeID `json:"node"`
	Name    string        `json:"name"`
	Kind    string        `json:"kind"` // "builtin" or "plugin"
	Static  bool          `json:"static"`
	Program string        `json:"program"` // this and the following fields apply to plugins
	Version string        `json:"version"` // version that the plugin reports
	SHA256  string        `json:"sha256"`
	State   string        `json:"state"` // "ready", "starting" or "failed"
	Error   string        `json:"error"` // empty if there is no error
	PID     int           `json:"pid"`   // 0 if the plugin is not running
	Calls   int64         `json:"calls"`
	Errors  int64         `json:"errors"` // calls that timed out or returned an invalid answer
	// FallBacks counts the objects that were placed by a table's fallback policy instead.
	FallBacks int64         `json:"fall_backs"`
	Restarts  int64         `json:"restarts"`
	Mean      time.Duration `json:"mean"`
	Slowest   time.Duration `json:"slowest"` // duration of the slowest call
}

// Transaction is a row of ssmr.transactions. It describes the state of one transaction in one partition.
type Transaction struct {
	Transaction object.TransactionID // Transaction.Node is the coordinator
	Partition   object.PartitionID
	State       command.TransactionState
	// Waiting is true if the transaction is waiting in the partition's lock queue.
	Waiting      bool
	Participants []object.PartitionID // ascending; nil if the row represents a session's locks
	// Age is how long the partition's leader has known about the transaction. It is negative if unknown.
	Age time.Duration
	// WaitsFor lists the transactions that block this transaction, because they hold the lock or are ahead in the
	// queue.
	WaitsFor []object.TransactionID
}

// Lock is a row of ssmr.locks.
type Lock struct {
	Partition object.PartitionID `json:"partition"` // 0 for a table-level lock, which nodes hold
	Table     object.TableID     `json:"table"`
	// Span is the locked key range. If End is empty, the lock covers the single object at Start. If both Start and
	// End are empty, it covers the whole table.
	Span command.Span `json:"span"`
	Mode string       `json:"mode"`
	// Transaction holds or awaits the lock. It is zero if the waiter is a command outside any transaction.
	Transaction object.TransactionID `json:"transaction"`
	Granted     bool                 `json:"granted"`
	// Session is the process ID of the waiter or the holder, if known. WaitsFor lists the transactions that block a waiter.
	Session  uint32                 `json:"session,omitempty"`
	WaitsFor []object.TransactionID `json:"waits_for,omitempty"`
}

// PlacementGroup is a row of ssmr.groups.
type PlacementGroup struct {
	ID                object.ID // see catalog.Table.DirectoryID
	CommandsPerSecond float64
	RowLoad           float64                // see catalog.RowLoad; per second
	Regions           map[string]float64     // CommandsPerSecond by the region of the clients' nodes
	Placed            catalog.PlacementEvent // PlacementEvent.At is zero if it has never left its home partition
	Size              *Size                  // nil if it is unknown
	Work              *Work                  // on all nodes, since each node started; nil if it is unknown
}

// Work measures the statements of a placement group.
type Work struct {
	RowsRead, RowsWritten int64
	Time                  time.Duration
	Delay                 time.Duration // the waits for the rate limit, which Time excludes
}

// Plus returns w + d.
func (w Work) Plus(d Work) Work {
	return Work{w.RowsRead + d.RowsRead, w.RowsWritten + d.RowsWritten, w.Time + d.Time, w.Delay + d.Delay}
}

// Counter is a row of ssmr.counters.
type Counter struct {
	Node  object.NodeID `json:"node"`
	Name  string        `json:"name"` // for example commands_one_partition or conflicts
	Value int64         `json:"value"`
}
