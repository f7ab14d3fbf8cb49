package state

import (
	"cmp"

	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/resource/timeslice"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
	"github.com/ssmr/ssmr/partitions/state/compute"
)

// Limits bounds the work of one command and of one read. The limits on commands affect results, so they must be
// equal on all replicas of a Raft group and must never change.
type Limits struct {
	// ChunkBytes limits the row bytes in one result chunk, unless the read sets its own limit. Default: 256 KiB.
	ChunkBytes int
	// WorkMemBytes limits the memory that a read uses for GROUP BY, top-N or DISTINCT before it sends a partial
	// result. Default: 8 MiB.
	WorkMemBytes int
	// ExprCache caches decoded pushed-down expressions. Default: a cache from NewExprCache that only this machine
	// uses.
	ExprCache *compute.ExprCache
	// ObjectCacheBytes limits the cache of objects that commands or reads have looked up in the store. Default: 8
	// MiB.
	ObjectCacheBytes int
	// ColumnCacheBytes limits the columnar cache for tables that are scanned repeatedly. Default: 8 MiB.
	ColumnCacheBytes int
	// Memory is the budget for large values that expressions create during reads and during evaluation on the
	// leader. Nil means unlimited.
	Memory *memory.Budget
	// TimeSlices schedules long-running reads and evaluations on the leader. If it is nil, they never wait for a
	// time slice.
	TimeSlices *timeslice.Scheduler
	// StagedBytes limits the staged rows that are cached in memory in addition to being stored. A negative value
	// disables this cache. Default: 16 MiB.
	StagedBytes int
	// PlacementGroupObjects limits the placement group rows that are moved or copied in one step. Default: 1024.
	PlacementGroupObjects int
}

// Limits on a single command. They affect the result of replaying the log, so changing one requires a new kind of
// command.
const (
	// maxRangesScanned and maxRangesScannedBytes limit the objects that one Prepare scans to validate its ranges.
	// If a transaction read more than this from tables that have changed since, the Prepare reports a conflict.
	maxRangesScanned      = 1 << 20
	maxRangesScannedBytes = 256 << 20
	// maxDepartBytes limits the row bytes in the result of one Depart.
	maxDepartBytes = 8 << 20
	// maxLocks limits the locked objects and ranges in a partition; beyond it, Prepares are rejected with
	// command.Busy. maxTransactionLocks is the limit for one transaction; beyond it, the Prepare fails with
	// SQLSTATE 54000. A Write over spans locks its ranges, so the objects that it changes do not count
	// individually. Prepare.Unlimited lifts maxTransactionLocks and maxStagedBytes.
	maxLocks            = 1 << 20
	maxTransactionLocks = 1 << 18
	// maxStagedBytes limits the bytes that one transaction stages in a partition. It does not apply to bulk loads.
	maxStagedBytes = 1 << 30
	// maxTransactions limits the records of transactions that hold locks, are prepared, or are committed but not
	// forgotten. Beyond it, new transactions with several participants are rejected with command.Busy.
	//
	// maxForgotten limits the records that are kept after a node other than the coordinator has asked to forget them
	// (see applyContext.forgetTransaction). The oldest of these are dropped first.
	maxTransactions = 1 << 16
	maxForgotten    = 1 << 10
	// maxAborted limits the aborted transactions that are recorded individually for one coordinator node. Beyond
	// it, the oldest record is dropped, and all of the node's transactions up to that one count as aborted.
	maxAborted = 4096
	// maxParticipants limits the participants of a transaction. maxPartWrites limits the Writes in one
	// participant's part.
	maxParticipants = 1 << 12
	maxPartWrites   = 1 << 10
	// One command.Finalize applies at most maxFinalizeObjects effects. It also stops as soon as the rows that it has
	// written total maxFinalizeBytes or more. The next command.Finalize continues with the rest.
	maxFinalizeObjects = 16384
	maxFinalizeBytes   = 8 << 20
	// maxFinalizeLocks limits the object locks that one command.Finalize releases.
	maxFinalizeLocks = 16384
	// finalizeBytesPerObject converts the object limit in Finalize.Objects to a byte limit: the command may write
	// this many bytes per object.
	finalizeBytesPerObject = 256
	// maxPurgedMarkers limits the expired markers that one command.RaiseVersionFloor deletes. The remaining ones are
	// ignored until a later command deletes them. One log entry may hold such commands for several partitions.
	maxPurgedMarkers = 512
)

func (l Limits) withDefaults() Limits {
	l.ChunkBytes = cmp.Or(l.ChunkBytes, 256<<10)
	l.WorkMemBytes = cmp.Or(l.WorkMemBytes, inject.Shrink(inject.WorkMem, 8<<20, 512))
	if l.ExprCache == nil {
		l.ExprCache = NewExprCache(l.Memory)
	}
	l.ObjectCacheBytes = cmp.Or(l.ObjectCacheBytes, 8<<20)
	l.ColumnCacheBytes = cmp.Or(l.ColumnCacheBytes, 8<<20)
	l.StagedBytes = cmp.Or(l.StagedBytes, 16<<20)
	l.PlacementGroupObjects = cmp.Or(l.PlacementGroupObjects, inject.Shrink(inject.MoveSteps, maxPlacementGroupObjects, 8))
	return l
}

// NewExprCache returns a cache of pushed-down expressions that several machines can share. Large expressions are
// charged to budget, which may be nil.
func NewExprCache(budget *memory.Budget) *compute.ExprCache {
	return compute.NewExprCache(4096, budget)
}
