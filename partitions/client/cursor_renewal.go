package client

import (
	"context"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// A slow reader can spend a long time on the chunks that it already has, or on those of other partitions. Its node therefore
// renews the open cursors, and Config.CursorIdle only frees those of a node that has stopped or is unreachable.

// heldCursors lists the cursors that this node's readers have neither finished nor closed.
type heldCursors struct {
	mu       sync.Mutex                   // guards lastRead
	lastRead map[command.Cursor]time.Time // when each cursor returned its latest chunk
}

// HoldCursor starts to renew the cursor of a chunk, if it has one. It returns its arguments.
func (c *Client) HoldCursor(chunk *command.ReadChunk, err error) (*command.ReadChunk, error) {
	if err == nil && !chunk.Cursor.IsZero() {
		c.cursors.mu.Lock()
		defer c.cursors.mu.Unlock()
		c.cursors.lastRead[chunk.Cursor] = c.cfg.Clock.Now()
	}
	return chunk, err
}

func (h *heldCursors) forget(cursor command.Cursor) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.lastRead, cursor)
}

// readSince returns the IDs of the cursors that were read since the given time, and forgets the others.
func (h *heldCursors) readSince(since time.Time) map[object.NodeID][]uint64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	byNode := make(map[object.NodeID][]uint64)
	for cursor, at := range h.lastRead {
		if at.Before(since) {
			delete(h.lastRead, cursor)
		} else {
			byNode[cursor.Node] = append(byNode[cursor.Node], cursor.ID)
		}
	}
	return byNode
}

func (c *Client) renewCursorsLoop() {
	ticker := time.NewTicker(KeepAliveInterval)
	defer ticker.Stop()
	for {
		select {
		case <-c.Tasks.Context().Done():
			return
		case <-ticker.C:
			c.renewCursors(c.cfg.Clock.Now())
		}
	}
}

// renewCursors marks the held cursors as used, with one RPC per node. Errors are ignored, because the next read reports a
// lost cursor.
func (c *Client) renewCursors(now time.Time) {
	ctx, cancel := context.WithTimeout(c.Tasks.Context(), CleanupAttemptTimeout)
	defer cancel()
	var all sync.WaitGroup
	for node, ids := range c.cursors.readSince(now.Add(-c.cfg.CursorAge)) {
		all.Go(func() { _ = c.At(node).RenewCursors(ctx, ids) })
	}
	all.Wait()
}

// KeepAliveInterval is how often pins and cursors are renewed on the nodes that hold them. It must be shorter than
// service.Config.PinIdle and CursorIdle.
const KeepAliveInterval = 15 * time.Second
