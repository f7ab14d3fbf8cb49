package command

import (
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/timeslice"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// A transaction that spans partitions has one TransactionPart for each and uses two-phase commit. Prepare makes a
// participant validate its part, take locks and stage its writes. The transaction is committed as soon as every
// participant has logged a yes vote. Finalize follows asynchronously and applies or discards the staged writes. A
// node that finds a transaction prepared for too long determines its outcome by sending Resolve to every
// participant.

// Prepare makes a partition execute its part of a transaction atomically and stage the writes. If there is only one
// participant, the part is executed and committed immediately, in the same log entry.
//
// A large part is sent as a series of Prepare commands. All but the last have More set, and all but the first have
// Continues set. Only the response to the last one is a vote, and the partition is not prepared before then.
type Prepare struct {
	Transaction  object.TransactionID
	Participants []object.PartitionID // in ascending order
	// Wait makes the command queue for conflicting locks instead of being rejected with Locked. To avoid deadlocks,
	// the sender may set it only if all locks that the transaction's Prepares hold are in partitions with lower IDs.
	Wait bool
	// Owner, if not zero, is the session's transaction. Its own row locks, which the leader keeps in memory, do not
	// block this command.
	Owner object.TransactionID
	// Grant, if not zero, identifies row locks of Owner that the transaction depends on. If they have been lost,
	// the command is rejected with LocksLost. A grant is only valid in the Raft term in which it was issued.
	Grant LockGrant
	// DependentLocks lists the locks that Grant identifies, or a superset of them. In a two-phase commit, the leader
	// adds this list to the last Prepare of the series, whose response is the vote. The partition stores the list
	// while the transaction is prepared, so that a new leader can restore the locks.
	DependentLocks []RowLocks
	More           bool
	Continues      bool
	// Placed means that the oracle assigns locations in the same log entry (a single-entry commit). Objects that
	// the Writes create without a location version get the version of that assignment.
	Placed bool
	Part   TransactionPart
	Bulk   BulkPart
	// LocksTables replaces the locks of Part with locks on their whole tables.
	LocksTables bool
	// Unlimited lifts the limits on the locks and the staged bytes of one transaction.
	Unlimited bool
	// Receipt is returned as the only row of the vote's only result, if this command commits the transaction by itself. It
	// thereby becomes part of the saved outcome. Part must have no Writes.
	Receipt []byte
	// Revision is the same as in Transaction.
	Revision object.Revision
	// Evaluated is set by the partition's leader if it evaluated TransactionPart.Ranges and TransactionPart.Writes before proposing the
	// command.
	Evaluated *LeaderEvaluation
}

// BulkPart holds the fields of a Prepare that belongs to a BulkLoad. It is zero otherwise.
type BulkPart struct {
	// Spans marks the command as part of a BulkLoad. The partition locks these key ranges instead of
	// individual objects. Only Part.Tables and Part.Effects may then be set, and each effect must be in these ranges.
	// Unless Sparse is set, it must create an object. The sender must not write an object twice in one transaction.
	// The transaction's last command must also set Spans.
	Spans []Span
	// DefersIndexes lets a bulk load fill an empty table without maintaining its local indexes. They are then unbuilt,
	// and are built again after the transaction.
	DefersIndexes bool
	// Sparse makes a bulk load lock its spans in the mode LockSparse. Its effects may then also update an object, delete
	// it, or check that it is absent. Its first and last commands must have no effects.
	Sparse bool
	// ReservesRange asks the partition to write one span of a sparse bulk load in place. Part.Ranges holds only that span, and
	// the leader checks that it is empty. Vote.InPlace reports success. Otherwise the command has no effect, and the bulk load
	// may continue.
	ReservesRange bool
}

// LeaderEvaluation marks a Prepare that the leader evaluated before proposing it. The leader has validated the
// Ranges and executed the Writes. It has replaced the Writes with Effects for their changes and with Ranges for
// their reads. The leader guarantees that no earlier log entry changes the data that the evaluation read.
type LeaderEvaluation struct {
	// Term is the leader's Raft term. The leader's guarantee holds only in this term, so a command that is logged in
	// another term is rejected with EvaluationStale. An evaluated command never waits for a lock either. If it
	// conflicts with one, it is rejected with Locked.
	Term uint64
	// Results holds the results of the Writes.
	//
	// RowsOmitted is set on the last Prepare of a series if earlier commands of the series carried some of the
	// result rows. The Results of the last Prepare are then incomplete, so the partition does not store them to
	// answer a retry.
	Results     []*Result
	RowsOmitted bool
	// Exclusive makes the partition lock the Ranges in exclusive mode instead of shared mode. The leader sets it if
	// it splits the part over several commands.
	Exclusive bool
	// SingleWrite means that the original command was a plain Write. It has no transaction ID, and its response is
	// a Result.
	SingleWrite bool
	// Compared means that the leader has also validated two kinds of Effects: those that only read an object, and
	// those that create one. Replicas do not repeat these checks. The leader has removed the Effects that only read
	// an existing object from the command. For an Effect with revision 0, replicas assume that the object does not
	// exist.
	Compared bool
}

// TransactionPart holds the reads and writes of a transaction in one partition. The partition processes the fields
// in order.
type TransactionPart struct {
	// Tables lists the descriptor versions that Ranges and Effects are based on. Each Write carries its own
	// version.
	Tables []TableVersion
	// Ranges are validated and then locked in shared mode until the transaction commits or aborts. During that time
	// no object in them can be created, updated, deleted or moved.
	Ranges []ReadRange
	// Effects are validated against the revisions that the transaction read. Objects that were only read are locked
	// in shared mode, and written objects exclusively.
	Effects []Effect
	// Writes are executed like standalone Write commands. Their objects are locked exclusively. A Write with Spans
	// locks these whole key ranges exclusively.
	Writes []*Write
}

// TableVersion identifies one version of a table descriptor.
type TableVersion struct {
	Table  object.TableID
	Schema object.SchemaVersion
}

// EffectKind specifies what a transaction does to an object that it has read.
type EffectKind uint8

// The kinds of Effect. The values are stored in logs, so only append new ones.
const (
	EffectNone   EffectKind = iota // the object was only read and must be validated
	EffectPut                      // Target.Row becomes the object's row
	EffectDelete                   // the object is deleted
)

// Effect records a transaction's read of one object and its write, if any. Revision is the revision that the
// transaction read, or 0 if the object did not exist. It is object.AnyRevision for a write to a copy of a reference
// table's row that the transaction has not read.
type Effect struct {
	Target
	Kind EffectKind
	// Order becomes Change.Order.
	Order    uint32
	Revision object.Revision
	// Used may only be set on an effect of kind EffectNone. It lists the columns that the transaction used. If these
	// columns are unchanged, validation succeeds even if the object's revision has changed.
	Used UsedColumns
}

// UsedColumns records which columns a transaction used from an existing object that it read by key. Columns may be
// empty. Sum is a checksum of the columns' values. If Sum is 0, the whole object was used.
type UsedColumns struct {
	Columns datum.ColumnSet
	Sum     uint64
}

// UsedSum computes UsedColumns.Sum for a row. The caller must set the unused columns to NULL. Validation of a
// Prepare compares this checksum, so its value must be the same on every replica and in every version of ssmr. buf
// is a scratch buffer for the encoded row.
func UsedSum(stop timeslice.Stopper, row []datum.Datum, buf []byte) (sum uint64, encoded []byte, err error) {
	encoded, err = datum.AppendRowCancelable(stop, buf[:0], row)
	return max(xxhash.Sum64(encoded), 1), encoded, err
}

// Equal reports whether u and o have the same columns and checksum.
func (u UsedColumns) Equal(o UsedColumns) bool {
	return u.Sum == o.Sum && slices.Equal(u.Columns, o.Columns)
}

// ReadRange records a transaction's scan of key ranges, for validation. It holds a fingerprint of the objects in
// Spans that passed the filter.
type ReadRange struct {
	Table        object.TableID
	Spans        []Span
	PushdownExpr []byte // encoded; only its Filter is used, and empty matches all
	Context      EvalContext
	Fingerprint  Fingerprint
	Lookup       *IndexLookup // same meaning as Read.Lookup
	// Home is copied from Read.Home. It means that the transaction scanned Spans in this partition only. Validation
	// therefore requires that this partition is still the home of all objects in Spans.
	Home bool
}

// Fingerprint summarizes the objects that a read found in its key ranges, in order to detect later changes. A
// fingerprint is only meaningful to the partition that computed it.
type Fingerprint struct {
	// Count is the number of objects. Sum is the sum of the hashes of their IDs and revisions.
	Count int64
	Sum   uint64
	// Index is the last log entry that had been applied to the state that was read. If the table has not changed
	// since then, the comparison can be skipped.
	Index uint64
}

// AssignResult is the oracle's response to a location assignment that shares a log entry with partition commands (a
// single-entry commit).
type AssignResult struct {
	// Version is the location version of all newly assigned locations. It is 0 if any ID already has a location or
	// cannot get one. In that case nothing was assigned.
	Version object.LocationVersion
}

// Vote is the response to a Prepare. It is a yes vote if Rejection, Err and Conflict are all nil.
type Vote struct {
	// Rejection is set if the part was not executed. The transaction then holds no locks in the partition, except
	// those from its earlier commands (see Prepare.Continues).
	Rejection *Rejection
	// Err is set if a Write failed with a SQL error. No locks are held.
	Err *pgerror.Error
	// Conflict is set if data that the transaction read has changed. No locks are held.
	Conflict *Conflict
	// Results holds one result per element of TransactionPart.Writes. If a Write with Spans reached the work limit
	// of one log entry, its Result.Rest is set and the sender must continue with those ranges.
	Results []*Result
	// InPlace means that the objects of a bulk load were written directly to their final keys, and that further
	// objects of this table will be as well. This is much cheaper than staging them, so the sender may enlarge its batches.
	// It is false for a batch that also wrote index entries.
	InPlace bool
	// Timestamp is that of the command, in a yes vote. The commit timestamp of a transaction is the latest among its votes.
	Timestamp hlc.Timestamp
}

// Yes reports whether the part can be committed.
func (v *Vote) Yes() bool { return v.Rejection == nil && v.Err == nil && v.Conflict == nil }

// Conflict identifies data that a transaction read and that has since changed.
type Conflict struct {
	// ID is the changed object. It is empty if a key range of Table has changed.
	ID    object.ID
	Table object.TableID
}

// Finalize commits or aborts transactions. It is the second phase of two-phase commit. It is idempotent and ignores
// transactions that the partition does not know. A transaction may only be committed after all participants have
// prepared it. The partition remembers a committed transaction until it is listed in Forget.
type Finalize struct {
	Commit []object.TransactionID
	// Timestamps holds the commit timestamp of each element of Commit. It is empty if all are 0.
	Timestamps []hlc.Timestamp
	Abort      []object.TransactionID
	// Forget lists transactions that every participant has finalized.
	Forget []object.TransactionID
	// Objects limits the number of staged effects that the command applies. If it is 0, the limit is a few
	// thousand.
	Objects int
}

// FinalizeResult is the response to a Finalize.
type FinalizeResult struct {
	// Rest lists the transactions that have more staged effects than one log entry can apply. The sender must
	// finalize them again, and they keep their locks until then.
	Rest []object.TransactionID
}

// Resolve asks a participant for the state of a transaction. If the transaction is not prepared there yet, Resolve
// aborts it so that it never will be.
type Resolve struct {
	Transaction object.TransactionID
}

// ResolveResult is the response to a Resolve.
type ResolveResult struct {
	State TransactionState
	// Timestamp is that of the vote if the transaction is prepared, and that of the commit if it is committed.
	Timestamp hlc.Timestamp
}

// TransactionState is the state of a transaction in one partition.
type TransactionState uint8

// The transaction states. The values are stored in logs, so only append new ones.
const (
	TransactionUnknown   TransactionState = iota
	TransactionPreparing                  // some of its Prepare commands have arrived
	TransactionPrepared
	TransactionCommitted
	TransactionAborted
	TransactionLocking // it only holds row locks in the leader's memory; never logged
)

// LockMode is the mode of a replicated lock that a Prepare takes. For the locks in the leader's memory, see
// RowLockMode.
type LockMode uint8

// The lock modes, from weak to strong. The values are stored in logs, so only append new ones.
const (
	// LockShared prevents other transactions from changing the object.
	LockShared LockMode = iota + 1
	_                   // retired; was used for session locks
	// LockExclusive protects a prepared write. Reads wait for the transaction's outcome.
	LockExclusive
	// LockBulkLoad is held by a BulkLoad that is not prepared yet. It blocks all other locks, but not reads.
	LockBulkLoad
	// LockSparse is held by a BulkLoad on a key range. It locks only those objects of the range that the bulk load has
	// staged, but keeps the range from being moved or locked exclusively.
	LockSparse
)

// LockWaitPolicy specifies what a LockRequest does if there is a conflicting lock.
type LockWaitPolicy uint8

// The wait policies. The values are sent between nodes, so only append new ones.
const (
	LockWaits LockWaitPolicy = iota // wait in the queue
	LockFails                       // NOWAIT: fail with 55P03
	LockSkips                       // SKIP LOCKED: skip the object
	// LockWaitsIfExists is like LockWaits. But if the only target of a read or an evaluation is locked, and is absent or
	// fails the filter, the partition answers at once, without a lock grant.
	LockWaitsIfExists
)

// CancelCommand cancels an earlier command from the same sender. It removes that command from the lock queue, or
// prevents its execution if it has not arrived yet. The command's outcome is then a rejection with Cancelled. If
// the command was already executed, nothing happens.
type CancelCommand struct {
	Command object.CommandID
	// OnlyIfWaiting restricts the cancellation to a command that is waiting in the lock queue. A command that has
	// not reached the partition yet is not affected, however late it arrives.
	OnlyIfWaiting bool
}

func (*Prepare) body()       {}
func (*Finalize) body()      {}
func (*Resolve) body()       {}
func (*CancelCommand) body() {}

// OverlayObject is a transaction's uncommitted write to one object. Row is nil if the transaction has deleted the
// object.
type OverlayObject struct {
	ID  object.ID
	Row []byte
	// Version is the location version that the object has, or will have.
	Version object.LocationVersion
}

// EvaluateRequest asks a partition to compute the effects of a Write without applying them. Like a Read, it does
// not go through the log.
type EvaluateRequest struct {
	Write *Write
	View  StateView
}

// EvaluateResult is the response to an EvaluateRequest.
type EvaluateResult struct {
	Rejection *Rejection
	// Err is the SQL error with which the Write would fail. The error reveals something about the data, so it counts
	// as a read: Effects and Fingerprint then describe the data that the error depends on. All fields of Result
	// except Rest are empty.
	Err      *pgerror.Error
	Conflict *Conflict // set if the validation of StateView.Checks failed
	// Result is the result that the Write would have returned, including Rest.
	Result *Result
	// Effects lists the changes that the Write would make and the revisions that it read. A target that it would
	// not change is listed with EffectNone.
	Effects []Effect
	// Fingerprint covers the objects in Write.Spans, up to Result.Rest, that pass the filter. It excludes the
	// objects in StateView.Overlay.
	Fingerprint Fingerprint
	// Grant identifies the locks that were acquired for StateView.Lock.
	Grant LockGrant
	// Changes is the result of StateView.Since. If Since is zero, only ChangeList.Index is set.
	Changes ChangeList
	// Matches is the result of StateView.MaxMatches.
	Matches MatchList
	// KeyBytes is an upper bound on the size of the index entries that the effects add and remove. Only the
	// partition's leader uses it, and it is not encoded.
	KeyBytes int
}

// StateView selects the state that a read sees, and the validation and locking that accompany the read. The zero
// value is a plain read of the latest state.
type StateView struct {
	// Pin selects a pinned snapshot. The zero value selects the latest state.
	Pin SnapshotPin
	// Include lists the transactions that are prepared in the pinned snapshot and must be treated as committed.
	// Other prepared transactions are invisible.
	Include []object.TransactionID
	// Outgoing lists the moves whose objects had left this partition when its snapshot was pinned, but had not
	// arrived when the destination's snapshot was pinned. The read treats these objects as still being in this
	// partition.
	Outgoing []object.LocationVersion
	// Overlay holds uncommitted writes that override the stored objects. They are sorted by ID and belong to the
	// table that is read. The partition assumes that it owns all of them.
	Overlay []OverlayObject
	// MaxMatches, if not 0, means that Overlay lacks some of the sender's writes in the spans. The response then has a
	// MatchList of at most this many objects, from which the sender learns whether those writes mattered. It needs format
	// version 10.
	MaxMatches int
	// Resume is the MatchList.Resume of an earlier execution of the same Read in this partition, or zero. The sender must
	// still have all writes that were in the overlays up to then. It needs MaxMatches.
	Resume ResumePoint
	// Track makes the read return the revisions and the Fingerprint that the transaction needs for later
	// validation.
	Track bool
	// Checks holds earlier reads, as Ranges and as Effects of kind EffectNone. They are validated against the same
	// state that this read sees.
	Checks *TransactionPart
	// Since makes the read also list the objects that changed between an earlier state and the state that it sees.
	// It requires Track.
	Since ChangeQuery
	// Lock makes the partition lock the request's objects before it reads the latest state, so that other
	// transactions cannot change the result. The locks are kept even if the request is rejected or fails.
	Lock *LockRequest
}

// MatchList is the result of StateView.MaxMatches.
type MatchList struct {
	// Complete is false if there were too many objects, or if the request did not finish in one response. The sender
	// must then discard the response.
	Complete bool
	// Objects lists the objects outside the overlay for which the filter was true or raised an error.
	Objects []object.ID
	// Resume may be set for a Read with a limit.
	Resume ResumePoint
}

// ResumePoint ends a prefix of a Read's span, or of its index span, in which the sender has written every stored object
// that passes the filter. Only the partition interprets it, and ignores it after the table has changed.
type ResumePoint struct {
	Key object.ID // the bound of the rest of the span; empty if there is no resume point
	// Fingerprint covers those objects. Its Index is the last log entry that had changed the table.
	Fingerprint Fingerprint
}

// ChangeQuery asks a partition which objects have changed since an earlier read.
type ChangeQuery struct {
	Index      uint64 // ChangeList.Index of the earlier read; 0 for no query
	MaxObjects int    // maximum number of objects to list
}

// ChangeList is the result of a ChangeQuery.
type ChangeList struct {
	// Index is the value to pass as ChangeQuery.Index next time. It is the index of a log entry that the partition
	// had applied before the read. It is 0 if the partition will not be able to report the changes that follow this
	// read.
	Index uint64
	// All means that any object may have changed since ChangeQuery.Index. If All is false, Objects lists the objects
	// that may have changed. An element of Objects with an empty key stands for all objects with its table ID: all
	// rows of a table, or all placement groups with that PlacementGroup.ID.
	All     bool
	Objects []object.ID
}

// ValidateRequest asks a partition whether the data that a transaction read there is unchanged.
type ValidateRequest struct {
	Part  TransactionPart // Ranges and Effects are validated; Writes are ignored
	Since ChangeQuery
}

// ValidateResult is the response to a ValidateRequest.
type ValidateResult struct {
	Vote    // the verdict on ValidateRequest.Part
	Changes ChangeList
}

// Transaction describes the reads and writes that a coordinator commits atomically across partitions.
type Transaction struct {
	Parts []ParticipantPart
	// Owner is the session's transaction. Its own row locks do not block the commit.
	Owner object.TransactionID
	// BulkLoad holds additional writes, or is nil. Every partition that may receive some of them must be
	// listed in Parts.
	BulkLoad *BulkLoad
	// Revision, if not 0, is the revision of all written objects. See ChosenRevision.
	Revision object.Revision
	// ReportsRowLocks makes the coordinator return a RowLocked vote, instead of waiting for the locks. It is not sent.
	ReportsRowLocks bool
	// LockTimeout, if positive, limits each wait for the row locks of other transactions. It is not sent.
	LockTimeout time.Duration
	// UsesReserve lets the transaction commit on a full disk, because it only decides a schema change. It is not sent.
	UsesReserve bool
}

// BulkLoad is a stream of writes that may be too large for memory. Partitions stage the objects in batches
// under key range locks, so they need no memory per object.
type BulkLoad struct {
	// Spans covers all objects of the bulk load.
	Spans []Span
	// DefersIndexes and Sparse are the same as in Prepare.
	DefersIndexes bool
	Sparse        bool
	// ReservesRanges lets the coordinator send BulkPart.ReservesRange. The coordinator clears it after a failed attempt.
	ReservesRanges bool
	// Stream produces all objects of the bulk load. It passes them to the StageFunc as Effects, a few thousand at a
	// time, and gets back one vote per part, in order. A part without a yes vote was not staged, and may be resent
	// to the same or another partition. Stream is called once per commit attempt. Any error, including one from the
	// StageFunc, aborts the attempt.
	Stream func(stage StageFunc) error
}

// StageFunc sends one batch of a BulkLoad to the partitions to be staged.
type StageFunc func(parts []ParticipantPart) ([]*Vote, error)

// ParticipantPart is a TransactionPart together with the partition that it is for.
type ParticipantPart struct {
	Partition object.PartitionID
	Part      TransactionPart
	Grant     LockGrant // see Prepare.Grant
}

// SnapshotPin identifies a snapshot of a partition that a node keeps open. The zero value refers to no snapshot.
type SnapshotPin struct {
	Node object.NodeID
	ID   uint64
}

// PinnedSnapshot describes a snapshot that a node has pinned.
type PinnedSnapshot struct {
	Pin   SnapshotPin
	Index uint64 // the last log entry that the snapshot contains
	// Layout is the newest partition to which this one has given hash slots, or 0.
	Layout object.PartitionID
	// Transactions lists the transactions that are prepared in the snapshot, or committed and not yet forgotten.
	Transactions []PinnedTransaction
	// Outgoing lists the moves whose objects have left the partition and that have not been cleaned up yet.
	Outgoing []PinnedMove
}

// PinnedTransaction is the state of a transaction in a pinned snapshot.
type PinnedTransaction struct {
	ID           object.TransactionID
	State        TransactionState // prepared or committed
	Participants []object.PartitionID
}

// PinnedMove is an outgoing move in a pinned snapshot.
type PinnedMove struct {
	Move object.LocationVersion
	To   object.PartitionID
}

// String returns the name of the state.
func (s TransactionState) String() string {
	names := [...]string{"unknown", "preparing", "prepared", "committed", "aborted", "locking"}
	if int(s) < len(names) {
		return names[s]
	}
	return "unknown"
}

// String returns the name of the mode.
func (m LockMode) String() string {
	names := [...]string{"none", "shared", "unknown", "exclusive", "loading", "sparse"}
	if int(m) < len(names) {
		return names[m]
	}
	return "unknown"
}
