package client

import (
	"context"
	"time"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/rpc"
)

const (
	MaxCleanupSenders   = maxCleanupSenders
	CleanupTimeout      = cleanupTimeout
	MinRouteBackoff     = minRouteBackoff
	MaxUnexpectedErrors = maxUnexpectedErrors
)

var ErrNotCommitted = errNotCommitted

func (c *Client) HeldCursors() map[object.NodeID][]uint64 { return c.cursors.readSince(time.Time{}) }

func (c *Client) RenewCursorsAt(now time.Time) { c.renewCursors(now) }

func (c *Client) SpreadReads(p object.PartitionID, replicas []object.NodeID) {
	c.session(p).reads.use(replicas)
}

// WithOwnDelegation returns the context of a statement that the node has delegated to itself.
func (c *Client) WithOwnDelegation(ctx context.Context, d rpc.Delegation) context.Context {
	d.ID.Incarnation = c.cfg.Incarnation
	return context.WithValue(ctx, delegationKey{}, &receivedDelegation{from: c.node, Delegation: d})
}

func (ds *Delegations) FetchReceipt(ctx context.Context, d rpc.Delegation) ([]byte, error) {
	return ds.fetchReceipt(ctx, d)
}

func (ds *Delegations) HasRevocations() bool {
	ds.received.mu.Lock()
	defer ds.received.mu.Unlock()
	return len(ds.received.revoked) > 0
}
