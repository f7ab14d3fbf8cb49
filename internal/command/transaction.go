package command

import (
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/internal/turns"
)

// A transaction over several partitions is one Part for each. Prepare has a part
// checked, locked and staged; the transaction is committed at the moment when the
// log of every participant holds its yes. Conclude, which follows behind, makes
// staged effects the objects' values, or drops them. Whoever finds a transaction
// prepared for too long asks every participant with Resolve.

// Prepare makes a partition execute its part of a transaction, all or none, and
// stage what it writes. With one participant there is nothing to wait for: the
// part is executed and committed at once, in this one entry of the log.
//
// A large part comes in several commands, in order: all but the last have More
// set, and all but the first Continues. Only the answer to the last is a vote; a
// partition that has not had it is not prepared.
type Prepare struct {
	Transaction  object.TransactionID
	Participants []object.PartitionID // ascending
	// Wait has the command wait in the queue where it meets a lock, in place of
	// being refused as Locked. The sender holds locks in lesser partitions only.
	Wait bool
	// Owner, where it is not zero, is the session's transaction: its row locks, which the
	// leader keeps in its memory, do not stand in the way.
	Owner object.TransactionID
	// Grant, where it is not zero, names locks of the Owner that the client relies on: where
	// they were lost since, the command is refused as Unlocked. No other term's leader has them.
	Grant LockGrant
	// Relied are the locks that Grant names, or more. The leader adds them to the command that votes, where the transaction
	// is decided elsewhere, too: the partition keeps them while it is prepared, for the next leader.
	Relied    []RowLocks
	More      bool
	Continues bool
	// Placed says that what the Writes create without a location version gets the one that
	// the oracle assigns in the same entry of the log, which it shares with the partition.
	Placed bool
	Part   Part
	// Loaded makes it a command of a Load: these ranges are locked in place of the objects in them.
	// The Part has only Tables, and Effects that create objects in these ranges. The sender names no
	// object twice in a transaction. The last command of the transaction has Loaded, too.
	Loaded []Span
	// Evaluated is set by the partition's leader, where it has evaluated Ranges and Writes
	// beside the log.
	Evaluated *Evaluated
}

// Evaluated says that the Ranges of a Prepare have been compared, and that its Writes have been
// computed: what they change is among its Effects, what they have read among its Ranges, and they are
// gone. The leader has seen to it that nothing which that rests on is changed before it in the log.
type Evaluated struct {
	// Term is the leader's: in an entry of another term nobody can say so. The command is
	// refused as Outdated then, and where it meets a lock, as Locked; it does not wait.
	Term uint64
	// Results are those of the Writes. Large says that rows are missing, which others of its
	// commands have returned: the answer is not given again.
	Results []*Result
	Large   bool
	// Exclusive locks the Ranges for the transaction alone: more of it is to come.
	Exclusive bool
	// Single says that the command was a Write. It has no transaction, and is answered with a
	// Result.
	Single bool
	// Compared says that the leader has compared the Effects, too, as far as they write nothing or create an object. Those of
	// objects that exist and are not written are gone, and an object of revision 0 need not be looked for.
	Compared bool
}

// Part is one partition's share of a transaction. What it does is done in the
// order of the fields.
type Part struct {
	// Tables are the descriptors that Ranges and Effects were made against; Writes
	// name their own.
	Tables []TableVersion
	// Ranges are checked, and locked as shared until the transaction is concluded:
	// nothing is created, changed, deleted, or moved in or out in them.
	Ranges []Range
	// Effects are checked against the revisions that the transaction has read;
	// objects that are only checked are locked as shared, others exclusively.
	Effects []Effect
	// Writes are executed as commands are. Objects are locked exclusively; for a
	// Write with Spans these are locked exclusively as a whole.
	Writes []*Write
}

// TableVersion names a descriptor.
type TableVersion struct {
	Table  object.TableID
	Schema object.SchemaVersion
}

// EffectKind says what a transaction does to an object that it has read.
type EffectKind uint8

// The kinds of Effect. They are in logs: append only.
const (
	EffectNone   EffectKind = iota // it is checked only
	EffectPut                      // Target.Row is its row from now on
	EffectDelete                   // it is deleted
)

// Effect is what a transaction has read, and does to one object. Revision is
// that of the object when it was read; 0 says that there was none.
type Effect struct {
	Target
	Kind     EffectKind
	Revision object.Revision
	// Used, of one that is checked only, allows for another revision.
	Used Used
}

// Used is what a transaction has used of an object that it has read by its key, and that exists: some
// columns, perhaps none, whose values have this sum. With Sum 0 it is all of the object.
type Used struct {
	Columns datum.Columns
	Sum     uint64
}

// UsedSum is the sum of a row in which the columns that are not used are NULL. It is part of what a Prepare means, so it is
// the same on each replica and in each version. The row is encoded into room.
func UsedSum(stop turns.Stopper, row []datum.Datum, room []byte) (sum uint64, encoded []byte, err error) {
	encoded, err = datum.AppendRowLong(stop, room[:0], row)
	return max(xxhash.Sum64(encoded), 1), encoded, err
}

// Equal reports whether two are the same.
func (u Used) Equal(o Used) bool { return u.Sum == o.Sum && slices.Equal(u.Columns, o.Columns) }

// Range is what a transaction has read of key ranges: a fingerprint of the
// objects in Spans that Filter accepts.
type Range struct {
	Table   object.TableID
	Spans   []Span
	Program []byte // only its Filter counts; empty means all
	Context Context
	Print   Fingerprint
	Lookup  *Lookup // as that of Read
	// Home is that of Read: no other partition was read, so this one still has to be the home of all objects in Spans.
	Home bool
}

// Fingerprint tells whether what a read has found in its key ranges is the same
// still. The partition that makes it compares it.
type Fingerprint struct {
	// Count is the number of objects, Sum the sum of hashes of their ids and
	// revisions.
	Count int64
	Sum   uint64
	// Index is the last log entry that the state which was read contains: where the
	// table has not changed since, there is nothing to compare.
	Index uint64
}

// Assigned is the oracle's answer to an assignment in an entry that it shares with
// partitions.
type Assigned struct {
	// Version is that of all locations, which are new; 0 where some id has one already, or
	// cannot get one: none was given then.
	Version object.LocationVersion
}

// Vote is the answer to a Prepare. It is a yes where the first
// three fields are nil.
type Vote struct {
	// Refusal is set where the part was not executed. It holds no locks then, but
	// for those of earlier commands of the same transaction (Prepare.Continues).
	Refusal *Refusal
	// Err is set where a Write failed as a statement fails. No locks are held.
	Err *pgerror.Error
	// Conflict is set where something that the transaction has read has changed. No
	// locks are held.
	Conflict *Conflict
	// Results are those of Part.Writes. A Write with Spans that has reached the bound
	// of one log entry has Rest: the sender continues with it.
	Results []*Result
	// InPlace says that the objects of a load were written in their places, as the next ones of the table will be. That
	// costs a fraction of what it costs to stage them.
	InPlace bool
}

// Yes reports whether the part can be committed.
func (v *Vote) Yes() bool { return v.Refusal == nil && v.Err == nil && v.Conflict == nil }

// Conflict says what a transaction has read that has changed since.
type Conflict struct {
	// ID is the object; empty where a range of Table has changed.
	ID    object.ID
	Table object.TableID
}

// Conclude ends transactions. It is idempotent, and says nothing of transactions
// that the partition does not know. A transaction that is committed has to have
// been prepared everywhere; the partition remembers it until it is forgotten.
type Conclude struct {
	Commit []object.TransactionID
	Abort  []object.TransactionID
	// Forget names transactions that every participant has concluded.
	Forget []object.TransactionID
	// Objects bounds the effects that are carried out; 0: some thousands.
	Objects int
}

// Concluded is the answer to a Conclude.
type Concluded struct {
	// Rest names transactions whose staged effects are more than one log entry may
	// write: conclude them again. They stay locked until then.
	Rest []object.TransactionID
}

// Resolve asks what became of a transaction. One that is not prepared never will
// be: it is aborted by the question.
type Resolve struct {
	Transaction object.TransactionID
}

// Resolution is the answer to a Resolve.
type Resolution struct {
	State TransactionState
}

// TransactionState is what a partition knows of a transaction.
type TransactionState uint8

// The states of a transaction in a partition. They are in logs: append only.
const (
	TransactionUnknown   TransactionState = iota
	TransactionPreparing                  // some of its parts have come
	TransactionPrepared
	TransactionCommitted
	TransactionAborted
	TransactionLocking // a session has row locks, in the leader's memory: never in a log
)

// LockMode says what a lock keeps others from.
type LockMode uint8

// The modes of locks, from weak to strong. They are in logs: append only.
const (
	// LockShared keeps others from changing the object.
	LockShared LockMode = iota + 1
	_                   // was that of a session's locks
	// LockExclusive is that of a prepared change: reads wait for its outcome.
	LockExclusive
	// LockLoading is that of a Load that is not prepared yet: nobody else gets a lock, but reads go on.
	LockLoading
)

// LockWait says what a LockRequest does where it meets another lock.
type LockWait uint8

// The ways of waiting. They are on the wire: append only.
const (
	LockWaits LockWait = iota // in the queue
	LockFails                 // it fails with 55P03
	LockSkips                 // the object is left out
)

// Withdraw takes a command of the same sender that waits in the queue out of it, or sees to it
// that one that has not come yet is not executed: the outcome is a refusal as Withdrawn.
// Where it was executed nothing happens.
type Withdraw struct {
	Command object.CommandID
	// Waiting has it leave alone a command that does not wait: that may be under way, for as long as
	// it takes.
	Waiting bool
}

func (*Prepare) body()  {}
func (*Conclude) body() {}
func (*Resolve) body()  {}
func (*Withdraw) body() {}

// Overlaid is an object as a transaction sees it by its own writes: Row nil
// means that it has deleted it.
type Overlaid struct {
	ID  object.ID
	Row []byte
	// Version is the location version that it has, or will have.
	Version object.LocationVersion
}

// Evaluate computes what a Write would do, and changes nothing. It is answered
// outside the log, like a Read.
type Evaluate struct {
	Write *Write
	View  View
}

// Evaluation is the answer to an Evaluate.
type Evaluation struct {
	Refusal *Refusal
	// Err is why the Write would fail. What that tells of the state counts as read:
	// Effects and Print are what it rests on, and of Result there is only Rest.
	Err      *pgerror.Error
	Conflict *Conflict // of View.Checks
	// Result is what the Write would have answered, Rest included.
	Result *Result
	// Effects are what it would do to objects, and what it has read of those that
	// it names by Targets: a target that it would leave alone is of EffectNone.
	Effects []Effect
	// Print is of the objects in Write.Spans (up to Result.Rest) that the filter
	// accepts, without the View's own objects.
	Print Fingerprint
	// Grant names the locks that View.Lock has got.
	Grant LockGrant
	// Changes are what View.Since asks for; without it there is an Index.
	Changes Changes
	// KeyBytes is how long the entries in indexes can be that the effects write and remove. It is for the partition's
	// leader, and not encoded.
	KeyBytes int
}

// View is the state that a read sees, where it is not simply the newest.
type View struct {
	// Pin names a snapshot that was pinned; zero means the newest state.
	Pin Pin
	// Include lists the transactions that are prepared in the pinned snapshot and
	// count as committed in it. The others that are prepared do not.
	Include []object.TransactionID
	// Outgoing lists moves whose objects have left the pinned snapshot, and have not
	// arrived in that of their destination: they count as being here.
	Outgoing []object.LocationVersion
	// Overlay holds objects in place of those of the state, ascending by id, each in
	// the Read's table. The partition takes all of them for its own.
	Overlay []Overlaid
	// Track has the read tell what a transaction has to check later: revisions
	// and a Fingerprint.
	Track bool
	// Checks is compared with the state that is read, in the same instant: its Ranges
	// and Effects (all of EffectNone).
	Checks *Part
	// Since, with Track, has the read tell what has changed until its state, beside what is compared.
	Since Since
	// Lock has the objects that are named locked, in the newest state, before it is read: so
	// it is as nobody changes it any more. A refusal or an error does not take locks back.
	Lock *LockRequest
}

// Since asks which objects of a partition have changed.
type Since struct {
	Index uint64 // Changes.Index of the state from which on it is asked; 0: it is not
	Most  int    // more are not listed
}

// Changes tells what has changed in a partition, to who has read in it before.
type Changes struct {
	// Index is what Since.Index is the next time: a log entry that the state which was read contains; 0:
	// nothing can be said of changes since it.
	Index uint64
	// All says that anything may have changed since Since.Index. Otherwise Objects are those that may
	// have: an id with an empty key stands for a table, or for the groups of that number.
	All     bool
	Objects []object.ID
}

// Validate asks whether what a transaction has read in a partition is as it was.
type Validate struct {
	Part  Part // Ranges and Effects are compared; Writes do not matter
	Since Since
}

// Validation is the answer to a Validate.
type Validation struct {
	Vote    // on the part
	Changes Changes
}

// Transaction is what a client of the partitions wants done in several of them, all
// or none.
type Transaction struct {
	Parts []Share
	// Owner is the session's transaction, whose row locks do not stand in the way.
	Owner object.TransactionID
	// Load is what it creates beside that; nil: nothing. Each partition that may get some of it has a part.
	Load *Load
}

// Load is new objects, more than fit into memory. Partitions stage them piece by piece, under locks of
// key ranges, so that they keep nothing in memory for each.
type Load struct {
	// Spans contain all of the objects.
	Spans []Span
	// Stream calls stage with all objects, some thousands at a time, as Effects. The votes are in the order of the
	// parts; a part that gets no yes was not staged, and may be sent again, or elsewhere. An error, also one of stage, ends
	// the attempt without effect. Stream is called once for each attempt.
	Stream func(stage Stage) error
}

// Stage has partitions stage parts of a Load.
type Stage func(parts []Share) ([]*Vote, error)

// Share is the part of one partition.
type Share struct {
	Partition object.PartitionID
	Part      Part
	Grant     LockGrant // see Prepare.Grant
}

// Pin names a snapshot that a node holds of a partition; zero is none.
type Pin struct {
	Node object.NodeID
	ID   uint64
}

// Pinned is what a node tells of a snapshot that it has pinned.
type Pinned struct {
	Pin   Pin
	Index uint64 // the last log entry that the snapshot contains
	// Transactions are those that the snapshot knows: prepared, or committed and
	// not forgotten.
	Transactions []PinnedTransaction
	// Outgoing are moves whose objects have left and that are not settled.
	Outgoing []PinnedMove
}

// PinnedTransaction is a transaction in a pinned snapshot.
type PinnedTransaction struct {
	ID           object.TransactionID
	State        TransactionState // prepared or committed
	Participants []object.PartitionID
}

// PinnedMove is a move in a pinned snapshot.
type PinnedMove struct {
	Move object.LocationVersion
	To   object.PartitionID
}

// String names the state.
func (s TransactionState) String() string {
	names := [...]string{"unknown", "preparing", "prepared", "committed", "aborted", "locking"}
	if int(s) < len(names) {
		return names[s]
	}
	return "unknown"
}

// String names the mode.
func (m LockMode) String() string {
	names := [...]string{"none", "shared", "unknown", "exclusive", "loading"}
	if int(m) < len(names) {
		return names[m]
	}
	return "unknown"
}
