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
	mark, retry := t.state.Set.Mark(), NoRetry
	since, end, err := t.Locks.BeginAttempt(ctx)
	if err != nil {
		return err
	}
	defer end()
	err = t.WithSavepoint(func() (err error) {
		retry, err = attempt()
		if retry != NoRetry {
			t.Locks.KeepPastSavepoint()
		}
		return err
	})
	failedForGood := t.state.Err() != nil && !t.state.Conflicted()
	if retry == NoRetry || failedForGood {
		return err
	}
	if retry == RetryWithoutLocks {
		if err := t.Locks.UnlockOthers(ctx, since, nil); err != nil {
			return err
		}
	}
	t.Locks.KeepForRestart(since)
	// The conflict may lie in this attempt's reads or in those of earlier statements. Validating again without the former
	// tells them apart, and fails the transaction again in the second case.
	t.state.Recover()
	t.state.Set.Forget(mark)
	if conflict := t.Reads.FinishRead(ctx, stats, nil); conflict != nil { // a conflict in the reads of earlier statements
		return conflict
	}
	return routing.MarkRestartable(err)
}

// maxLostDeadlocks is the number of restarts after which a statement competes like a transaction block, so that it cannot starve.
const maxLostDeadlocks = 4

// ShouldLoseDeadlocks returns Options.LosesDeadlocks for a statement that is its own transaction, and whose restart the client
// therefore does not notice.
func ShouldLoseDeadlocks(restarts int) bool { return restarts < maxLostDeadlocks }
