package client

import (
	"context"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// ReadDirect answers d if this node leads partition p and need not wait for another transaction. If it returns false, the
// caller must use Read.
func (c *Client) ReadDirect(ctx context.Context, p object.PartitionID, d *command.DirectRead) bool {
	if !c.LeadsLocally(p) || d.Mode != 0 && c.TrackLocks(d.Owner, p) != nil {
		return false
	}
	return c.local.ReadDirect(ctx, c.originOf(ctx), p, d)
}

// EvaluateDirect is like ReadDirect, for an Evaluate request that locks one target. The result has no rejection. If it is nil,
// the caller must use Evaluate. grant is not zero if the lock was granted, whatever the result.
func (c *Client) EvaluateDirect(ctx context.Context, p object.PartitionID, e *command.EvaluateRequest) (_ *command.EvaluateResult, grant command.LockGrant) {
	if !c.LeadsLocally(p) || c.TrackLocks(e.View.Lock.Owner, p) != nil {
		return nil, grant
	}
	return c.local.EvaluateDirect(ctx, p, e)
}

// PinLocal pins the latest state of partition p if this node has its leader or an up-to-date follower. If it returns nil, the caller
// must use Read.
func (c *Client) PinLocal(ctx context.Context, p object.PartitionID) command.LocalState {
	leads := c.LeadsLocally(p)
	if !leads && !c.FollowsLocally(p) {
		return nil
	}
	return c.local.PinLocal(ctx, c.originOf(ctx), p, !leads)
}
