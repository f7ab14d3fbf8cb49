package partitions

import (
	"context"
	"errors"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// minCancelInterval and maxCancelInterval bound how long the client waits for a command's outcome before it repeats
// the cancellation.
const (
	insistFirst = 50 * time.Millisecond
	insistMost  = 500 * time.Millisecond
)

// resolveAmbiguous determines the outcome of a command after the caller's context has ended. If the command is
// waiting for locks, it is canceled. Otherwise it is resent, which returns its original outcome. If the outcome is
// still unknown after ClientConfig.GracePeriod, resolveAmbiguous returns the original error, unanswered.
func (c *Client) insist(ctx context.Context, r *route, k *call, unanswered error) (any, error) {
	switch k.body.(type) {
	case *command.Write, *command.Prepare:
	case *command.Conclude, *command.Resolve, *command.Withdraw, *command.Settle, *command.RaiseFloor, *command.BuildIndex, *command.Discard:
		return nil, unanswered // these commands never wait for locks
	default:
		c.withdrawLater(k)
		return nil, unanswered
	}
	grace, cancel := context.WithTimeout(context.WithoutCancel(ctx), c.cfg.Grace)
	defer cancel()
	defer context.AfterFunc(c.closingContext, cancel)()
	for pause := insistFirst; ; pause = min(2*pause, insistMost) {
		if _, err := c.send(grace, k.p, &command.Withdraw{Command: k.id}); err != nil {
			return nil, unanswered
		}
		asking, stop := context.WithTimeout(grace, pause)
		outcome, err := c.try(asking, r, k)
		late := asking.Err() != nil
		stop()
		switch {
		case err == nil && withdrawn(outcome):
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
func (c *Client) withdraw(ctx context.Context, p object.PartitionID, id object.CommandID) {
	for ctx.Err() == nil {
		_, _ = c.send(ctx, p, &command.Withdraw{Command: id, Waiting: true})
		select {
		case <-time.After(insistMost):
		case <-ctx.Done():
		}
	}
}

// cancelAsync removes an idempotent command from the lock queue in the background. The caller will resend the
// command with a new ID.
func (c *Client) withdrawLater(k *call) {
	body := &command.Withdraw{Command: k.id}
	p := k.p
	c.startBackground(func() {
		ctx, cancel := context.WithTimeout(c.closingContext, c.cfg.Grace)
		defer cancel()
		_, _ = c.send(ctx, p, body)
	})
}

func withdrawn(outcome any) bool {
	refusal := refusalOf(outcome)
	return refusal != nil && refusal.Reason == command.Withdrawn
}

// notExecuted returns the error for a call whose context ended and that is guaranteed to have no effect. The
// SQLSTATE is 55P03 if a lock timeout ended the context, and 40001 otherwise.
func (c *Client) notExecuted(ctx context.Context, p object.PartitionID) error {
	cause := context.Cause(ctx)
	if e := pgerror.As(cause); e != nil && e.Code == pgerror.LockNotAvailable {
		return cause
	}
	return &Unanswered{Partition: p, Cause: errors.Join(cause, errWaited)}
}

var errWaited = errors.New("the command waited for a lock")
