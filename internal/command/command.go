package command

import (
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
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
// *InstallTable, *DropTable, *TableBatch, *InstallSlots, *RaiseVersionFloor, *Prepare, *Finalize, *Resolve, *BuildIndex,
// *LoadIndex, *CountGroups, *Discard, *SplitSlots, *ForgetResults, *RetainChanges and *CancelCommand.
type Body interface{ body() }

// ForgetResults makes the partition delete the results that it has saved for deduplication, because they may contain
// rows. It still knows which commands it has executed, and rejects their duplicates with Expired.
type ForgetResults struct{}

func (*ForgetResults) body() {}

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
	// ColocatedKey is the foreign key by which the sender has restricted a search to one placement group, or 0. A partition
	// rejects the request, and fails its validation, unless its descriptor still allows that (catalog.ForeignKey.RoutesSearches).
	ColocatedKey object.OID
	// OwnRevision, if not 0, is the Transaction.Revision with which the sender will commit. Expressions see it as the revision
	// of the overlay's rows, and of the rows that an evaluated Write changes. The read set still has the stored revisions.
	OwnRevision object.Revision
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
