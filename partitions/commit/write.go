package commit

import (
	"context"
	"errors"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/retry"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/partitions/client"
	"github.com/ssmr/ssmr/partitions/rpc"
)

// Write executes w at most once. If w covers key spans, Write executes all its batches and merges their results.
// See the package comment for errors.
func (c *Coordinator) Write(ctx context.Context, p object.PartitionID, w *command.Write) (*command.Result, error) {
	var whole *command.Result
	returned := 0
	err := c.WriteEach(ctx, p, w, func(part *command.Result) error {
		if whole == nil {
			whole = part
			return nil
		}
		whole.Err, whole.Rejection, whole.Rest = part.Err, part.Rejection, part.Rest
		whole.Affected += part.Affected
		whole.Filtered += part.Filtered
		whole.Rows = append(whole.Rows, part.Rows...)
		for _, row := range part.Rows {
			returned += len(row)
		}
		if returned > rpc.MaxReturningBytes && part.Rest != nil {
			whole.Err = errPartialWrite(pgerror.New(pgerror.ProgramLimitExceeded, "RETURNING produces more than %d bytes", rpc.MaxReturningBytes), whole.Affected)
			return errStop
		}
		return nil
	})
	if err != nil && err != errStop {
		return nil, err
	}
	return whole, nil
}

var errStop = pgerror.New(pgerror.ProgramLimitExceeded, "stop")

// WriteEach is like Write, but passes the result of every batch to a callback, so that RETURNING rows need not be
// buffered. If the callback returns an error, WriteEach stops and returns that error. Batches that were already
// executed are not rolled back.
func (c *Coordinator) WriteEach(ctx context.Context, p object.PartitionID, w *command.Write, each func(*command.Result) error) error {
	parts := []command.ParticipantPart{{Partition: p, Part: command.TransactionPart{Writes: []*command.Write{w}}}}
	if len(w.Targets) > 1 && !rpc.FitsOneEntry(parts) {
		return c.writeLarge(ctx, parts, each)
	}
	if err := c.cfg.CheckSpace.AdmitParts(parts); err != nil {
		return err
	}
	var changed int64
	c.Counters.OnePartition.Add(1)
	stale := retryState{c: c}
	for {
		outcome, err := c.client.Send(stale.Attempt(ctx), p, w)
		if err != nil {
			return noResponseAfterPartialWrite(err, changed)
		}
		result, ok := outcome.(*command.Result)
		if !ok {
			return pgerror.New(pgerror.InternalError, "partition %d answered a write with %T", p, outcome)
		}
		if result.Rejection != nil && result.Rejection.Reason == command.EvaluationStale {
			if err := stale.beforeReevaluation(ctx, p); err != nil {
				return noResponseAfterPartialWrite(err, changed)
			}
			continue
		}
		if len(w.Targets) > 1 && rpc.WasCanceled(result) {
			return c.writeLarge(ctx, parts, each)
		}
		if result.Err != nil {
			result.Err = errPartialWrite(result.Err, changed)
		}
		if result.Rejection != nil && changed > 0 {
			result = rejectedAfterPartialWrite(result.Rejection, changed)
		}
		changed += result.Affected
		if err := each(result); err != nil || len(result.Rest) == 0 {
			return err
		}
		rest := *w
		rest.Spans = result.Rest
		rest.Context.Reseed(0)
		w, stale = &rest, retryState{c: c}
	}
}

var errEvaluationStale = errors.New("the leader's evaluation of the command was repeatedly stale")

// beforeReevaluation records a rejection with command.EvaluationStale. It returns nil if the batch should be sent
// again, and backs off first unless this is the first rejection.
func (r *retryState) beforeReevaluation(ctx context.Context, p object.PartitionID) error {
	r.n++
	if !r.Retry(ctx, retry.Transient) {
		return &client.NoResponseError{Partition: p, Cause: errEvaluationStale}
	}
	if ctx.Err() != nil || r.n > 1 && !r.pause(ctx) {
		return client.NotExecuted(ctx, p)
	}
	return nil
}

// writeLarge uses a transaction to execute a Write of specific objects that does not fit in one log entry.
func (c *Coordinator) writeLarge(ctx context.Context, parts []command.ParticipantPart, each func(*command.Result) error) error {
	votes, err := c.Transact(ctx, &command.Transaction{Parts: parts})
	switch {
	case err != nil:
		return err
	case !votes[0].Yes():
		return each(&command.Result{Rejection: votes[0].Rejection, Err: votes[0].Err})
	}
	return each(votes[0].Results[0])
}

// rejectedAfterPartialWrite turns the rejection of a later batch into an error. Earlier batches took effect, so the
// statement must not be retried.
func rejectedAfterPartialWrite(rejection *command.Rejection, changed int64) *command.Result {
	return &command.Result{Err: errPartialWrite(pgerror.New(pgerror.StatementCompletionUnknown,
		"statement was only partially executed: the partition rejected the rest (%s)", rejection.Reason), changed)}
}

// noResponseAfterPartialWrite adjusts the error of a batch that got no response. If earlier batches changed
// objects, the error must not claim that the statement had no effect.
func noResponseAfterPartialWrite(err error, changed int64) error {
	if changed == 0 {
		return err
	}
	if u, ok := err.(*client.NoResponseError); ok {
		u.Unknown = true
		return u
	}
	if e := pgerror.As(err); e != nil {
		return errPartialWrite(e, changed)
	}
	return err
}

// errPartialWrite returns cause with an added detail that says how many objects a Write over spans changed before it
// failed. If it changed none, cause is returned as is.
func errPartialWrite(cause *pgerror.Error, changed int64) *pgerror.Error {
	if changed == 0 {
		return cause
	}
	e := *cause
	if e.Detail != "" {
		e.Detail += " "
	}
	return e.WithDetail("%s%d objects of the partition were changed before the error; those changes were not rolled back.", e.Detail, changed)
}
