package client

import (
	"context"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/rpc"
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
// still unknown after Config.GracePeriod. The errors of later calls say nothing about the first one.
func resolveAmbiguous[T any](ctx context.Context, c *Client, k *rpc.Command, unanswered error, resend func(context.Context) (T, error)) (unknown T, _ error) {
	grace, cancel := context.WithTimeout(context.WithoutCancel(ctx), c.cfg.GracePeriod+6*c.RoundTrip())
	defer cancel()
	defer context.AfterFunc(c.Tasks.Context(), cancel)()
	var interval backoff.Exponential
	for {
		// Cancel first. The resent command would otherwise wait for the same locks as the original.
		if _, err := c.Send(grace, k.Partition, &command.CancelCommand{Command: k.ID}); err != nil {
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
		_, _ = c.Send(ctx, p, &command.CancelCommand{Command: id, OnlyIfWaiting: true})
		backoff.Sleep(ctx, maxCancelInterval)
	}
}

// cancelAsync removes a command from the lock queue in the background, without finding out whether the command has
// already executed. It is only for idempotent commands, which the caller resends with a new ID.
func (c *Client) cancelAsync(k *rpc.Command) {
	body := &command.CancelCommand{Command: k.ID}
	p := k.Partition
	c.Tasks.Go(func() {
		ctx, cancel := context.WithTimeout(c.Tasks.Context(), c.cfg.GracePeriod)
		defer cancel()
		_, _ = c.Send(ctx, p, body)
	})
}
