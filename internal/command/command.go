package command

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// Command is a request that is ordered by a partition's Raft log.
type Command struct {
	// ID makes retries safe. If the partition has already executed a command with this ID, it returns the original
	// result.
	ID object.CommandID
	// Acknowledged tells the partition that the sender has received the results of all its commands to this Raft
	// group with lower sequence numbers, and will not resend them.
	Acknowledged uint64
	Body         Body
}

// Body is the operation that a command performs. It is one of *Write, *Depart, *Arrive, *CleanUpMove,
// *InstallTable, *DropTable, *InstallSlots, *RaiseVersionFloor, *Prepare, *Finalize, *Resolve, *BuildIndex,
// *LoadIndex, *Discard, *SplitSlots, *ForgetResults and *CancelCommand.
type Body interface{ body() }

// WriteKind specifies whether a Write creates, updates or deletes objects.
type WriteKind uint8

// The kinds of Write. The values are stored in logs, so only append new ones.
const (
	Create WriteKind = iota + 1
	Update
	Delete
)

// OnConflict specifies what a Create does if the object already exists.
type OnConflict uint8

// The conflict actions. The values are stored in logs, so only append new ones.
const (
	ConflictFails   OnConflict = iota // unique violation (23505)
	ConflictSkips                     // DO NOTHING
	ConflictUpdates                   // DO UPDATE: apply PushdownExpr.Set if its ConflictFilter is true
)

// Write atomically creates, updates or deletes objects of one table.
//
// It selects objects either by Targets or, for Update and Delete, by Spans. With Spans it applies to the objects in
// those key ranges that the partition owns at execution time and that pass PushdownExpr.Filter.
type Write struct {
	Kind         WriteKind
	Conflict     OnConflict
	Table        object.TableID
	Schema       object.SchemaVersion
	Targets      []Target
	Spans        []Span
	PushdownExpr []byte // encoded by EncodePushdownExpr; may be empty
	Context      EvalContext
	// Home means that static placement maps all objects in Spans to one partition, and that the sender expects the
	// receiver to be that partition. If the receiver is not, or if an object in Spans has moved away, it rejects the
	// command with WrongPartition and leaves Rejection.Objects empty.
	Home bool
	// Layout must be set if the sender covers Spans by sending the command to all partitions. It is the
	// catalog.Snapshot.Layout from which the sender listed them. A partition that has given hash slots to a newer
	// partition rejects the command with LayoutOld.
	Layout object.PartitionID
	// Lookup has the same meaning as Read.Lookup.
	Lookup *IndexLookup
}

// Target identifies one object that a command or a read accesses.
type Target struct {
	ID object.ID
	// Version is the object's location version as known to the sender. It is 0 if the sender only computed the
	// location by static placement.
	Version object.LocationVersion
	// Arriving means that the sender knows the object to be moving to this partition. If the object has not arrived
	// yet, the partition waits for it for a limited time.
	Arriving bool
	// MaybeStale means that the sender's location may be out of date. If the partition does not have the object, it
	// rejects the whole command with WrongPartition and a zero location. None of the command's targets are changed
	// in that case.
	MaybeStale bool
	// Row is the new row, encoded by datum.AppendRow. It is only used by Create and EffectPut.
	Row []byte
}

// EvalContext holds the inputs of expression evaluation other than the row.
type EvalContext struct {
	Params []datum.Datum
	Format string // the session's formatting settings; see datum.ParseFormat
	// Seed seeds random() and gen_random_uuid(), so that a command produces the same values on every replica.
	Seed uint64
}

// Reseed derives an independent seed for the nth piece of an operation that was split up. Seeds stay independent if
// a piece is split again. A zero seed, which means that no random values are needed, stays zero.
func (c *EvalContext) Reseed(n uint64) {
	if c.Seed != 0 {
		whole := sqlfn.NewRand(c.Seed)
		piece := sqlfn.NewRand(whole.Uint64() + n)
		c.Seed = piece.Uint64()
	}
}

// Result is the response to a Write.
type Result struct {
	// Rejection is set if the partition did not execute the command. Nothing was changed.
	Rejection *Rejection
	// Err is set if execution failed with a SQL error. Nothing was changed.
	Err *pgerror.Error
	// Affected counts the objects created, updated or deleted.
	Affected int64
	// Rows holds the encoded RETURNING rows, as computed by PushdownExpr.Project.
	Rows [][]byte
	// Absent lists the indexes of the Targets that the partition does not have. If a target's location came from a
	// cache, the sender must confirm the location with the oracle before it concludes that the object does not
	// exist.
	Absent []int
	// Rest is set if a Write with Spans reached the work limit of one log entry. It holds the key ranges that were
	// not processed, for which the sender issues another command. Each command is atomic, but the series as a whole
	// is not.
	Rest []Span
}

// RejectionReason is the reason why a partition did not execute a command.
type RejectionReason uint8

// The rejection reasons. The values are stored in logs, so only append new ones.
const (
	// WrongPartition means that some objects are in another partition, as far as this partition knows.
	// Rejection.Objects has their locations. For a zero location, the sender must ask the oracle.
	WrongPartition RejectionReason = iota + 1
	// NotArrived means that some objects are still moving to this partition. The sender should retry shortly.
	NotArrived
	// SchemaOld means that the command was planned against an outdated table descriptor, or that the table was
	// dropped. The statement must be planned again.
	SchemaOld
	// SchemaNew means that the partition does not have this descriptor version yet. The sender should install it
	// and retry.
	SchemaNew
	// Expired means that the command is too old for the partition to know whether it was already executed.
	Expired
	// Busy means that the partition has no capacity to queue the command or to record its outcome. The sender
	// should retry later.
	Busy
	// Superseded means that a Depart or Arrive belongs to an old move that has already been cleaned up, or that a
	// LoadIndex belongs to a load that has ended.
	Superseded
	// Locked means that the command conflicts with a transaction's lock and does not wait for it.
	Locked
	// Aborted means that the transaction of a Prepare was already aborted in this partition.
	Aborted
	// Cancelled means that a CancelCommand removed the command from the lock queue.
	Cancelled
	// EvaluationStale means that the state on which the leader evaluated the command may have changed. The sender
	// should resend it with a new command ID.
	EvaluationStale
	// RowLocked means that another session's transaction holds a row lock on an object that the command would
	// write. The sender must acquire that lock before it retries.
	RowLocked
	// LocksLost means that the transaction has lost row locks that it depends on.
	LocksLost
	// GroupsMoving means that a Read with joins involves placement groups that are moving between partitions. The
	// sender must read the tables and perform the join itself.
	GroupsMoving
	// LayoutOld means that a request for key ranges was sent to a list of partitions that is incomplete. The sender
	// must wait until its catalog has the partition Rejection.Layout.
	LayoutOld
)

// Rejection explains why a partition did not execute a command. It includes the locations that the partition knows
// for objects that it does not own.
type Rejection struct {
	Reason  RejectionReason
	Objects []Redirect
	// Schema is the partition's descriptor version of the table, or 0 if it has none. It is set for SchemaOld and
	// SchemaNew.
	Schema object.SchemaVersion
	// Layout is the partition that the sender does not know. It is set for LayoutOld.
	Layout object.PartitionID
}

// Redirect is the location of an object as far as the rejecting partition knows. A nonzero location is the
// destination of a move that may still be in flight. A sender that uses or caches this location must therefore set
// Target.Arriving. Setting that flag is harmless if the object has already arrived.
type Redirect struct {
	ID       object.ID
	Location object.Location
}

// Depart is the first step of a move: it removes objects from their source partition. Move identifies the move by
// the index of the oracle's log entry that started it. The rows remain stored in outgoing markers until
// CleanUpMove. If To is 0, the partition instead releases those IDs for which it has no object, so that the oracle
// can delete their directory entries.
//
// Depart is idempotent: repeating it with the same Move returns the original result.
//
// Objects holds either only single rows or only placement groups (catalog.PlacementGroup). For groups, Spans holds
// their key ranges in all member tables, and each group leaves completely or not at all.
//
// Rows limits the size of one step, in rows of 1 KiB. If it is 0, the maximum applies. A placement group above the
// limit is copied incrementally by this and subsequent Departs (see CopyState). For single rows the limit is twice
// as high, and the remaining rows are deferred.
type Depart struct {
	Move    object.LocationVersion
	To      object.PartitionID
	Objects []object.ID
	Spans   []Span
	Rows    uint32
	// CopyOnly means that no object leaves the partition. The command only continues to copy placement groups whose
	// copy is already in progress, and reports all other objects as Deferred. Locks do not block such a command.
	CopyOnly bool
	// Locked lists the Objects that must stay because transactions have locked them. The partition's leader sets
	// it.
	Locked []object.ID
}

// ArriveCommand returns the Arrive command for the objects that b removed or copied.
func (b *Depart) ArriveCommand(departed *DepartResult) *Arrive {
	arrive := &Arrive{Move: b.Move}
	for i := range departed.Objects {
		switch o := &departed.Objects[i]; {
		case o.Gone:
			arrive.Objects = append(arrive.Objects, ArrivingObject{ID: b.Objects[i], Row: o.Row, Revision: o.Revision})
			if o.Copy == Switched {
				arrive.Spans = b.Spans
			}
		case o.Copy != NotCopied:
			arrive.Objects = append(arrive.Objects, ArrivingObject{ID: b.Objects[i], Row: []byte{}})
		}
	}
	arrive.Objects = append(arrive.Objects, departed.Members...)
	return arrive
}

// DepartResult is the response to a Depart.
type DepartResult struct {
	Rejection *Rejection
	Objects   []DepartedObject // in the order of Depart.Objects
	// Members holds the rows of the placement groups that left or were copied. In Arrive.Objects they follow the
	// groups themselves.
	Members []ArrivingObject
}

// DepartedObject is the outcome of a Depart for one object.
type DepartedObject struct {
	// Gone means that the partition no longer owns the object's ID. In a move, it is false if the object does not
	// exist or has stayed. If the Depart only releases unused IDs (Depart.To is 0), Gone is false if the object
	// exists.
	Gone bool
	Row  []byte // nil for a released ID
	// Deferred means that the object stayed only because the response reached its size limit. A later Depart must
	// move it.
	Deferred bool
	// Locked means that the object stayed because it is listed in Depart.Locked.
	Locked bool
	// Copy is the progress of copying a large placement group.
	Copy CopyState
	// Revision is the revision of Row.
	Revision object.Revision
}

// CopyState is the progress of copying a large placement group to another partition. The source keeps serving the
// group until the state is Switched.
type CopyState uint8

// The states of a copy. The values are stored on disk, so only append new ones.
const (
	NotCopied  CopyState = iota
	Copying              // some rows have not been copied yet
	CatchingUp           // all rows were copied, but some have changed since
	CaughtUp             // the copy is complete, and the Depart was CopyOnly
	Switched             // the copy is complete and the group has left; the source needs a Discard
	Stalled              // like CatchingUp, but the step made no net progress
)

// Incomplete reports whether the copy has missing or stale rows.
func (s CopyState) Incomplete() bool { return s == Copying || s == CatchingUp || s == Stalled }

// Discard ends the copying of placement groups after their move has finished or was cancelled. The partition deletes
// the rows of these groups that it stores but does not serve: the old rows at the source of a finished move, or the
// copied rows at the destination of a cancelled one. If the partition still owns a group, it keeps the rows and
// stops copying them.
//
// Copies that were started by a move later than the one in the Move field are not affected. The sender repeats the
// command as long as Result.Rest is set.
type Discard struct {
	Move   object.LocationVersion
	Groups []object.ID
}

// Arrive is the second step of a move: it adds the departed objects to the destination partition. Repeating it with
// the same Move has no effect.
type Arrive struct {
	Move    object.LocationVersion
	Objects []ArrivingObject
	// Spans is set when the destination takes over a placement group that was copied in steps. The rows that earlier
	// steps copied into these key ranges become visible, although Objects does not list them.
	Spans []Span
}

// ArrivingObject is one object of an Arrive.
type ArrivingObject struct {
	ID object.ID
	// Row is the row from the source partition. It is nil if only the ID arrives, without an object. For a
	// placement group that is still being copied, it is empty but not nil.
	Row []byte
	// Revision is the row's revision in the source partition.
	Revision object.Revision
}

// CleanUpMove is the last step of a move. After the objects have arrived, it deletes the copies that the source
// partition has kept of them (the outgoing markers). With static placement, an object's home partition keeps a
// forwarding marker for as long as the object is in another partition.
type CleanUpMove struct {
	Moves []object.LocationVersion
	// Arrived makes the command only tell the source partition that the objects have arrived at their destination.
	// Statements then no longer wait for these moves before they access the key ranges that the objects have left.
	// The outgoing markers are not deleted, so the Depart commands can still be repeated.
	Arrived bool
}

// InstallTable installs a table descriptor in the partition, unless the partition already has a newer one. After a
// Fenced descriptor is installed, the partition rejects commands that use earlier versions.
type InstallTable struct {
	Table *catalog.Table
	// BuildsIfEmpty makes a partition that has no rows of the table mark its local indexes as built, which saves a
	// BuildIndex for each. It requires format version 10.
	BuildsIfEmpty bool
}

// NewInstallTable returns the command that installs t in a partition of the given cluster.
func NewInstallTable(t *catalog.Table, cluster *catalog.Cluster) *InstallTable {
	return &InstallTable{Table: t, BuildsIfEmpty: cluster.Version >= 10}
}

// DropTable deletes a table's objects. The partition rejects later commands for that table ID.
type DropTable struct {
	Table object.TableID
}

// InstallSlots tells the partition which hash slots it owns.
type InstallSlots struct {
	Slots   []object.HashSlot
	Version object.LocationVersion
}

// RaiseVersionFloor makes the partition reject any attempt to create an object with a location version below Floor.
// It also declares that all moves whose version is below Floor have been cleaned up, so the partition can delete the
// markers that it keeps for the IDs that left in these moves. Each command deletes one batch of markers.
// Result.Affected is 0 if there were none to delete.
type RaiseVersionFloor struct {
	Floor object.LocationVersion
}

// ForgetResults makes the partition delete the results that it has saved for deduplication, because they may contain
// rows. It still knows which commands it has executed, and rejects their duplicates with Expired.
type ForgetResults struct{}

// BuildIndex performs one step of building a local index, limited to the work allowed for one log entry. From the
// first step on, writes maintain the index. Result.Rest holds the key ranges that remain to be scanned, and the
// sender repeats the command until it is empty. The command does nothing if the index is already built or does not
// exist.
//
// For a large table, the leader does not log the command. It builds the index with LoadIndex, and answers with the
// progress so far.
type BuildIndex struct {
	Table object.TableID `json:"table"`
	Index object.OID     `json:"index"`
}

// BuildPause is the pause between two steps of an index build while there is foreground work, as a multiple of the last
// step's duration. A step costs about twice its duration, because it causes as much work again in the storage engine's
// background tasks. With this pause, other commands still keep more than half of their throughput.
const BuildPause = 3

func (*Write) body()             {}
func (*Depart) body()            {}
func (*Arrive) body()            {}
func (*CleanUpMove) body()       {}
func (*InstallTable) body()      {}
func (*DropTable) body()         {}
func (*InstallSlots) body()      {}
func (*RaiseVersionFloor) body() {}
func (*BuildIndex) body()        {}
func (*LoadIndex) body()         {}
func (*Discard) body()           {}
func (*ForgetResults) body()     {}

// String returns a short label for the reason.
func (r RejectionReason) String() string {
	names := [...]string{"none", "elsewhere", "awaited", "schema old", "schema new", "expired", "busy", "superseded", "locked", "aborted", "withdrawn", "outdated", "row locked", "unlocked", "apart", "layout old"}
	if int(r) < len(names) {
		return names[r]
	}
	return "unknown"
}

// String returns the corresponding SQL command.
func (k WriteKind) String() string {
	switch k {
	case Create:
		return "INSERT"
	case Update:
		return "UPDATE"
	case Delete:
		return "DELETE"
	}
	return "unknown"
}
