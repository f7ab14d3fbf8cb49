package txn

import (
	"context"

	"github.com/ssmr/ssmr/planner/execute/routing"
)

// Retry says whether a statement that has failed is restarted, and what becomes of its locks.
type Retry uint8

const (
	// NoRetry leaves the error to the client.
	NoRetry Retry = iota
	// RetryWithLocks keeps the locks for the next attempt, so that the locked rows cannot change again.
	RetryWithLocks
	// RetryWithoutLocks releases the locks, because keeping them could cause a deadlock.
	RetryWithoutLocks
)

// AttemptLocking runs one attempt of a statement that reads rows before it locks them, under a savepoint. If attempt
// asks for a retry, its reads are removed from the read set, because the client has not seen them, and the error
// matches routing.ErrRestart.
func (t *Transaction) AttemptLocking(ctx context.Context, stats *routing.Stats, attempt func() (Retry, error)) error {
	mark, since, retry := t.readWriteSet.Mark(), len(t.Locks.order)-t.Locks.keptFromLastAttempt, NoRetry
	if t.Locks.keptFromLastAttempt > 0 {
		var err error
		if t.Locks.kept, err = IDSet(ctx, t.Locks.order[since:]); err != nil {
			return err
		}
		defer func() { t.Locks.kept = nil }()
	}
	err := t.WithSavepoint(func() (err error) {
		if retry, err = attempt(); retry != NoRetry {
			t.Locks.KeepPastSavepoint()
		}
		return err
	})
	if retry == NoRetry || t.failed != nil && !t.conflicted {
		return err
	}
	if retry == RetryWithoutLocks {
		if err := t.Locks.UnlockOthers(ctx, since, nil); err != nil {
			return err
		}
	}
	t.Locks.keptForRestart = len(t.Locks.order) - since
	t.failed, t.conflicted = nil, false
	t.readWriteSet.Forget(mark)
	if conflict := t.Reads.FinishRead(ctx, stats, nil); conflict != nil { // a conflict in the reads of earlier statements
		return conflict
	}
	return routing.MarkRestartable(err)
}

// Retained returns the number of locks from the statement's previous attempt that this attempt has not requested yet.
func (l *RowLocks) Retained() int { return len(l.kept) }
