package client

import (
	"context"
	"errors"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
	"github.com/ssmr/ssmr/partitions/rpc"
)

// Read starts a read and returns its first chunk. If the chunk's Cursor is not zero, the caller must either call
// Next until the end or call CloseCursor.
func (c *Client) Read(ctx context.Context, p object.PartitionID, q *command.Read) (*command.ReadChunk, error) {
	l := c.session(p)
	if q.View.Lock != nil {
		return c.HoldCursor(c.readLocked(ctx, p, q))
	}
	leader, node := l.cachedLeader(), c.node
	leads := leader == c.node
	if !leads && q.MaxStaleness == 0 {
		node = c.preferredReplica(p, l)
	}
	switch {
	case c.IsLocal(node):
		chunk, err := c.At(node).Read(ctx, c.originOf(ctx), p, q, !leads)
		if err == nil {
			return c.HoldCursor(chunk, nil)
		}
		if leads && q.MaxStaleness == 0 && ctx.Err() == nil {
			l.setLeader("")
		}
	case node != c.node && node != leader && node != "":
		if chunk, err := c.At(node).Read(ctx, c.node, p, q, true); err == nil {
			return c.HoldCursor(chunk, nil)
		}
		l.reads.use(nil)
	}
	return c.HoldCursor(c.readWithRouting(ctx, p, q))
}

// readLocked implements Read for a read that takes row locks and may wait for them.
func (c *Client) readLocked(ctx context.Context, p object.PartitionID, q *command.Read) (*command.ReadChunk, error) {
	owner := q.View.Lock.Owner
	if err := c.TrackLocks(owner, p); err != nil {
		return nil, err
	}
	ctx, watch := c.watchDeadlock(ctx, owner, false)
	chunk, err := c.readWithRouting(ctx, p, q)
	if d := watch.Stop(); d != nil && err != nil {
		return &command.ReadChunk{Err: d}, nil
	}
	return chunk, err
}

// readWithRouting tries one node after another until one serves the read.
func (c *Client) readWithRouting(ctx context.Context, p object.PartitionID, q *command.Read) (*command.ReadChunk, error) {
	return AskLeader(ctx, c, p, func(s rpc.Service) (*command.ReadChunk, error) {
		chunk, err := s.Read(ctx, c.originOf(ctx), p, q, false)
		if errors.Is(err, replication.ErrStale) { // the replica is too stale: fall back to reading the latest state
			strong := *q
			strong.MaxStaleness = 0
			q = &strong
		}
		return chunk, err
	})
}

// Next returns the next chunk of a read. If the cursor was lost, the error has SQLSTATE 40001.
func (c *Client) Next(ctx context.Context, p object.PartitionID, cursor command.Cursor) (*command.ReadChunk, error) {
	if inject.Now(inject.CursorLost) {
		c.CloseCursor(p, cursor)
		return nil, rpc.CursorLostError()
	}
	c.cursors.forget(cursor)
	chunk, err := c.At(cursor.Node).Next(ctx, p, cursor)
	if err != nil && !c.IsLocal(cursor.Node) {
		return nil, asCursorLost(ctx, err)
	}
	return c.HoldCursor(chunk, err)
}

// asCursorLost reports a failed RPC to a cursor's node as the loss of the cursor. The RPC cannot be retried,
// because it may have consumed a chunk.
func asCursorLost(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return err
	}
	return errors.Join(rpc.CursorLostError(), err)
}

// CloseCursor ends a read early. It does not block.
func (c *Client) CloseCursor(p object.PartitionID, cursor command.Cursor) {
	if cursor.IsZero() {
		return
	}
	c.cursors.forget(cursor)
	c.CleanUp(cursor.Node, 1, func(ctx context.Context, s rpc.Service) error { return s.CloseCursor(ctx, p, cursor) })
}

// ReadChanges asks a partition's leader for records of its change log. Use package changelog to
// read the changes of all partitions in order.
func (c *Client) ReadChanges(ctx context.Context, p object.PartitionID, q *command.ChangeRequest) (*command.ChangePage, error) {
	return AskLeader(ctx, c, p, func(s rpc.Service) (*command.ChangePage, error) { return s.ReadChanges(ctx, p, q) })
}
