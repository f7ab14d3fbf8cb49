package txn

import (
	"context"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/workload"
	"github.com/ssmr/ssmr/internal/resource/throttle"
	"github.com/ssmr/ssmr/planner/execute/globalindex"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/tablelocks"
	"github.com/ssmr/ssmr/planner/execute/txn/locking"
	"github.com/ssmr/ssmr/planner/execute/txn/snapshots"
	"github.com/ssmr/ssmr/planner/sysviews/status"
)

// Dependencies are the services that transactions call. execute.Dependencies describes them.
type Dependencies struct {
	Catalog         Catalog
	Directory       routing.Directory
	Partitions      Partitions
	Sequences       Sequences
	BeginTentative  func() TentativeSequences
	BeginCatalogTxn func(object.TransactionID, object.RoleID) CatalogTxn
	Await           func(ctx context.Context, waiter object.TransactionID, holders []object.TransactionID) error
	ClaimTables     func(context.Context, tablelocks.Claim) []object.TransactionID
	KeyChangeAge    func(context.Context, object.OID) time.Duration
	LockLease       tablelocks.Lease
	Sampler         *workload.Sampler
	Trace           workload.Tracer
	Throttle        *throttle.Throttle
	TableSizes      TableSizes
	// Relocate receives the updated objects of a commit whose placement policy must be asked again.
	Relocate func([]object.ID)
	// RemoveClaim deletes a claim in a transaction of its own, unless it is live. It fails instead of waiting for the claim's row.
	RemoveClaim func(ctx context.Context, n *globalindex.Index, id object.ID) (live bool, _ error)
	// CountChanges receives the number of rows that were inserted, updated or deleted in a table, after their commit.
	CountChanges func(table object.OID, rows int64)
}

// TableSizes returns the number of objects and bytes of each table, as reported by the partitions. If tables are given, it may
// omit the others.
type TableSizes func(ctx context.Context, tables ...object.TableID) (map[object.TableID]status.Size, error)

// Catalog is the node's copy of the oracle's catalog.
type Catalog interface {
	routing.Catalog
	// Refresh waits until Catalog is at least as new as the oracle's catalog was when Refresh was called (a
	// linearizable read).
	Refresh(ctx context.Context) error
	// TryRefresh brings Catalog up to date with the schema changes that have been acknowledged. If the oracle is
	// unreachable, it gives up after a short time.
	TryRefresh(ctx context.Context)
	// Current calls Refresh only if the node has not heard from the oracle for a few seconds. A schema change waits that
	// long for a silent node, so Catalog then has all changes that have been acknowledged.
	Current(ctx context.Context) error
}

// Partitions sends commands to partition leaders. The rules of routing.Partitions apply to all of its methods.
type Partitions interface {
	routing.Partitions
	snapshots.Partitions
	locking.Partitions

	// Transact executes the parts of a transaction atomically, and returns one vote per part, in order. The
	// transaction is committed if all votes are yes. Otherwise it has no effect in any partition, now or later.
	//
	// Transact itself handles locks held by other transactions. The caller handles all other rejections, failures
	// and conflicts. If a vote is rejected as Aborted and other votes are negative too, the Aborted vote only means
	// that its partition's prepare was cut short. A Write with Spans is executed completely, regardless of its size.
	//
	// Errors are the same as for Write. If ctx ends with a cause of SQLSTATE 55P03, such as ErrLockTimeout, the
	// error is 55P03 and the transaction was not executed.
	Transact(ctx context.Context, t *command.Transaction) ([]*command.Vote, error)
	// LeadsLocally reports whether this node is believed to serve the partition itself. If so, a short request is
	// faster inline than on another goroutine.
	LeadsLocally(p object.PartitionID) bool
	// FollowsLocally reports whether a follower on this node will probably serve the next read of the partition.
	FollowsLocally(p object.PartitionID) bool
	// Validate compares a transaction's read set with the latest state. It neither changes nor locks anything.
	Validate(ctx context.Context, p object.PartitionID, v *command.ValidateRequest) (*command.ValidateResult, error)
}

// CatalogTxn holds the uncommitted catalog changes of a transaction. Its DDL methods return the same errors as
// those of ddl.Schema. The changes are invisible to other sessions until commit, and a change blocks while another
// transaction holds the affected catalog objects.
//
// A CatalogTxn is not safe for concurrent use. It ends with Commit, Rollback, Abandon, or Prepare with alone set.
// Calling Rollback after that is harmless.
type CatalogTxn interface {
	TransactionalDDL
	// Sequences gives access to the sequences that are visible to the transaction.
	Sequences
	// Catalog returns the node's latest catalog, overlaid with the uncommitted changes.
	Catalog() *catalog.Snapshot
	// Own returns the latest descriptor of a table that the transaction holds exclusively, or nil for any other
	// table. The table may no longer be in Catalog.
	Own(id object.TableID) *catalog.Table
	// TakeFences returns the descriptors that all partitions must receive after a change. They revoke access that the
	// transaction's earlier changes have left to other transactions.
	TakeFences() []*catalog.Table
	// Changed reports whether there are uncommitted changes.
	Changed() bool
	// Bytes returns the approximate memory size of the changes.
	Bytes() int64
	// Failed returns a 40001 error if the transaction can no longer commit, and nil otherwise.
	Failed() error
	// Mark returns the current position in the list of changes. Undo rolls back the changes made since a mark, and
	// returns a new mark that replaces the old one.
	Mark() int
	Undo(mark int) int
	// Prepare ensures that the changes can be published. If the argument alone is true, it also publishes them,
	// which commits the transaction. Otherwise it returns a decision table, and the transaction commits by creating
	// an object in that table, atomically with its other writes. catalog.Decision names that object. Any error other
	// than 40003 means that the transaction is not committed.
	Prepare(ctx context.Context, alone bool) (decision *catalog.Table, err error)
	// SetDatabase names the database of the transaction. The default is the initial database.
	SetDatabase(database object.OID)
	// Commit publishes the changes after the transaction has committed with the given timestamp.
	Commit(ctx context.Context, at hlc.Timestamp)
	// CancelsOut reports whether the changes together leave the catalog as it is. The transaction then commits its
	// rows without Prepare, and calls Discard, which is like Rollback but waits.
	CancelsOut() bool
	Discard(ctx context.Context)
	// Rollback discards the changes. It does not wait.
	Rollback()
	// Abandon is called if the outcome of the transaction is unknown. The oracle then resolves it.
	Abandon()
}

// TransactionalDDL contains the schema changes that can be part of a transaction.
type TransactionalDDL interface {
	// CreateTable creates a table and returns its descriptor. created is false if the table already existed and
	// IfNotExists was set.
	CreateTable(ctx context.Context, spec catalog.TableSpec) (t *catalog.Table, created bool, err error)
	AlterTable(ctx context.Context, change catalog.TableChange) (*catalog.Table, error)
	// ChangeDefinitions atomically creates and replaces sequences and similar catalog objects.
	ChangeDefinitions(ctx context.Context, change catalog.DefinitionChange) error
	// Drop atomically removes tables, schemas and definitions.
	Drop(ctx context.Context, drop catalog.DropRequest) error
	TruncateTables(ctx context.Context, truncate catalog.TruncateRequest) error
	// ChangeRoles atomically creates, replaces and removes roles.
	ChangeRoles(ctx context.Context, change catalog.RoleChange) error
	// ChangeSchema creates or renames a schema.
	ChangeSchema(ctx context.Context, change catalog.SchemaChange) error
	// ChangeEntries atomically replaces owners and access control lists.
	ChangeEntries(ctx context.Context, change catalog.EntryChange) error
}

// Sequences allocates blocks of sequence values. Its methods fail with 42P01 if no sequence has the given OID.
type Sequences interface {
	// AllocateSequence reserves between 1 and count values for this node. Unused values become gaps. It fails with
	// 2200H if the sequence is exhausted.
	AllocateSequence(ctx context.Context, sequence object.OID, count int) (catalog.SequenceBlock, error)
	// AllocateOrdered is like AllocateSequence, but the values follow all those that any node has used before.
	AllocateOrdered(ctx context.Context, sequence object.OID, count int) (catalog.SequenceBlock, error)
	// RestartSequence sets the position of a sequence. After it returns, no node uses a value that it had reserved
	// earlier.
	RestartSequence(ctx context.Context, sequence object.OID, to catalog.SequencePosition) error
	// SequencePosition returns the position of a sequence. Values reserved by other nodes count as used.
	SequencePosition(ctx context.Context, sequence object.OID) (catalog.SequencePosition, error)
}

// TentativeSequences remembers the values that it allocates.
type TentativeSequences interface {
	Sequences
	// Return makes the values available again, unless later ones have been allocated. The client must not have seen them.
	Return(context.Context)
}
