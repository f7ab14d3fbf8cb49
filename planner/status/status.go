package status

import (
	"context"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// Source serves the tables of schema ssmr.
type Source interface {
	Nodes(ctx context.Context) ([]Node, error)
	Partitions(ctx context.Context) ([]Partition, error)
	// Replicas has every replica hashed, those of one partition at the same index of
	// its log: ascending by partition (0 is the oracle) and node. It is as costly as
	// reading everything.
	Replicas(ctx context.Context) ([]Replica, error)
	// TableSizes counts what the partitions hold of each table. A table is missing
	// where a leader could not be asked.
	TableSizes(ctx context.Context) (map[object.TableID]Size, error)
	// Moves returns the moves that the oracle remembers, oldest first.
	Moves(ctx context.Context) ([]catalog.Move, error)
	Policies(ctx context.Context) ([]Policy, error)
	// Transactions returns what the partitions know of transactions that are not
	// forgotten: a row for each partition and transaction. Partitions whose leader
	// could not be asked are left out; so they are of Locks.
	Transactions(ctx context.Context) ([]Transaction, error)
	// Locks returns the locks that are held or waited for, at most some thousands
	// for each partition.
	Locks(ctx context.Context) ([]Lock, error)
	// Groups returns the groups of rows that get the most commands, those first: some hundreds.
	Groups(ctx context.Context) ([]Group, error)
	// Counters returns what the nodes that could be asked have counted since they
	// started.
	Counters(ctx context.Context) ([]Counter, error)
	// CacheStats counts what this node's cache did.
	CacheStats() catalog.CacheStats
	// Self is the name of this node.
	Self() object.NodeID
}

// Node is a row of ssmr.nodes.
type Node struct {
	Node        object.NodeID
	Address     string // of the cluster port
	Alive       bool   // as seen from this node
	Replicas    int    // partitions that it holds a replica of
	Leads       int    // partitions that it leads, as far as this node knows
	LeadsOracle bool
	Version     string    // of ssmr; "" where unknown
	Started     time.Time // zero where unknown
}

// Partition is a row of ssmr.partitions.
type Partition struct {
	Partition object.PartitionID
	Leader    object.NodeID // "" during an election
	// Known says that the leader answered; the rest is NULL otherwise.
	Known             bool
	Size              Size
	CommandsPerSecond float64
	Applied           uint64 // index of the last entry that the leader applied
	// Unbuilt are local indexes that are still to be built there.
	Unbuilt []command.BuildIndex
}

// Replica is a row of ssmr.replicas.
type Replica struct {
	Partition object.PartitionID // 0: the oracle
	Node      object.NodeID
	Leads     bool
	// Known says that the replica answered in time; the rest is NULL otherwise.
	Known    bool
	Applied  uint64 // index of the log that the checksum is of
	Checksum uint64
	Bytes    int64  // of all keys and values that the checksum is of
	Error    string // why the replica has stopped, or is no full one yet; empty where it is
}

// Size counts objects and their bytes.
type Size struct {
	Objects int64
	Bytes   int64
}

// Policy is a row of ssmr.policies: a policy as one node has it.
type Policy struct {
	Node    object.NodeID `json:"node"`
	Name    string        `json:"name"`
	Kind    string        `json:"kind"` // builtin, plugin
	Static  bool          `json:"static"`
	Program string        `json:"program"` // of a plugin, as are all that follow
	Version string        `json:"version"` // as it says itself
	SHA256  string        `json:"sha256"`
	State   string        `json:"state"` // ready, starting, failed
	Error   string        `json:"error"` // "" where there is none
	PID     int           `json:"pid"`   // 0: it does not run
	Calls   int64         `json:"calls"`
	Errors  int64         `json:"errors"` // calls without an answer in time, or with a wrong one
	// FallBacks counts objects that the table's fall-back has placed.
	FallBacks int64         `json:"fall_backs"`
	Restarts  int64         `json:"restarts"`
	Mean      time.Duration `json:"mean"`
	Slowest   time.Duration `json:"slowest"` // of calls
}

// Transaction is a row of ssmr.transactions: what one partition knows of one
// transaction.
type Transaction struct {
	Transaction object.TransactionID // its Node is the coordinator
	Partition   object.PartitionID
	State       command.TransactionState
	// Waiting says that it waits in the partition's queue.
	Waiting      bool
	Participants []object.PartitionID // ascending; nil for a session's locks
	// Age is how long the partition's leader has known it; negative where unknown.
	Age time.Duration
	// WaitsFor are those that hold what it waits for, or wait before it.
	WaitsFor []object.TransactionID
}

// Lock is a row of ssmr.locks.
type Lock struct {
	Partition object.PartitionID `json:"partition"` // 0: a table as a whole is locked, by nodes
	Table     object.TableID     `json:"table"`
	// Span is what is locked: a single object where End is empty, all of the table
	// where both are.
	Span command.Span `json:"span"`
	Mode string       `json:"mode"`
	// Transaction holds it, or waits for it; zero: a command outside of transactions
	// waits.
	Transaction object.TransactionID `json:"transaction"`
	Granted     bool                 `json:"granted"`
}

// Group is a row of ssmr.groups.
type Group struct {
	ID                object.ID // catalog.Table.DirectoryID
	CommandsPerSecond float64
	Placed            catalog.Placed // At is zero where it is at the home of its key, and was never moved
	Size              *Size          // nil: it would take too long to count, or the partition's leader did not answer
}

// Counter is a row of ssmr.counters.
type Counter struct {
	Node  object.NodeID `json:"node"`
	Name  string        `json:"name"` // commands_one_partition, conflicts, ...
	Value int64         `json:"value"`
}
