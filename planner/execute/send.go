package execute

import (
	"context"
	"errors"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// handleRejection handles a rejection that is unrelated to the location of objects. A nil error means that the
// request should be sent again.
func (x *Executor) handleRejection(ctx context.Context, p object.PartitionID, t *catalog.Table, r *command.Rejection, w *retryBackoff) error {
	switch r.Reason {
	case command.SchemaOld:
		return ErrReplan
	case command.SchemaNew:
		if r.Schema == t.Version {
			return internalError("partition %d rejected version %d of table %q as unknown although it has that version", p, t.Version, t.Name)
		}
		if err := x.installDescriptor(ctx, p, t); err != nil {
			return err
		}
		w.shouldWait = true // the first retry needs no pause, but the loop must not spin
		return w.pause(ctx, "it has not received the table's descriptor")
	case command.Expired:
		return errExpired()
	case command.Locked, command.RowLocked, command.Aborted, command.Cancelled, command.EvaluationStale:
		w.shouldWait = true
		return w.pause(ctx, "it is blocked by another transaction")
	case command.Busy, command.NotArrived:
		w.shouldWait = true
		return w.pause(ctx, "it is busy")
	}
	return internalError("partition %d rejected the request with unexpected reason %d", p, r.Reason)
}

// installDescriptor sends a table's descriptor to a partition. Even if the outcome is unknown, the statement itself
// has had no effect.
func (x *Executor) installDescriptor(ctx context.Context, p object.PartitionID, t *catalog.Table) error {
	_, err := x.deps.Partitions.Execute(ctx, p, &command.InstallTable{Table: t})
	if e := pgerror.As(err); e != nil && e.Code == pgerror.StatementCompletionUnknown && ctx.Err() == nil {
		return markRestartable(errRetryBudgetExhausted("it has not received the table's descriptor"))
	}
	if err != nil {
		return readError(ctx, err)
	}
	return nil
}

// maxArrivalWaits is how often a partition may report that an object has not arrived yet, before the oracle is
// asked whether the object is being moved at all.
const maxArrivalWaits = 6

// errSnapshotTooOld means that a pinned state cannot serve the request, but a newer one may.
var errSnapshotTooOld = errors.New("the snapshot is too old")

// isRoutingResult reports whether a response should be returned to the caller instead of being retried here: it is
// either not a rejection, or one that concerns the location of objects. A pinned state never changes, so waiting
// for an object to arrive in it is pointless.
func isRoutingResult(r *command.Rejection, pinned bool, tries int) bool {
	return r == nil || r.Reason == command.WrongPartition || r.Reason == command.GroupsMoving || r.Reason == command.NotArrived && (pinned || tries > maxArrivalWaits)
}

// read sends a read, retrying until it is answered or rejected because of an object's location. It reads the
// snapshot from, or the latest state if from is nil. The statement's own error is returned in the chunk.
func (x *Executor) read(ctx context.Context, from Snapshot, p object.PartitionID, t *catalog.Table, r *command.Read, f *execStats) (_ *command.ReadChunk, err error) {
	defer x.recoverPanic(&err)
	w := retryBackoff{budget: x.cfg.RetryBudget, rand: x.cfg.Rand}
	for tries := 1; ; tries++ {
		var chunk *command.ReadChunk
		var err error
		if from == nil {
			chunk, err = x.deps.Partitions.Read(ctx, p, r)
		} else {
			chunk, err = from.Read(ctx, p, r)
		}
		switch {
		case err != nil:
			return nil, readError(ctx, err)
		case isRoutingResult(chunk.Rejection, from != nil, tries):
			f.chunk(chunk)
			return chunk, nil
		}
		f.retried()
		if err := x.handleRejection(ctx, p, t, chunk.Rejection, &w); err != nil {
			return nil, err
		}
		if from != nil {
			return nil, errSnapshotTooOld
		}
	}
}

// evaluate is like read, for an Evaluate request. The statement's own error is returned in the result.
func (x *Executor) evaluate(ctx context.Context, from Snapshot, p object.PartitionID, t *catalog.Table, e *command.EvaluateRequest, f *execStats) (_ *command.EvaluateResult, err error) {
	defer x.recoverPanic(&err)
	w := retryBackoff{budget: x.cfg.RetryBudget, rand: x.cfg.Rand}
	for tries := 1; ; tries++ {
		var got *command.EvaluateResult
		var err error
		if from == nil {
			got, err = x.deps.Partitions.Evaluate(ctx, p, e)
		} else {
			got, err = from.Evaluate(ctx, p, e)
		}
		switch {
		case err != nil:
			return nil, readError(ctx, err)
		case got.Rejection == nil && got.Result == nil && got.Err == nil && got.Conflict == nil:
			return nil, internalError("partition %d returned an empty evaluation", p)
		case isRoutingResult(got.Rejection, from != nil, tries):
			return got, nil
		}
		f.retried()
		if err := x.handleRejection(ctx, p, t, got.Rejection, &w); err != nil {
			return nil, err
		}
		if from != nil {
			return nil, errSnapshotTooOld
		}
	}
}

// snapshot pins the given partitions. It first waits until they have the current table descriptors, because a
// descriptor cannot be installed in a pinned state, and a query that has returned rows cannot be restarted.
func (x *Executor) snapshot(ctx context.Context, parts []object.PartitionID) (Snapshot, error) {
	x.deps.Catalog.AwaitInstalled(ctx)
	s, err := x.deps.Partitions.Snapshot(ctx, parts)
	if err != nil {
		return nil, readError(ctx, err)
	}
	return s, nil
}

// write sends a write, retrying until it is answered or rejected because of an object's location. The error is the
// statement's own, or 40003 if the outcome is unknown, or ErrReplan or 40001 if the partition executed nothing.
func (x *Executor) write(ctx context.Context, p object.PartitionID, t *catalog.Table, w *command.Write, f *execStats) (*command.Result, error) {
	wait := retryBackoff{budget: x.cfg.RetryBudget, rand: x.cfg.Rand}
	for tries := 1; ; tries++ {
		result, err := x.deps.Partitions.Write(ctx, p, w)
		switch {
		case err != nil:
			return nil, writeError(ctx, err)
		case result.Err != nil:
			return nil, result.Err
		case isRoutingResult(result.Rejection, false, tries):
			return result, nil
		}
		f.retried()
		if err := x.handleRejection(ctx, p, t, result.Rejection, &wait); err != nil {
			return nil, err
		}
	}
}

// writeError converts the error of a call that may have taken effect. The result is 40003 unless err proves that it
// did not.
func writeError(ctx context.Context, err error) error {
	if notExecuted(err) || restartable(err) || unavailable(err) { // lock waits happen before anything is proposed to Raft
		return interrupted(ctx, err)
	}
	return errUnknownOutcome(ctx, err)
}

// withLockTimeout returns a context that ends with ErrLockTimeout after d, if d is positive. The caller must call
// the returned function when the operation has finished.
func withLockTimeout(ctx context.Context, d time.Duration) (context.Context, func()) {
	if d <= 0 {
		return ctx, func() {}
	}
	return context.WithTimeoutCause(ctx, d, ErrLockTimeout)
}
