package client

import (
	"context"
	"errors"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/waits"
	"github.com/ssmr/ssmr/internal/resource/retry"
	"github.com/ssmr/ssmr/partitions/rpc"
)

// Send executes one command on partition p, at most once.
func (c *Client) Send(ctx context.Context, p object.PartitionID, body command.Body) (any, error) {
	return c.SendWithLockTimeout(ctx, p, 0, body)
}

// SendWithLockTimeout is like Send, but cancels the command if it is still waiting for locks after lockTimeout, plus
// the round trips in which a holder can commit. If lockTimeout is 0, the command waits until ctx ends.
func (c *Client) SendWithLockTimeout(ctx context.Context, p object.PartitionID, lockTimeout time.Duration, body command.Body) (any, error) {
	l := c.session(p)
	sequence, acknowledged, err := l.begin(ctx)
	if err != nil {
		return nil, &NoResponseError{Partition: p, Cause: err}
	}
	// Ending the command acknowledges it, which lets the partition forget its outcome. That must wait until the last
	// resend, which relies on the recorded outcome.
	defer l.end(sequence)

	k := rpc.NewCommand(p, object.CommandID{Node: c.node, Incarnation: c.cfg.Incarnation, Sequence: sequence}, acknowledged, body)
	if err := checkBody(body, k.Encoded); err != nil {
		return nil, err
	}
	if lockTimeout > 0 {
		waiting, answered := context.WithCancel(ctx)
		defer answered()
		defer time.AfterFunc(lockTimeout+4*c.RoundTrip(), func() { c.cancelIfQueued(waiting, p, k.ID) }).Stop()
	}
	return c.deliver(ctx, &Router{c: c, p: p, l: l}, &k)
}

// deliver sends a command that has its ID. If ctx ends, it still tries to learn the outcome of a write.
func (c *Client) deliver(ctx context.Context, r *Router, k *rpc.Command) (any, error) {
	c.cfg.CrashPoints.Before(ctx, k.Body)
	outcome, err := c.sendToLeader(ctx, r, k)
	c.cfg.CrashPoints.After(ctx, k.Body)
	if err == nil || !r.outcomeUnknown || ctx.Err() == nil {
		return outcome, err
	}
	// The caller has given up, but the command may be in a lock queue, where it would execute at any later time.
	switch k.Body.(type) {
	case *command.Write, *command.Prepare:
		outcome, err = resolveAmbiguous(ctx, c, k, err, func(ctx context.Context) (any, error) { return c.sendToLeader(ctx, r, k) })
		if err == nil && rpc.WasCanceled(outcome) {
			return nil, NotExecuted(ctx, k.Partition)
		}
		return outcome, err
	case *command.Finalize, *command.Resolve, *command.CancelCommand, *command.CleanUpMove, *command.RaiseVersionFloor, *command.BuildIndex, *command.Discard, *command.ForgetResults,
		*command.RetainChanges, *command.CountGroups, *command.TableBatch:
		// These commands never wait for locks.
	default:
		c.cancelAsync(k)
	}
	return nil, err
}

// sendToLeader sends a command until a leader answers. If a partition has forgotten its vote in an earlier attempt, the
// transaction may have committed, so sendToLeader reports an unknown outcome instead of the rejection.
func (c *Client) sendToLeader(ctx context.Context, r *Router, k *rpc.Command) (any, error) {
	defer waits.Begin(ctx, waits.Replication).End()
	outcome, err := callLeader(ctx, r, func(node object.NodeID) (any, error) {
		return c.At(node).Execute(ctx, c.originOf(ctx), *k, r.outcomeUnknown)
	})
	if prepare, ok := k.Body.(*command.Prepare); ok && !prepare.More && r.outcomeUnknown {
		if rejection := rpc.RejectionOf(outcome); rejection != nil && rejection.Reason == command.Expired {
			return nil, &NoResponseError{Partition: k.Partition, Unknown: true, Cause: ErrOutcomeExpired}
		}
	}
	return outcome, err
}

// checkBody rejects a command that the replicas could not decode, because it must never reach a log.
func checkBody(body command.Body, encoded []byte) error {
	switch b := body.(type) {
	case *command.Write:
		if rpc.IsValidWrite(b) {
			return nil
		}
	case *command.Prepare:
		if rpc.IsValidPart(&b.Part) {
			return nil
		}
	case *command.Finalize, *command.Resolve, *command.CancelCommand:
		return nil
	}
	_, err := command.DecodeCommand(encoded)
	return err
}

// Execute executes a command other than a Write, at most once. The outcome is a *command.DepartResult for a
// command.Depart, and likewise for each command with its own type of result. For the others it is a *command.Result.
// Because these commands are idempotent, rejections with
// command.Busy or command.Expired are retried. A table descriptor that could not be installed is returned as an
// error.
func (c *Client) Execute(ctx context.Context, p object.PartitionID, body command.Body) (any, error) {
	if err := c.cfg.CheckSpace.AdmitStep(p, body); err != nil {
		return nil, err
	}
	r := Router{c: c, p: p, l: c.session(p)}
	var loop retry.Loop
	for {
		ctx := loop.Attempt(ctx)
		outcome, err := c.Send(ctx, p, body)
		if err != nil {
			return nil, err
		}
		switch rejection := rpc.RejectionOf(outcome); {
		case rejection == nil:
		case rejection.Reason == command.Busy || rejection.Reason == command.Expired:
			r.tried++
			err := r.wait(ctx)
			if !loop.Retry(ctx, retry.Transient) {
				err = errBusy
			}
			if err != nil {
				return nil, r.noResponse(ctx, err)
			}
			continue
		}
		if result, ok := outcome.(*command.Result); ok && result.Err != nil {
			return nil, result.Err
		}
		return outcome, nil
	}
}

// errBusy ends the retries of a call that has used up its retry budget.
var errBusy = errors.New("the partition was busy for too long")
