package partitions

import (
	"context"
	"errors"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// minCancelInterval and maxCancelInterval bound how long the client waits for a command's outcome before it repeats
// the cancellation.
const (
	minCancelInterval = 50 * time.Millisecond
	maxCancelInterval = 500 * time.Millisecond
)

// resolveAmbiguous determines the outcome of command k after the caller's context has ended. It cancels the command,
// in case it is waiting for locks, and calls resend, to which the partition replies with the original outcome.
//
// unanswered is the error of the interrupted call. It is the only error that resolveAmbiguous returns, if the outcome is
// still unknown after ClientConfig.GracePeriod. The errors of later calls say nothing about the first one.
func resolveAmbiguous[T any](ctx context.Context, c *Client, k *commandCall, unanswered error, resend func(context.Context) (T, error)) (unknown T, _ error) {
	grace, cancel := context.WithTimeout(context.WithoutCancel(ctx), c.cfg.GracePeriod+6*c.RoundTrip())
	defer cancel()
	defer context.AfterFunc(c.closingContext, cancel)()
	var interval backoff.Exponential
	for {
		if _, err := c.send(grace, k.p, &command.CancelCommand{Command: k.id}); err != nil {
			return unknown, unanswered
		}
		callCtx, stop := context.WithTimeout(grace, interval.Next(minCancelInterval, maxCancelInterval))
		outcome, err := resend(callCtx)
		late := callCtx.Err() != nil
		stop()
		if err == nil {
			return outcome, nil
		}
		if !late || grace.Err() != nil {
			return unknown, unanswered
		}
	}
}

// cancelIfQueued repeatedly tries to remove a command from the lock queue, until ctx ends. It does not affect a
// command that is being evaluated or staged.
func (c *Client) cancelIfQueued(ctx context.Context, p object.PartitionID, id object.CommandID) {
	for ctx.Err() == nil {
		_, _ = c.send(ctx, p, &command.CancelCommand{Command: id, OnlyIfWaiting: true})
		backoff.Sleep(ctx, maxCancelInterval)
	}
}

// cancelAsync removes a command from the lock queue in the background, without finding out whether the command has
// already executed. It is only for idempotent commands, which the caller resends with a new ID.
func (c *Client) cancelAsync(k *commandCall) {
	body := &command.CancelCommand{Command: k.id}
	p := k.p
	c.startBackground(func() {
		ctx, cancel := context.WithTimeout(c.closingContext, c.cfg.GracePeriod)
		defer cancel()
		_, _ = c.send(ctx, p, body)
	})
}

func wasCanceled(outcome any) bool {
	rejection := rejectionOf(outcome)
	return rejection != nil && rejection.Reason == command.Cancelled
}

// notExecuted returns the error for a call whose context ended and that is guaranteed to have no effect. The
// SQLSTATE is 55P03 if a lock timeout ended the context, and 40001 otherwise.
func (c *Client) notExecuted(ctx context.Context, p object.PartitionID) error {
	cause := context.Cause(ctx)
	if pgerror.HasCode(cause, pgerror.LockNotAvailable) {
		return cause
	}
	return &NoResponseError{Partition: p, Cause: errors.Join(cause, errWaited)}
}

var errWaited = errors.New("the command waited for a lock")
