package execute

import (
	"context"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/memory"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/tablelocks"
	"github.com/ssmr/ssmr/planner/status"
)

// Dependencies are what the executor calls. All are safe for use from several
// goroutines. Errors: an error with a *pgerror.Error in its chain is told to the
// client with that SQLSTATE, any other one is XX000 (from Directory: 40001) and
// only logged, except where a method says otherwise. Every method that takes a ctx returns soon
// after it ended.
type Dependencies struct {
	Catalog   Catalog
	Directory Directory
	Schema    Schema
	Mover     Mover
	Sequences Sequences
	// Draft begins the schema changes of a transaction; nil: there are none in transactions.
	Draft func(object.TransactionID, object.RoleID) Draft
	// Await hears that a transaction waits for another one, which has a table for itself. 40P01: that
	// waits, over others, for it. nil: nobody looks.
	Await func(ctx context.Context, waiter, holder object.TransactionID) error
	// ClaimTables is Executor.ClaimTables of all nodes, as far as they answer; nil: there is only this one.
	ClaimTables func(context.Context, tablelocks.Claim) []object.TransactionID
	Partitions  Partitions
	Policies    Policies
	// Founder creates objects where a policy wants them in one round; nil: it takes two.
	Founder Founder
	// Trace hears what commands touch; nil: nobody does.
	Trace Trace
	// Status serves schema ssmr; nil fields of what it returns are NULL.
	Status status.Source
	// Clock gives the time of now() and of time-outs; nil is the system's.
	Clock Clock
}

// Catalog is the node's copy of the oracle's catalog.
type Catalog interface {
	// Catalog returns the newest snapshot that the node has. It never blocks and
	// never returns nil; before the node has heard of the oracle the snapshot is
	// empty.
	Catalog() *catalog.Snapshot
	// Refresh returns when Catalog returns a snapshot that is at least as new as
	// the oracle's catalog was when Refresh was called (linearizable).
	Refresh(ctx context.Context) error
	// RefreshPlaces is Refresh as far as partitions and slots are concerned. It does not wait for
	// transactions that are being committed and change the catalog, so they can call it.
	RefreshPlaces(ctx context.Context) error
	// Current is Refresh where the node has not heard of the oracle for some seconds:
	// so long may a role do on it what another node has forbidden.
	Current(ctx context.Context) error
	// AwaitInstalled waits, for a short time at most, until all partitions have the descriptors of Catalog.
	// It costs nothing while that has not changed.
	AwaitInstalled(ctx context.Context)
}

// Directory says where objects live: the node's cache, and behind it the oracle.
type Directory interface {
	// Lookup asks the cache only. It is on the path of every statement: it does
	// not block, and does not allocate. For an object of a static table a hit
	// is an exception; a miss means its home, as far as the node knows.
	Lookup(id object.ID) (catalog.Located, bool)
	// Locate answers for each id, in their order, from the cache or from the
	// oracle (one call for all that the cache lacks). An answer of the oracle is
	// never older than the call. A zero Location with Cached false is final: the
	// directory had no entry at a moment since the call began.
	Locate(ctx context.Context, ids []object.ID) ([]catalog.Located, error)
	// Confirm is Locate past the cache: the oracle's leader answers, linearizably.
	// The cache learns the answers.
	Confirm(ctx context.Context, ids []object.ID) ([]catalog.Located, error)
	// Assign gives ids without a location one; ids that have one keep it. The
	// answers are the locations that stand, in the order of the assignments. It
	// is idempotent: after an error it may be called again. An error with SQLSTATE
	// 40001 means that a partition must not get an id, by limits that the node may not know
	// yet, or that the table is being changed, or is gone: places are chosen anew with the
	// newest catalog, or the statement is planned anew.
	Assign(ctx context.Context, assignments []catalog.Assignment) ([]object.Location, error)
	// Learn takes what a partition said of objects that it does not own. An
	// older version than the cache has is ignored. A zero location is not learnt.
	Learn(redirects []command.Redirect)
	// Release says that a partition has deleted these objects, so that their
	// directory entries may be given up. It does not block; what does not fit in
	// its queue is dropped, and swept by the oracle some day.
	Release(ids []object.ID)
	// History returns the places that an object has had, oldest first, as far as they
	// are kept; empty where the directory has no entry. Linearizable.
	History(ctx context.Context, id object.ID) ([]catalog.Placed, error)
}

// Schema changes tables. Each method returns when the oracle has logged the
// change, all partitions have it, and Catalog of this node shows it. A method
// that fails with 40001 changed nothing, because the table's version is not
// current any more: the statement is planned anew. Other SQLSTATEs (42P07,
// 23502, 23514, ...) are for the client, and say that nothing changed. If ctx
// ended or the oracle was lost meanwhile, the error is 40003, and the change may
// still be completed.
type Schema interface {
	SchemaChanges
	// ChangePolicy makes, replaces or drops a policy that is a program; ChangePartition
	// replaces the limits of a partition. 2BP01: a table is placed by it. Partitions do
	// not have to know of either.
	ChangePolicy(ctx context.Context, change catalog.PolicyChange) error
	ChangePartition(ctx context.Context, change catalog.PartitionChange) error
}

// SchemaChanges are those that can be a part of a transaction.
type SchemaChanges interface {
	// CreateTable makes a table and returns its descriptor. created is false where
	// it existed and IfNotExists excused it.
	CreateTable(ctx context.Context, spec catalog.TableSpec) (t *catalog.Table, created bool, err error)
	AlterTable(ctx context.Context, change catalog.Change) (*catalog.Table, error)
	// ChangeDefinitions makes and replaces sequences and their like, all or none.
	ChangeDefinitions(ctx context.Context, change catalog.DefinitionChange) error
	// Drop removes tables, schemas and definitions, all or none.
	Drop(ctx context.Context, drop catalog.Drop) error
	TruncateTables(ctx context.Context, truncate catalog.Truncate) error
	// ChangeRoles makes, replaces and removes roles, all or none.
	ChangeRoles(ctx context.Context, change catalog.RoleChange) error
	// ChangeSchema makes a schema, or renames one.
	ChangeSchema(ctx context.Context, change catalog.SchemaChange) error
	// ChangeEntries replaces owners and access control lists, all or none.
	ChangeEntries(ctx context.Context, change catalog.EntryChange) error
}

// Draft is the catalog as a transaction has changed it. Its changes have the errors of Schema's, but nobody else sees them before the transaction is committed, and a change waits while
// other transactions have what it is about. It belongs to one goroutine. It ends with a Prepare that
// is alone, with Commit, Rollback or Abandon; Rollback is harmless after these.
type Draft interface {
	SchemaChanges
	// Sequences are those that the transaction sees.
	Sequences
	// Catalog is the newest catalog of the node with the changes laid over it.
	Catalog() *catalog.Snapshot
	// Own is the newest descriptor of a table that nobody else can use before the transaction ends;
	// nil for others. It may not be in Catalog any more.
	Own(id object.TableID) *catalog.Table
	// Changed reports whether there are changes.
	Changed() bool
	// Bytes is about what the changes take in memory.
	Bytes() int64
	// Failed is why the transaction cannot be committed any more, where that is so: 40001.
	Failed() error
	// Mark says how far the changes have come. Undo takes back those since a Mark; it is the one that
	// it returns from then on.
	Mark() int
	Undo(mark int) int
	// Prepare makes sure that the changes can be published. With alone they are, and the transaction
	// is committed. Otherwise it is if the object that catalog.Decision names is created, in the table
	// that is returned, together with all that it writes. An error other than 40003 says that it
	// is not committed.
	Prepare(ctx context.Context, alone bool) (decision *catalog.Table, err error)
	// Commit publishes the changes of a transaction that is committed.
	Commit(ctx context.Context)
	// Rollback gives the changes up. It does not wait.
	Rollback()
	// Abandon is for who does not know whether the transaction is committed: the oracle finds out.
	Abandon()
}

// Mover moves objects.
type Mover interface {
	// Move has objects moved, and returns when all that can be is, with what
	// became of each in the request's order. At most MaxMoveBatch ids. When ctx
	// ends before, moves that the oracle has logged go on: the error says 40003.
	// MoveUnknown in a result is an object whose move failed and may be tried again.
	Move(ctx context.Context, request catalog.MoveRequest) ([]catalog.MoveResult, error)
}

// MaxMoveBatch is the most ids that the executor puts in one MoveRequest.
const MaxMoveBatch = 512

// Sequences gives out blocks of the values of sequences. 42P01: there is none of the number.
type Sequences interface {
	// AllocateSequence reserves values for this node alone, at most count and at least one. Values that
	// are not used are gaps. 2200H: there are none left.
	AllocateSequence(ctx context.Context, sequence object.OID, count int) (catalog.Block, error)
	// RestartSequence sets where a sequence stands. When it returns, no node gives out a value that it
	// had reserved before.
	RestartSequence(ctx context.Context, sequence object.OID, to catalog.Position) error
	// SequencePosition tells where a sequence stands. What other nodes have reserved counts as given out.
	SequencePosition(ctx context.Context, sequence object.OID) (catalog.Position, error)
}

// Partitions sends commands to the leaders of partitions. Its methods find the
// leader, and try again while there is none, until ctx ends. What a partition
// says is data (a Refusal, an Err in the result); an error means that there is no
// answer.
type Partitions interface {
	// Write has a command executed, at most once for each call however often it is
	// sent. An error with SQLSTATE 40001, 55P03 or 57P03 in its chain means that it was not
	// executed and will not be; with any other error that is unknown.
	Write(ctx context.Context, p object.PartitionID, w *command.Write) (*command.Result, error)
	// Read begins a read. The chunk's Cursor, if it is not zero, continues it; it
	// must be read to its end or closed.
	Read(ctx context.Context, p object.PartitionID, r *command.Read) (*command.Chunk, error)
	// Next continues a read. The cursor is lost with the node that holds it, or
	// after some idle time: SQLSTATE 40001 (start the statement over).
	Next(ctx context.Context, p object.PartitionID, c command.Cursor) (*command.Chunk, error)
	// CloseCursor ends a read early. It does not wait for the answer; cursors that
	// are not closed are by their idle time.
	CloseCursor(p object.PartitionID, c command.Cursor)
	// Execute has another command executed: *command.InstallTable, *command.BuildIndex. A nil error
	// means that it was.
	Execute(ctx context.Context, p object.PartitionID, body command.Body) (any, error)

	// Transact has parts executed, all or none, at one instant. It is committed where
	// all votes, which are in the order of the parts, are yes. Where one is not, nothing
	// took effect in any partition, and nothing will. Locks of other transactions it
	// deals with itself; what a vote refuses for another reason, fails or finds in
	// conflict is the caller's; one that is refused as Aborted beside others is of a
	// partition that was not asked to the end. A Write with Spans is executed as a whole, whatever its
	// size. Errors are as of Write; 55P03 where ctx ended with a cause (context.Cause) of that
	// SQLSTATE, as ErrLockTimeout is: it was not executed.
	Transact(ctx context.Context, t *command.Transaction) ([]*command.Vote, error)
	// Evaluate computes what a Write would do in the newest state, or that of the
	// View. It waits for transactions that have staged changes of its objects.
	Evaluate(ctx context.Context, p object.PartitionID, e *command.Evaluate) (*command.Evaluation, error)
	// Near reports whether this node answers for a partition, as far as it knows: a short question takes less time than to
	// have another goroutine ask it.
	Near(p object.PartitionID) bool
	// Validate compares what a transaction has read with the newest state. It changes and locks nothing.
	Validate(ctx context.Context, p object.PartitionID, v *command.Validate) (*command.Validation, error)
	// Snapshot pins the state of partitions at one instant: one between the call
	// and its return, at which everything that was acknowledged before the call is in
	// it. It must be closed. It is lost with a node that holds a part of it, or
	// after some idle time: its calls fail with 40001 then.
	Snapshot(ctx context.Context, parts []object.PartitionID) (Snapshot, error)
	// NewTransaction names a session's transaction, for its locks: Lock, and Read and Evaluate
	// with View.Lock. Partitions keep them in their leaders' memory.
	NewTransaction() object.TransactionID
	// Lock locks objects, or ranges, for a transaction. It waits until ctx ends.
	Lock(ctx context.Context, p object.PartitionID, l *command.LockRequest) (*command.LockAnswer, error)
	// UnlockObjects gives up some locks of a transaction that goes on. It waits until they are,
	// or nearly so: what the transaction locks next it keeps.
	UnlockObjects(p object.PartitionID, owner object.TransactionID, ids []object.ID)
	// Unlock gives up all locks of a transaction. It does not wait.
	Unlock(owner object.TransactionID)
}

// Snapshot is the state of several partitions at one instant. Its methods may be
// called from several goroutines.
type Snapshot interface {
	// Read and Evaluate are those of Partitions, of this state; they set what View
	// says of pins, included transactions and outgoing moves. Cursors of chunks are
	// continued with Partitions.Next.
	Read(ctx context.Context, p object.PartitionID, r *command.Read) (*command.Chunk, error)
	Evaluate(ctx context.Context, p object.PartitionID, e *command.Evaluate) (*command.Evaluation, error)
	// Keep has the state kept until Close though nobody reads from it, but no longer than
	// most: its calls fail with 72000 then.
	Keep(most time.Duration)
	// Close lets the state go. It does not wait. Open cursors stay.
	Close()
}

// Policies asks placement policies.
type Policies interface {
	// Place chooses a partition for each object of a table that is not static, in
	// one call for a statement. What it answers has been checked: each partition
	// exists and may get the object (catalog.Rules, catalog.PartitionLimits). Where the
	// policy does not answer, or not rightly, the table's fall-back does. Place bounds its
	// own time. 55000: there is no partition that may get the objects.
	Place(ctx context.Context, request PlaceRequest) (Places, error)
	// ReplaceColumns are the columns, as indexes, whose update makes the table's
	// policy be asked again; nil as a rule. It is on the path of every update: it does not
	// block.
	ReplaceColumns(t *catalog.Table) []int
	// Replace asks where objects are to live that have changed: Current and Bytes are
	// set, Rows are those after the update. A policy that fails lets them stay.
	Replace(ctx context.Context, request PlaceRequest) (Places, error)
	// Allowed reports whether a partition may get objects of a table that take about so
	// many bytes; if not, the error (55000) says why.
	Allowed(t *catalog.Table, p object.PartitionID, bytes int64) error
	// Check starts the program of a policy that is to be made or changed, beside the
	// one that runs, and has it accept the tables that are placed by it. The error is for
	// the client.
	Check(ctx context.Context, policy catalog.Policy) error
}

// Places is what a policy answers.
type Places struct {
	Partitions []object.PartitionID // in the order of the request
	Reasons    []string             // of each; nil: none
	// Policy and Version are who chose: the table's policy, or its fall-back.
	Policy  string
	Version string
	// Notice is for the client: why the fall-back has chosen; empty: it has not.
	Notice string
}

// PlaceRequest is what a policy is asked about.
type PlaceRequest struct {
	Table *catalog.Table
	// Rows hold for each object a value for each of Table.Columns.
	Rows [][]datum.Datum
	// Homes are the partitions that the static rule would give.
	Homes []object.PartitionID
	// Current are the partitions that the objects live in, where they are not new;
	// nil where they are.
	Current []object.PartitionID
	// Bytes is what they take, nil where they are new.
	Bytes []int64
	// DryRun says that nothing will be done with the answer. Shifts is what the
	// same dry run was told before: by how much partitions would grow.
	DryRun bool
	Shifts map[object.PartitionID]int64
	// Hint is the session's setting ssmr.hint.
	Hint string
	// Memory holds what the policy is told, while it is asked; nil: no bound.
	Memory *memory.Hold
}

// Trace hears what commands touch, for simulations of policies.
type Trace interface {
	// Touched is told once of each statement outside of transactions, and of each
	// transaction, that took effect: the first 65,536 touches of it. It does not block, and
	// keeps nothing of touches. A row of INSERT ... ON CONFLICT is told as created, whatever
	// was there; an update or a delete of keys may have found none of some.
	Touched(touches []Touch)
}

// Touch is an object, or a range of a table, that a command has touched.
type Touch struct {
	Table *catalog.Table
	ID    object.ID // empty: a range
	// Span is the range; zero: all of the table.
	Span command.Span
	Kind TouchKind
	// Values are those of a created object, one for each of Table.Columns. Of an updated
	// one they are those of the columns in Set: what the statement sets them to, where
	// it says that itself.
	Values []datum.Datum
	Set    []int // indexes of columns, of an update
}

// TouchKind is what was done to what was touched.
type TouchKind uint8

// The kinds.
const (
	TouchRead TouchKind = iota
	TouchCreate
	TouchUpdate
	TouchDelete
)

// Clock tells the time.
type Clock interface {
	Now() time.Time
}
