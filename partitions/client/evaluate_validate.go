package client

import (
	"context"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/rpc"
)

// Evaluate computes the effects of a Write without applying them. It uses the latest state, overlaid with the
// transaction's own writes from the View. It waits for transactions that have staged changes to the same objects.
// If that takes too long, it is rejected with command.NotArrived.
func (c *Client) Evaluate(ctx context.Context, p object.PartitionID, e *command.EvaluateRequest) (*command.EvaluateResult, error) {
	if !rpc.IsValidWrite(e.Write) {
		return nil, rpc.ErrMalformed
	}
	if e.View.Lock != nil {
		return c.evaluateLocked(ctx, p, e)
	}
	return c.evaluate(ctx, p, e)
}

// evaluateLocked implements Evaluate for a request that takes row locks and may wait for them.
func (c *Client) evaluateLocked(ctx context.Context, p object.PartitionID, e *command.EvaluateRequest) (*command.EvaluateResult, error) {
	owner := e.View.Lock.Owner
	if err := c.TrackLocks(owner, p); err != nil {
		return nil, err
	}
	ctx, watch := c.watchDeadlock(ctx, owner, false)
	answer, err := c.evaluate(ctx, p, e)
	if d := watch.Stop(); d != nil && err != nil {
		return &command.EvaluateResult{Err: d}, nil
	}
	return answer, err
}

func (c *Client) evaluate(ctx context.Context, p object.PartitionID, e *command.EvaluateRequest) (*command.EvaluateResult, error) {
	return askReplica(ctx, c, p, e.View.Lock != nil, func(s rpc.Service, following bool) (*command.EvaluateResult, error) {
		return s.Evaluate(ctx, p, e, following)
	})
}

// Validate checks whether a transaction's read set is unchanged in the latest state. It changes nothing and takes
// no locks.
func (c *Client) Validate(ctx context.Context, p object.PartitionID, v *command.ValidateRequest) (*command.ValidateResult, error) {
	if !rpc.IsValidPart(&v.Part) {
		return nil, rpc.ErrMalformed
	}
	return askReplica(ctx, c, p, false, func(s rpc.Service, following bool) (*command.ValidateResult, error) {
		return s.Validate(ctx, p, v, following)
	})
}
