package txnblock

import (
	"context"
	"errors"
	"time"

	"github.com/ssmr/ssmr/internal/observe/waits"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/routing"
)

// RaisedByUser marks an error as raised by a routine, through pgerror.Error.Routine. Such an error is not a conflict
// even if it has the SQLSTATE of one. PostgreSQL reports the same name.
const RaisedByUser = "exec_stmt_raise"

// IsConflict reports whether an error is a serialization failure (40001) or a deadlock (40P01). An error that a
// routine has raised itself is not a conflict.
func IsConflict(err error) bool {
	e := pgerror.As(err)
	return e != nil && e.Routine != RaisedByUser && (e.Code == pgerror.SerializationFailure || e.Code == pgerror.DeadlockDetected)
}

// AsConflict turns a request to restart a statement into a conflict of its transaction.
func AsConflict(err error) error {
	if restart, ok := errors.AsType[*routing.RestartError](err); ok {
		return restart.Cause
	}
	if errors.Is(err, routing.ErrReplan) {
		return routing.ErrSchemaChanged()
	}
	return err
}

// MaxRetryDelay is the longest pause before a restart, or between two checks for the end of a schema change.
const MaxRetryDelay = 100 * time.Millisecond

// PauseBeforeRetry sleeps for d or until ctx ends, and records the wait.
func PauseBeforeRetry(ctx context.Context, d time.Duration) error {
	defer waits.Begin(ctx, waits.Retry).End()
	return interrupt.Sleep(ctx, d)
}

// ErrRepeatedSchemaChanges returns the error for a statement that schema changes have restarted too often.
func ErrRepeatedSchemaChanges() error {
	return pgerror.New(pgerror.SerializationFailure, "could not complete the statement due to repeated concurrent schema changes").
		WithDetail("The statement did not take effect.").WithHint("Try again.")
}
