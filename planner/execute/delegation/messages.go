package delegation

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/workload"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/lockmode"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// Mode is the setting ssmr.delegation.
type Mode uint8

const (
	// Off runs every statement on the session's node.
	Off Mode = iota
	// Auto delegates a statement if that is expected to save round trips.
	Auto
	// Always delegates every statement that can be, even to the session's own node. It is for tests.
	Always
)

// ErrUnsuitable ends a statement that needs something that only the session's node has. Clients never see it.
var ErrUnsuitable = pgerror.NotSupported("delegation of this statement")

// The limits beyond which a statement runs on the session's node.
const (
	// MaxStatementBytes limits the text together with the parameters.
	MaxStatementBytes = 128 << 10
	// MaxSessionBytes limits the encoding of a Session.
	MaxSessionBytes = 16 << 10
	// MaxLentBytes and MaxLentLocks limit the state of a transaction before the statement. Every statement sends that state,
	// so a long transaction would otherwise take quadratic time.
	MaxLentBytes = 64 << 10
	MaxLentLocks = 256
	// MaxResultBytes limits the rows of the result, and also the read/write set after the statement.
	MaxResultBytes = 1 << 20
)

// Session is the part of a session's state that rarely changes.
type Session struct {
	Database    string
	DatabaseOID object.OID
	// Login is the role that logged in, User the session user, and Current the current role.
	Login, User, Current Role
	TempSchema           string // empty if the session has none
	Settings             []Setting
}

// Role is a role and the name under which the session knows it.
type Role struct {
	ID   object.RoleID
	Name string
}

// Setting is the value of a run-time parameter.
type Setting struct{ Key, Value string }

// Statement holds the inputs for planning a statement and evaluating its functions on the delegate.
type Statement struct {
	Session        string // see AppendSession
	Text           string // empty for COMMIT
	Types          []datum.Type
	Params         []datum.Datum
	CatalogVersion uint64
	PID            int32
	// The times are those of sqlfn.Session.
	TransactionTime, StatementTime int64
	LastUUIDTime                   uint64
}

// Request asks the delegate to run a statement.
type Request struct {
	Statement
	Partition  object.PartitionID // is expected to have all rows
	Locality   object.ID          // see txn.Locality; may be empty
	Isolation  uint8              // a txn.Isolation
	RoundTrips uint32             // so far, including this request
	Sampled    bool               // asks for Reply.Accesses
	Serials    []Serials
	// Reserved is ignored. Release 0.2.0 lists index entries in other partitions here, and gets its statement back.
	Reserved []object.ID
	Txn      *TxnState    // nil if the statement runs outside the session's transaction
	Snapshot *PinnedState // of Partition; nil unless the session's transaction has a snapshot
}

// PinnedState names the part of a snapshot that is in one partition. See command.StateView and snapshots.Handle.
type PinnedState struct {
	Node     object.NodeID            `json:"node"`
	Pin      uint64                   `json:"pin"`
	Include  []object.TransactionID   `json:"include,omitempty"`
	Outgoing []object.LocationVersion `json:"outgoing,omitempty"`
}

// Serials are values of a sequence.
type Serials struct {
	Sequence object.OID
	Values   catalog.SequenceBlock
}

// Verdict says whether the delegate has run a statement.
type Verdict uint8

const (
	// Executed means that the reply has the statement's result or error.
	Executed Verdict = iota
	// Interrupted means that the statement has had no effect, for a reason that will pass.
	Interrupted
	// Unsuitable means that the statement has had no effect, and would probably be rejected again.
	Unsuitable
)

// Reply is the answer to a Request.
type Reply struct {
	Verdict Verdict
	// Result has the error, the row count, and the rows as tuples.
	Result command.Result
	// Misplaced means that the delegate had to ask other nodes about other partitions.
	Misplaced          bool
	Partitions, Rounds uint32 // see routing.Stats.PartitionsAndRounds
	LastUUIDTime       uint64
	Locality           object.ID
	Generated          []Generated // in the order of their last use
	Accesses           workload.Sample
	Txn                *TxnState // nil unless the transaction continues
	RowsRead           int64
}

// Generated is the latest value that a statement has used of a sequence.
type Generated struct {
	Sequence object.OID
	Value    int64
}

// TxnState is the part of a transaction that a statement uses and changes. In a reply, Data has only the new writes and ranges.
type TxnState struct {
	Owner  object.TransactionID
	Data   ReadsAndWrites
	Locks  []Lock // in the order of acquisition
	Grants []Grant
	// The flags are those of locking.Rows.
	ClientRelies, ForeignKeyRelies, LocksLost bool               // ForeignKeyRelies is unused, but has a place in the encoding
	CheckedIn                                 object.PartitionID // see locking.Rows.CheckedIn
	Checks                                    []Check
	Modes                                     []ConstraintMode
	// Related has the locks that foreign keys need on tables. Only the session's node can take them.
	Related []TableLock
	// Changes has the statement's part of the change list. Only a reply has it, and it needs format.EveryChange.
	Changes []RowChange
}

// RowChange is a changelist.Entry.
type RowChange struct {
	Table      object.OID
	Partition  object.PartitionID
	BeginsStep bool
	Old, New   string
}

// ReadsAndWrites is a part of a read/write set.
type ReadsAndWrites struct {
	Part            command.TransactionPart
	Places          []Place              // one for each of Part.Effects
	RangePartitions []object.PartitionID // one for each of Part.Ranges
}

// Place has the fields of an rwset.TrackedObject that a command.Effect lacks.
type Place struct {
	Partition         object.PartitionID
	InDoubt, Relocate bool
}

// Lock is a row lock.
type Lock struct {
	ID        object.ID
	Mode      command.RowLockMode
	Partition object.PartitionID
}

// Grant identifies a transaction's locks in a partition.
type Grant struct {
	Partition object.PartitionID
	Grant     command.LockGrant
}

// Check is a pending check of a deferred constraint. The last four fields are those of deferred.Key.
type Check struct {
	Table, Constraint object.OID
	Values            string
	Lost              bool
	Row, Entry        object.ID
}

// ConstraintMode is an effect of SET CONSTRAINTS. The constraint 0 stands for ALL.
type ConstraintMode struct {
	Constraint object.OID
	Deferred   bool
}

// TableLock is a lock on a table, in a weak mode.
type TableLock struct {
	Table object.TableID
	Mode  lockmode.Mode
}
