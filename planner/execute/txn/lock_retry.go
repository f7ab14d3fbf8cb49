package txn

import (
	"cmp"
	"context"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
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
	mark, since, retry := t.readWriteSet.Mark(), cmp.Or(t.Locks.keptFromLastAttempt, t.Locks.Count()), NoRetry
	if kept := t.Locks.takenSince(since); len(kept) > 0 {
		t.Locks.kept = make(map[object.ID]bool)
		defer func() { t.Locks.kept = nil }()
		for i, lock := range kept {
			if err := interrupt.Poll(ctx, i); err != nil {
				return err
			}
			t.Locks.kept[lock.id] = true
		}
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
	t.Locks.keptForRestart = since
	t.failed, t.conflicted = nil, false
	t.readWriteSet.Forget(mark)
	if conflict := t.Reads.FinishRead(ctx, stats, nil); conflict != nil { // a conflict in the reads of earlier statements
		return conflict
	}
	return routing.MarkRestartable(err)
}

// Retained returns the number of locks from the statement's previous attempt that this attempt has not requested yet.
func (l *RowLocks) Retained() int { return len(l.kept) }

// maxLostDeadlocks is the number of restarts after which a statement competes like a transaction block, so that it cannot starve.
const maxLostDeadlocks = 4

// ShouldLoseDeadlocks returns Options.LosesDeadlocks for a statement that is its own transaction, and whose restart the client
// therefore does not notice.
func ShouldLoseDeadlocks(restarts int) bool { return restarts < maxLostDeadlocks }
