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

// Every error of this package that a client sees says whether the statement
// took effect. A statement's own failure (22012, 23505, ...), 40001, which is worth another
// try, and 57P03, where no leader answers, mean that it did not; 40003 means that this is
// unknown. MOVE, which moves in batches, tells in
// the detail what it has done.

func errNotFormed() *pgerror.Error {
	return pgerror.New(pgerror.CannotConnectNow, "the cluster has not been formed yet").
		WithHint("It forms itself when its nodes have met; try again.")
}

func errChased(what string) *pgerror.Error {
	return pgerror.New(pgerror.SerializationFailure, "could not find out where %s lives", what).
		WithDetail("The statement did not take effect.").WithHint("The object is being moved; try again.")
}

func errImpatient(why string) *pgerror.Error {
	return pgerror.New(pgerror.SerializationFailure, "a partition could not execute the statement in time: %s", why).
		WithDetail("The statement did not take effect.").WithHint("Try again.")
}

func errExpired() *pgerror.Error {
	return pgerror.New(pgerror.StatementCompletionUnknown, "it is unknown whether the statement took effect").
		WithDetail("A partition was sent the statement again after it had forgotten what it executed.")
}

// unknownEffect is the error of a write that has no answer.
func unknownEffect(ctx context.Context, err error) error {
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

// sorted sorts values, until ctx ends: those of a hundred thousand rows take tens of milliseconds.
func sorted[T any](ctx context.Context, values iter.Seq[T], compare func(a, b T) int) ([]T, error) {
	var list []T
	steps, err := 0, error(nil)
	for v := range values {
		if err := look(ctx, len(list)); err != nil {
			return nil, err
		}
		list = append(list, v)
	}
	slices.SortFunc(list, func(a, b T) int {
		if steps++; err == nil {
			err = look(ctx, steps)
		}
		if err != nil {
			return 0 // the rest takes no time
		}
		return compare(a, b)
	})
	return list, err
}

// restart is an error that a statement can be started over after: ErrRestart.
type restart struct{ cause error }

// Error is what the client is told where it is not started over.
func (r *restart) Error() string { return r.cause.Error() }

// Unwrap returns the cause.
func (r *restart) Unwrap() error { return r.cause }

// Is makes it ErrRestart.
func (r *restart) Is(target error) bool { return target == ErrRestart }

// restarts makes an error one that the statement is started over after, where it
// says that nothing took effect.
func restarts(err error) error {
	if serialization(err) && !errors.Is(err, ErrReplan) && !errors.Is(err, ErrRestart) {
		return &restart{err}
	}
	return err
}

// withoutLocks is the error of a statement that was a transaction of its own and has let its locks go: a deadlock is over by
// that, and the statement is started over.
func withoutLocks(err error) error {
	if e := pgerror.As(err); e != nil && e.Code == pgerror.DeadlockDetected && !errors.Is(err, ErrRestart) {
		return &restart{err}
	}
	return err
}

// lost is the error of a read, or of what changes nothing, that has no answer.
func lost(ctx context.Context, err error) error { return restarts(interrupted(ctx, err)) }

// interrupted is the error of something without effect that ctx ended, or err
// itself.
func interrupted(ctx context.Context, err error) error {
	if c := context.Cause(ctx); c != nil {
		return c
	}
	return err
}

// look returns why ctx has ended at every 256th step of a loop over rows that waits for nothing: over
// many rows that takes longer than who has ended it should wait.
func look(ctx context.Context, step int) error {
	if step%256 == 255 && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return nil
}

// maxPresized bounds the room that a map is made with. A map grows in small steps, but is made in one.
const maxPresized = 1 << 14

// unasked is the error of a call to the oracle that gave no answer; nothing took
// effect by it.
func (x *Executor) unasked(ctx context.Context, err error) error {
	if ctx.Err() != nil || pgerror.As(err) != nil {
		return interrupted(ctx, err)
	}
	x.cfg.Logger.Warn("the oracle could not be asked", "error", err)
	return pgerror.New(pgerror.SerializationFailure, "the oracle could not be asked").
		WithDetail("The statement did not take effect.").WithHint("Try again.")
}

// notExecuted reports whether an error says that a command was not executed and will not be,
// and may be if it is sent again.
func notExecuted(err error) bool {
	e := pgerror.As(err)
	return e != nil && (e.Code == pgerror.SerializationFailure || e.Code == pgerror.LockNotAvailable)
}

// serialization reports whether an error is 40001.
func serialization(err error) bool {
	e := pgerror.As(err)
	return e != nil && e.Code == pgerror.SerializationFailure
}

// restartable reports whether a transaction that has failed may succeed when it is started over.
func restartable(err error) bool {
	e := pgerror.As(err)
	return e != nil && (e.Code == pgerror.SerializationFailure || e.Code == pgerror.DeadlockDetected)
}

// unavailable reports whether an error says that a command was not executed, since there is no
// majority for it.
func unavailable(err error) bool {
	e := pgerror.As(err)
	return e != nil && e.Code == pgerror.CannotConnectNow
}

// internalError is a broken rule between packages: the text goes to the log.
func internalError(format string, args ...any) error { return fmt.Errorf("execute: "+format, args...) }

func errSchemaChanged() *pgerror.Error {
	return pgerror.New(pgerror.SerializationFailure, "a table was changed while its rows were read").
		WithDetail("The statement changed nothing.").WithHint("Try again.")
}

const retryHint = "The transaction might succeed if retried."

// errConflict is the error of a transaction that has read what has changed since.
func errConflict(t *catalog.Table, c *command.Conflict) *pgerror.Error {
	if t == nil {
		return pgerror.New(pgerror.SerializationFailure, "could not serialize access due to a concurrent change").
			WithDetail("The transaction did not take effect.").WithHint(retryHint)
	}
	if c.ID == "" {
		return pgerror.New(pgerror.SerializationFailure, "could not serialize access due to a concurrent change of rows of table %q", t.Name).
			WithDetail("Rows that the transaction has read, or looked for, are not what they were. It did not take effect.").WithHint(retryHint)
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

// whyMemory adds to an error about a lack of memory what that is needed for. It returns other errors as they are.
func whyMemory(err error, why string) error {
	e := pgerror.As(err)
	if e == nil || why == "" || e.Code != pgerror.OutOfMemory && e.Code != pgerror.ProgramLimitExceeded {
		return err
	}
	copied := *e
	return copied.WithDetail("%s %s", e.Detail, why)
}

func errTooLarge(what string, limit int64) *pgerror.Error {
	return pgerror.New(pgerror.ProgramLimitExceeded, "%s is too large", what).
		WithDetail("A transaction may keep %d kB of what it has read and written.", limit/1024).
		WithHint("Have less done at a time, or raise limits.transaction in the server's configuration.")
}
