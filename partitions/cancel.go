package partitions

import (
	"context"
	"errors"
	"time"

	"github.com/ssmr/ssmr/internal/backoff"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// minCancelInterval and maxCancelInterval bound how long the client waits for a command's outcome before it repeats
// the cancellation.
const (
	minCancelInterval = 50 * time.Millisecond
	maxCancelInterval = 500 * time.Millisecond
)

// resolveAmbiguous determines the outcome of a command after the caller's context has ended. If the command is
// waiting for locks, it is canceled. Otherwise it is resent, and the partition replies with the original outcome.
// The unanswered argument is the error of the interrupted call. It is returned if the outcome is still unknown after
// ClientConfig.GracePeriod.
func (c *Client) resolveAmbiguous(ctx context.Context, r *leaderRouter, k *commandCall, unanswered error) (any, error) {
	switch k.body.(type) {
	case *command.Write, *command.Prepare:
	case *command.Finalize, *command.Resolve, *command.CancelCommand, *command.CleanUpMove, *command.RaiseVersionFloor, *command.BuildIndex, *command.Discard, *command.ForgetResults:
		return nil, unanswered // these commands never wait for locks
	default:
		c.cancelAsync(k)
		return nil, unanswered
	}
	grace, cancel := context.WithTimeout(context.WithoutCancel(ctx), c.cfg.GracePeriod)
	defer cancel()
	defer context.AfterFunc(c.closingContext, cancel)()
	var interval backoff.Exponential
	for {
		if _, err := c.send(grace, k.p, &command.CancelCommand{Command: k.id}); err != nil {
			return nil, unanswered
		}
		callCtx, stop := context.WithTimeout(grace, interval.Next(minCancelInterval, maxCancelInterval))
		outcome, err := c.sendToLeader(callCtx, r, k)
		late := callCtx.Err() != nil
		stop()
		switch {
		case err == nil && wasCanceled(outcome):
			return nil, c.notExecuted(ctx, k.p)
		case err == nil:
			return outcome, nil
		case !late || grace.Err() != nil:
			return nil, unanswered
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
	if e := pgerror.As(cause); e != nil && e.Code == pgerror.LockNotAvailable {
		return cause
	}
	return &NoResponseError{Partition: p, Cause: errors.Join(cause, errWaited)}
}

var errWaited = errors.New("the command waited for a lock")
