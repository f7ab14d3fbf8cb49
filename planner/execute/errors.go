package execute

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/plan"
)

// errNotFormed returns the error for a cluster that has no partitions yet.
//
// Like every client-visible error of this package, its SQLSTATE shows whether the statement took effect. The
// statement had no effect after its own failure (22012, 23505, ...), after 40001 (retryable) and after 57P03 (no
// leader is available). After 40003 the outcome is unknown. MOVE works in batches, and reports its progress in the
// error detail.

func errNotFormed() *pgerror.Error {
	return pgerror.New(pgerror.CannotConnectNow, "the cluster has not been formed yet").
		WithHint("The cluster forms once its nodes have connected to each other. Try again.")
}

func errCannotLocate(what string) *pgerror.Error {
	return pgerror.New(pgerror.SerializationFailure, "could not locate %s", what).
		WithDetail("The statement did not take effect.").WithHint("The object is being moved; try again.")
}

func errRetryBudgetExhausted(why string) *pgerror.Error {
	return pgerror.New(pgerror.SerializationFailure, "a partition could not execute the statement in time: %s", why).
		WithDetail("The statement did not take effect.").WithHint("Try again.")
}

func errExpired() *pgerror.Error {
	return pgerror.New(pgerror.StatementCompletionUnknown, "it is unknown whether the statement took effect").
		WithDetail("The statement was resent to a partition that no longer remembers whether it executed it.")
}

// errUnknownOutcome returns the 40003 error for a write that got no answer.
func errUnknownOutcome(ctx context.Context, err error) error {
	cause := err
	if c := context.Cause(ctx); c != nil {
		cause = c
	}
	e := pgerror.New(pgerror.StatementCompletionUnknown, "it is unknown whether the statement took effect")
	if p := pgerror.As(cause); p != nil {
		e.Detail = p.Message
		if p.Code == pgerror.StatementCompletionUnknown {
			return p
		}
		return e
	}
	return fmt.Errorf("%w (%w)", e, err)
}

// sorted collects and sorts values, and stops early if ctx ends. Sorting a hundred thousand values takes tens of
// milliseconds.
func sorted[T any](ctx context.Context, values iter.Seq[T], compare func(a, b T) int) ([]T, error) {
	var list []T
	steps, err := 0, error(nil)
	for v := range values {
		if err := pollCancel(ctx, len(list)); err != nil {
			return nil, err
		}
		list = append(list, v)
	}
	slices.SortFunc(list, func(a, b T) int {
		if steps++; err == nil {
			err = pollCancel(ctx, steps)
		}
		if err != nil {
			return 0 // finish the sort quickly
		}
		return compare(a, b)
	})
	return list, err
}

// restartError wraps an error after which the statement can be restarted. It matches ErrRestart.
type restartError struct{ cause error }

// Error returns the message that the client sees if the statement is not restarted.
func (r *restartError) Error() string { return r.cause.Error() }

// Unwrap returns the cause.
func (r *restartError) Unwrap() error { return r.cause }

// Is reports whether target is ErrRestart.
func (r *restartError) Is(target error) bool { return target == ErrRestart }

// markRestartable makes a serialization failure match ErrRestart. It returns other errors unchanged.
func markRestartable(err error) error {
	if isSerializationFailure(err) && !errors.Is(err, ErrReplan) && !errors.Is(err, ErrRestart) {
		return &restartError{err}
	}
	return err
}

// restartOnDeadlock makes a deadlock error match ErrRestart. It is for a statement that was its own transaction and
// has released its locks, which resolves the deadlock.
func restartOnDeadlock(err error) error {
	if e := pgerror.As(err); e != nil && e.Code == pgerror.DeadlockDetected && !errors.Is(err, ErrRestart) {
		return &restartError{err}
	}
	return err
}

// readError converts the error of an unanswered call that has no side effects, such as a read.
func readError(ctx context.Context, err error) error { return markRestartable(interrupted(ctx, err)) }

// interrupted returns the cause of ctx if ctx has ended, and err otherwise. It is for operations that had no
// effect.
func interrupted(ctx context.Context, err error) error {
	if c := context.Cause(ctx); c != nil {
		return c
	}
	return err
}

// pollCancel checks ctx on every 256th step and returns its cause if it has ended. Loops over many rows that never
// block call it, so that cancellation stays prompt.
func pollCancel(ctx context.Context, step int) error {
	if step%256 == 255 && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return nil
}

// maxPresized limits the initial capacity of maps. A map grows in small steps, but its initial allocation is one
// uninterruptible step.
const maxPresized = 1 << 14

// oracleError converts the error of an oracle call that got no answer and had no effect.
func (x *Executor) oracleError(ctx context.Context, err error) error {
	if ctx.Err() != nil || pgerror.As(err) != nil {
		return interrupted(ctx, err)
	}
	x.cfg.Logger.Warn("could not reach the oracle", "error", err)
	return pgerror.New(pgerror.SerializationFailure, "could not reach the oracle").
		WithDetail("The statement did not take effect.").WithHint("Try again.")
}

// notExecuted reports whether err means that a command was not and will not be executed, but may succeed if it is
// sent again.
func notExecuted(err error) bool {
	e := pgerror.As(err)
	return e != nil && (e.Code == pgerror.SerializationFailure || e.Code == pgerror.LockNotAvailable)
}

// isSerializationFailure reports whether err has SQLSTATE 40001.
func isSerializationFailure(err error) bool {
	e := pgerror.As(err)
	return e != nil && e.Code == pgerror.SerializationFailure
}

// restartable reports whether a transaction that failed with err may succeed if it is restarted.
func restartable(err error) bool {
	e := pgerror.As(err)
	return e != nil && (e.Code == pgerror.SerializationFailure || e.Code == pgerror.DeadlockDetected)
}

// unavailable reports whether err means that a command was not executed because there is no quorum.
func unavailable(err error) bool {
	e := pgerror.As(err)
	return e != nil && e.Code == pgerror.CannotConnectNow
}

// internalError returns an error for a violated contract between packages. Its text is logged and not sent to the
// client.
func internalError(format string, args ...any) error { return fmt.Errorf("execute: "+format, args...) }

func errSchemaChanged() *pgerror.Error {
	return pgerror.New(pgerror.SerializationFailure, "a table was altered while its rows were being read").
		WithDetail("The statement changed nothing.").WithHint("Try again.")
}

const retryHint = "The transaction might succeed if retried."

// errConflict returns the serialization failure for a transaction whose reads were changed concurrently.
func errConflict(t *catalog.Table, c *command.Conflict) *pgerror.Error {
	if t == nil {
		return pgerror.New(pgerror.SerializationFailure, "could not serialize access due to a concurrent change").
			WithDetail("The transaction did not take effect.").WithHint(retryHint)
	}
	if c.ID == "" {
		return pgerror.New(pgerror.SerializationFailure, "could not serialize access due to a concurrent change of rows of table %q", t.Name).
			WithDetail("Rows that the transaction read or searched for have changed. The transaction did not take effect.").WithHint(retryHint)
	}
	return pgerror.New(pgerror.SerializationFailure, "could not serialize access due to a concurrent change of key (%s) of table %q", plan.KeyOrHex(t, c.ID), t.Name).
		WithDetail("The transaction did not take effect.").WithHint(retryHint)
}

func errTableChanged(name string) *pgerror.Error {
	return pgerror.New(pgerror.SerializationFailure, "could not serialize access due to a concurrent change of the definition of table %q", name).
		WithDetail("The transaction did not take effect.").WithHint(retryHint)
}

func errInBlock(what string) *pgerror.Error {
	return pgerror.New(pgerror.ActiveSQLTransaction, "%s cannot run inside a transaction block", what)
}

func errReadOnly(what string) *pgerror.Error {
	return pgerror.New(pgerror.ReadOnlySQLTransaction, "cannot execute %s in a read-only transaction", what)
}

// addMemoryDetail appends an explanation to the detail of an out-of-memory or size limit error. It returns other
// errors unchanged.
func addMemoryDetail(err error, why string) error {
	e := pgerror.As(err)
	if e == nil || why == "" || e.Code != pgerror.OutOfMemory && e.Code != pgerror.ProgramLimitExceeded {
		return err
	}
	copied := *e
	return copied.WithDetail("%s %s", e.Detail, why)
}

func errTooLarge(what string, limit int64) *pgerror.Error {
	return pgerror.New(pgerror.ProgramLimitExceeded, "%s is too large", what).
		WithDetail("The data that a transaction reads and writes is limited to %d kB.", limit/1024).
		WithHint("Split the work into smaller transactions, or raise limits.transaction in the server's configuration.")
}
