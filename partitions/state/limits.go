package state

import (
	"github.com/ssmr/ssmr/internal/memory"
	"github.com/ssmr/ssmr/internal/turns"
	"github.com/ssmr/ssmr/partitions/state/compute"
)

// Limits bound what one command and one read may do. Those of commands are the
// same on all replicas of a group for ever: they decide results.
type Limits struct {
	// ChunkBytes bounds the rows of one chunk, unless the read says otherwise.
	// Default: 256 KiB.
	ChunkBytes int
	// GroupBytes bounds what a read gathers for groups, first rows or distinct rows
	// before it lets go of it. Default: 8 MiB.
	GroupBytes int
	// Programs keeps decoded programs. Default: NewPrograms, for this machine alone.
	Programs *compute.Cache
	// RecentBytes bounds the objects that are kept in memory because commands or reads
	// have found them in the store. Default: 8 MiB.
	RecentBytes int
	// ColumnBytes bounds the columns that are kept of tables which are read again and again. Default: 8 MiB.
	ColumnBytes int
	// Memory is what reads, and evaluations beside the log, take from for large values that
	// their expressions make; nil: no bound.
	Memory *memory.Budget
	// Turns are what these wait for where they take long; nil: they do not.
	Turns *turns.Turns
	// StagedBytes bounds the rows that transactions have staged and that are kept in
	// memory beside the store; negative: none. Default: 16 MiB.
	StagedBytes int
	// GroupObjects bounds the rows of groups that leave, or are copied, in one step. Default: 1024.
	GroupObjects int
}

// Bounds of a single command. They are part of the meaning of logs: a change of
// one needs a new kind of command.
const (
	// maxRangesScanned and maxRangesScannedBytes bound what the ranges of one Prepare have
	// looked at. A part that has read more, of tables that have changed since, is in
	// conflict.
	maxRangesScanned      = 1 << 20
	maxRangesScannedBytes = 256 << 20
	// maxDepartBytes bounds the rows of one Departed.
	maxDepartBytes = 8 << 20
	// maxLocks bounds the objects and ranges that are locked in a partition together, and
	// maxTransactionLocks those of one transaction: beyond, Prepares and Locks are refused
	// as Busy, or fail with 54000. What a Write over spans changes lies in a range that is
	// locked, and counts as that.
	maxLocks            = 1 << 20
	maxTransactionLocks = 1 << 18
	// maxStagedBytes bounds what one transaction stages in a partition, beside a load.
	maxStagedBytes = 1 << 30
	// maxTransactions bounds the transactions that are known: locking, prepared, or
	// committed and not forgotten. Beyond, those with several participants are refused as
	// Busy. maxForgotten bounds those among them that somebody other than their
	// coordinator has said to be concluded everywhere: the oldest go.
	maxTransactions = 1 << 16
	maxForgotten    = 1 << 10
	// maxAborted bounds the transactions of one coordinating node that are remembered as
	// aborted. Beyond, all up to the oldest are.
	maxAborted = 4096
	// maxParticipants bounds the participants of a transaction, maxPartWrites the Writes of
	// a part.
	maxParticipants = 1 << 12
	maxPartWrites   = 1 << 10
	// A Conclude carries out so many effects, or a little more than so many bytes; the rest
	// is for the next.
	maxConcludeObjects = 16384
	maxConcludeBytes   = 8 << 20
	// maxConcludeLocks bounds the objects that a Conclude gives up of a transaction that is committed.
	maxConcludeLocks = 16384
	// concludeObjectBytes is how many bytes there are for each of Conclude.Objects.
	concludeObjectBytes = 256
	// forgetPerFloor bounds the markers that one RaiseFloor removes; the rest are
	// void all the same, and are removed by later ones. An entry has those of several partitions.
	forgetPerFloor = 512
)

func (l Limits) withDefaults() Limits {
	if l.ChunkBytes == 0 {
		l.ChunkBytes = 256 << 10
	}
	if l.GroupBytes == 0 {
		l.GroupBytes = 8 << 20
	}
	if l.Programs == nil {
		l.Programs = NewPrograms(l.Memory)
	}
	if l.RecentBytes == 0 {
		l.RecentBytes = 8 << 20
	}
	if l.ColumnBytes == 0 {
		l.ColumnBytes = 8 << 20
	}
	if l.StagedBytes == 0 {
		l.StagedBytes = 16 << 20
	}
	if l.GroupObjects == 0 {
		l.GroupObjects = maxGroupObjects
	}
	return l
}

// NewPrograms makes a cache of programs that machines can share. Large ones take from the budget, which may be nil.
func NewPrograms(budget *memory.Budget) *compute.Cache { return compute.NewCache(4096, budget) }
