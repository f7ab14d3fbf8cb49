package scans

import (
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// A join with a locking clause is computed without locks, and plan.LockRows then locks the objects that make up the
// result rows. If an object changed before it was locked, the statement is restarted. The statement usually keeps
// its locks across the restart, so that these objects cannot change again. The reads of the failed attempt are
// removed from the read set, because the client has not seen them.

// maxOptimisticAttempts is the number of attempts after which a statement's scans lock every row that they read, so
// that concurrent writers cannot starve it.
const maxOptimisticAttempts = 4

// maxOrderedAttempts replaces maxOptimisticAttempts for a READ COMMITTED query with ORDER BY. Locks in another order could
// deadlock, and the client does not expect to retry.
const maxOrderedAttempts = 32

func keepsLockOrder(st *stmt.Statement, s *plan.LockRows) bool {
	return s.Ordered && st.Tx.BelowSerializable() && st.Settings.Restarts < maxOrderedAttempts
}

// locksLater reports whether LockRows takes the locks, instead of the scans below it.
func locksLater(st *stmt.Statement, s *plan.LockRows) bool {
	always := s.SkipsLocked() || s.HasSubtables() || keepsLockOrder(st, s) || st.Tx.RepeatableRead()
	return st.Tx != nil && !st.Tx.ReadOnly() && (always || st.Settings.Restarts < maxOptimisticAttempts)
}

// lockingReader follows one attempt of a statement that locks rows after it has read them, and decides how the statement restarts.
type lockingReader struct {
	fetch          fetchLocks
	writesRowByRow bool // see Scanner.WriteRowByRow
	outdated       bool // a row read without a lock has since changed (plan.Lock, plan.LockRows)
	// restartLocksOtherRows is true if a restart would probably lock different rows, because a LIMIT would select
	// the first rows that remain.
	restartLocksOtherRows bool
	locksInOrder          bool // see maxOrderedAttempts
	provisionalReads      []provisionalRead
}

// noteStage records that s takes its locks after its input has been read.
func (l *lockingReader) noteStage(st *stmt.Statement, s *plan.LockRows) {
	if s.Limit != nil && !st.Tx.BelowSerializable() && !s.Tables[0].Scan.Access.IsSingleKey() {
		l.restartLocksOtherRows = true
	}
	if keepsLockOrder(st, s) || s.HasSubtables() {
		l.locksInOrder = true
	}
}

// retryAfter says whether and how the statement restarts after its attempt has ended with err.
func (l *lockingReader) retryAfter(st *stmt.Statement, err error) txn.Retry {
	switch restarts := st.Settings.Restarts; {
	case !routing.IsSerializationFailure(err) || !l.outdated && (!st.Tx.Buffer.Conflicted() || restarts >= maxOptimisticAttempts):
		return txn.NoRetry
	case l.restartLocksOtherRows || restarts+1 >= maxOptimisticAttempts && !l.locksInOrder:
		return txn.RetryWithoutLocks
	}
	return txn.RetryWithLocks
}

// provisionalRead is a range read that has not been added to the transaction's read set.
type provisionalRead struct {
	table  *catalog.Table
	stream *partitionStream
}

// recordProvisionalReads handles an error from a LockRows stage. The error may reveal data from provisional reads,
// so they are added to the read set and validated before the error is returned.
func (l *lockingReader) recordProvisionalReads(ctx context.Context, st *stmt.Statement, err error) error {
	reads := l.provisionalReads
	if p := pgerror.As(err); len(reads) == 0 || p == nil || routing.IsSerializationFailure(err) || ctx.Err() != nil {
		return err
	}
	l.provisionalReads = nil
	for _, d := range reads {
		if !st.Tx.Reads.NoteRange(d.table, d.stream.readRange, true) {
			return st.Tx.Buffer.FailWithConflict(&command.Conflict{Table: d.table.ID})
		}
	}
	if conflict := st.Tx.Reads.FinishRead(ctx, st.Stats, nil); conflict != nil {
		return conflict
	}
	return err
}
