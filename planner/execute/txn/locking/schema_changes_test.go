package locking

import (
	"context"
	"errors"
	"testing"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// An online rewrite applies changes while it waits for its locks. If that work ends in a deadlock, those changes are lost, and
// the rewrite must not get its locks.
func TestOnlyDeadlocksOfTheWaitAreRetried(t *testing.T) {
	deadlock := pgerror.New(pgerror.DeadlockDetected, "deadlock detected")
	for _, c := range []struct {
		name     string
		workErr  error
		attempts int
	}{
		{"in the wait", nil, 2},
		{"in the work", deadlock, 1},
	} {
		attempts := 0
		wait := LockWait{Meanwhile: func() error { return c.workErr }}
		_, err := retryDeadlocks(t.Context(), wait, func(_ context.Context, wait LockWait) (func(), error) {
			if attempts++; attempts > 1 {
				return func() {}, nil
			}
			if err := wait.Meanwhile(); err != nil {
				return nil, err
			}
			return nil, deadlock
		})
		if attempts != c.attempts || !errors.Is(err, c.workErr) {
			t.Errorf("a deadlock %s gave %v after %d attempts, want %v after %d", c.name, err, attempts, c.workErr, c.attempts)
		}
	}
}
