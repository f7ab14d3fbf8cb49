package partitions

import (
	"context"
	"encoding/binary"
	"errors"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
)

// Read starts a read and returns its first chunk. If the chunk's Cursor is not zero, the caller must either call
// Next until the end or call CloseCursor.
func (c *Client) Read(ctx context.Context, p object.PartitionID, q *command.Read) (*command.ReadChunk, error) {
	l := c.session(p)
	if q.View.Lock != nil {
		return c.holdCursor(c.readLocked(ctx, p, q, l))
	}
	leader, node := l.cachedLeader(), c.node
	leads := leader == c.node
	if !leads && q.MaxStaleness == 0 {
		node = c.preferredReplica(p, l)
	}
	switch {
	case node == c.node && c.service != nil:
		// Fast path: read from the local replica, without encoding or another goroutine.
		chunk, err := c.service.read(ctx, c.node, p, q, !leads)
		if err == nil {
			return c.holdCursor(chunk, nil)
		}
		if leads && q.MaxStaleness == 0 && ctx.Err() == nil {
			l.setLeader("")
		}
	case node != c.node && node != leader && node != "":
		if chunk, err := c.readAtFollower(ctx, node, p, q); err == nil {
			return c.holdCursor(chunk, nil)
		}
		l.reads.use(nil)
	}
	return c.holdCursor(c.readWithRouting(ctx, p, q, l))
}

// readLocked implements Read for a read that takes row locks and may wait for them.
func (c *Client) readLocked(ctx context.Context, p object.PartitionID, q *command.Read, l *clientSession) (*command.ReadChunk, error) {
	owner := q.View.Lock.Owner
	if err := c.trackLocks(owner, p); err != nil {
		return nil, err
	}
	ctx, stop := c.watchDeadlock(ctx, owner, false)
	defer stop()
	chunk, err := c.readWithRouting(ctx, p, q, l)
	if d := deadlockOf(ctx, err); d != nil {
		return &command.ReadChunk{Err: d}, nil
	}
	return chunk, err
}

// readWithRouting tries one node after another until one serves the read.
func (c *Client) readWithRouting(ctx context.Context, p object.PartitionID, q *command.Read, l *clientSession) (*command.ReadChunk, error) {
	r := leaderRouter{c: c, p: p, l: l, noSideEffects: true}
	var request []byte
	return callLeader(ctx, &r, func(node object.NodeID) (chunk *command.ReadChunk, err error) {
		defer func() {
			if errors.Is(err, replication.ErrStale) { // the replica is too stale: fall back to reading the latest state
				strong := *q
				strong.MaxStaleness, request = 0, nil
				q = &strong
			}
		}()
		if r.isLocal(node) {
			return c.service.read(ctx, node, p, q, false)
		}
		if request == nil {
			request = command.AppendRead(ctx, binary.AppendUvarint(make([]byte, 0, 256), uint64(p)), q)
		}
		answer, err := c.call(ctx, node, methodRead, request)
		if err != nil {
			return nil, err
		}
		return command.DecodeChunk(answer)
	})
}

// markNoEffect marks a NoResponseError in err as having had no effect, and returns err.
func markNoEffect(err error) error {
	if u, ok := errors.AsType[*NoResponseError](err); ok {
		u.Unknown = false
	}
	return err
}

// Next returns the next chunk of a read. If the cursor was lost, the error has SQLSTATE 40001.
func (c *Client) Next(ctx context.Context, p object.PartitionID, cursor command.Cursor) (*command.ReadChunk, error) {
	if inject.Now(inject.CursorLost) {
		c.CloseCursor(p, cursor)
		return nil, errCursorLost()
	}
	c.cursors.forget(cursor)
	if cursor.Node == c.node && c.service != nil {
		return c.holdCursor(c.service.next(ctx, p, cursor))
	}
	answer, err := c.call(ctx, cursor.Node, methodNext, cursorRequest(p, cursor))
	if err != nil {
		return nil, asCursorLost(ctx, err)
	}
	return c.holdCursor(command.DecodeChunk(answer))
}

// asCursorLost reports a failed RPC to a cursor's node as the loss of the cursor. The RPC cannot be retried,
// because it may have consumed a chunk.
func asCursorLost(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return err
	}
	return errors.Join(errCursorLost(), err)
}

func cursorRequest(p object.PartitionID, cursor command.Cursor) []byte {
	return command.AppendCursor(binary.AppendUvarint(nil, uint64(p)), cursor)
}

// CloseCursor ends a read early. It does not block.
func (c *Client) CloseCursor(p object.PartitionID, cursor command.Cursor) {
	if cursor.IsZero() {
		return
	}
	c.cursors.forget(cursor)
	if cursor.Node == c.node && c.service != nil {
		c.service.cursors.end(cursor)
		return
	}
	c.cleanUp(cursor.Node, methodClose, cursorRequest(p, cursor))
}
