package routing

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
)

// ErrReplan is returned if a partition has a newer table descriptor than the plan was made for, or if the statement
// has missed a new partition. The statement has had no effect and has returned no row. The caller must refresh the
// catalog, plan the statement again and restart it.
var ErrReplan = errors.New("the plan is older than the schema")

// ErrRestart is returned if a read was interrupted before it returned a row. The caller should restart the
// statement.
var ErrRestart = errors.New("the read was interrupted")

// ErrLockTimeout (SQLSTATE 55P03) is the context cause (context.WithTimeoutCause) that signals an expired
// lock_timeout. The executor applies the timeout in this way to calls that may wait for locks.
var ErrLockTimeout = pgerror.New(pgerror.LockNotAvailable, "canceling statement due to lock timeout")

// ErrSnapshotTooOld means that a pinned state cannot serve the request, but a newer one may.
var ErrSnapshotTooOld = errors.New("the snapshot is too old")

// ErrNotFormed returns the error for a cluster that has no partitions yet.
func ErrNotFormed() *pgerror.Error {
	return pgerror.New(pgerror.CannotConnectNow, "the cluster has not been formed yet").
		WithHint("The cluster forms once its nodes have connected to each other. Try again.")
}

// ErrCannotLocate returns the error for objects that were redirected too often.
func ErrCannotLocate(what string) *pgerror.Error {
	return pgerror.New(pgerror.SerializationFailure, "could not locate %s", what).
		WithDetail("The statement did not take effect.").WithHint("The object is being moved; try again.")
}

// ErrRetryBudgetExhausted returns the error for a request that may not be retried any more.
func ErrRetryBudgetExhausted(why string) *pgerror.Error {
	return pgerror.New(pgerror.SerializationFailure, "a partition could not execute the statement in time: %s", why).
		WithDetail("The statement did not take effect.").WithHint("Try again.")
}

// ErrExpired returns the 40003 error for a command that a partition rejected as command.Expired.
func ErrExpired() *pgerror.Error {
	return pgerror.New(pgerror.StatementCompletionUnknown, "it is unknown whether the statement took effect").
		WithDetail("The statement was resent to a partition that no longer remembers whether it executed it.")
}

// RejectedChange is an ErrReplan for a schema change that was rejected although its table's descriptor is current. A
// concurrent change of another object can cause it once, because the next plan sees that object.
type RejectedChange struct{ Reason string }

func (e RejectedChange) Error() string { return e.Reason }

// Is reports whether target is ErrReplan.
func (e RejectedChange) Is(target error) bool { return target == ErrReplan }

// ErrSchemaChanged returns the error for a statement whose table was altered when it could no longer be replanned.
func ErrSchemaChanged() *pgerror.Error {
	return pgerror.New(pgerror.SerializationFailure, "a table was altered while its rows were being read").
		WithDetail("The statement changed nothing.").WithHint("Try again.")
}

// ErrUnknownOutcome returns the 40003 error for a write that got no answer.
func ErrUnknownOutcome(ctx context.Context, err error) error {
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

// RestartError wraps an error after which the statement can be restarted. It matches ErrRestart.
type RestartError struct{ Cause error }

// Error returns the message that the client sees if the statement is not restarted.
func (r *RestartError) Error() string { return r.Cause.Error() }

// Unwrap returns the cause.
func (r *RestartError) Unwrap() error { return r.Cause }

// Is reports whether target is ErrRestart.
func (r *RestartError) Is(target error) bool { return target == ErrRestart }

// MarkRestartable makes a serialization failure match ErrRestart. It returns other errors unchanged.
func MarkRestartable(err error) error {
	if IsSerializationFailure(err) && !errors.Is(err, ErrReplan) && !errors.Is(err, ErrRestart) {
		return &RestartError{err}
	}
	return err
}

// RestartOnDeadlock makes a deadlock error match ErrRestart. It is for a statement that was its own transaction and
// has released its locks, which resolves the deadlock.
func RestartOnDeadlock(err error) error {
	if pgerror.HasCode(err, pgerror.DeadlockDetected) && !errors.Is(err, ErrRestart) {
		return &RestartError{err}
	}
	return err
}

// ReadError converts the error of an unanswered call that has no side effects, such as a read.
func ReadError(ctx context.Context, err error) error {
	return MarkRestartable(interrupt.Cause(ctx, err))
}

// WriteError converts the error of a call that may have taken effect. The result is 40003 unless err proves that it
// did not.
func WriteError(ctx context.Context, err error) error {
	// Lock waits and the check for disk space happen before anything is proposed to Raft.
	if NotExecuted(err) || Restartable(err) || unavailable(err) || pgerror.HasCode(err, pgerror.DiskFull) {
		return interrupt.Cause(ctx, err)
	}
	return ErrUnknownOutcome(ctx, err)
}

// OracleError converts the error of an oracle call that got no answer and had no effect.
func (rt *Router) OracleError(ctx context.Context, err error) error {
	if ctx.Err() != nil || pgerror.As(err) != nil {
		return interrupt.Cause(ctx, err)
	}
	rt.cfg.Logger.Warn("could not reach the oracle", "error", err)
	return pgerror.New(pgerror.SerializationFailure, "could not reach the oracle").
		WithDetail("The statement did not take effect.").WithHint("Try again.")
}

// RecoverPanic, when deferred, turns a panic into an error, so that it ends the statement or background job instead
// of the process. The connection's goroutine recovers its own panics, but much of the work runs on other
// goroutines.
func (rt *Router) RecoverPanic(err *error) {
	if cause := recover(); cause != nil {
		rt.cfg.Logger.Error("statement execution panicked", "panic", cause, "stack", string(debug.Stack()))
		*err = pgerror.OpaqueInternal()
	}
}

// NotExecuted reports whether err means that a command was not and will not be executed, but may succeed if it is
// sent again.
func NotExecuted(err error) bool {
	e := pgerror.As(err)
	return e != nil && (e.Code == pgerror.SerializationFailure || e.Code == pgerror.LockNotAvailable)
}

// IsSerializationFailure reports whether err has SQLSTATE 40001.
func IsSerializationFailure(err error) bool {
	e := pgerror.As(err)
	return e != nil && e.Code == pgerror.SerializationFailure
}

// Restartable reports whether a transaction that failed with err may succeed if it is restarted.
func Restartable(err error) bool {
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
func internalError(format string, args ...any) error { return fmt.Errorf("routing: "+format, args...) }

// Interrupted reports whether err comes from a concurrent change or a failure in the cluster, so that another attempt
// may succeed.
func Interrupted(err error) bool {
	e := pgerror.As(err)
	return errors.Is(err, ErrReplan) || errors.Is(err, ErrRestart) || errors.Is(err, ErrSnapshotTooOld) ||
		e != nil && (e.Code == pgerror.SerializationFailure || e.Code == pgerror.StatementCompletionUnknown)
}
