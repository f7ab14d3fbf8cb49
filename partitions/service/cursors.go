package service

import (
	"context"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/partitions/rpc"
	"github.com/ssmr/ssmr/partitions/state/reads"
)

// cursorRegistry holds the open read cursors of a node.
type cursorRegistry struct {
	node   object.NodeID
	limit  int
	budget *memory.Budget

	mu     sync.Mutex // guards the fields below
	open   map[uint64]*readCursor
	last   uint64 // most recently assigned ID
	closed bool
}

// readCursor is a read that has more chunks to return.
type readCursor struct {
	partition    object.PartitionID
	used         time.Time // time of last use; guarded by cursorRegistry.mu
	closePending bool      // close when the current call returns; guarded by cursorRegistry.mu
	busy         bool      // a call is using query; guarded by cursorRegistry.mu
	query        *reads.Query
	held         memory.Reservation // memory used by query in excess of unaccountedCursorBytes
}

// unaccountedCursorBytes is how much memory an idle cursor may use without charging the node's memory budget. Most
// cursors use less and are not charged at all. A client that opens many cursors therefore reaches the limits of its
// own session before it exhausts the budget.
const unaccountedCursorBytes = 16 << 10

// reserveMemory charges the budget for the memory that the query retains between chunks.
func (c *readCursor) reserveMemory(ctx context.Context) error {
	return c.held.Set(ctx, max(0, c.query.MemoryBytes()-unaccountedCursorBytes))
}

func (c *readCursor) close() {
	c.query.Close()
	closeMemoryHold(&c.held)
}

// add registers a query and returns its cursor. If a limit is reached, it closes the query and returns an error.
// IDs are based on the clock, so a cursor from before a restart never refers to a new read.
func (c *cursorRegistry) add(ctx context.Context, p object.PartitionID, q *reads.Query, now time.Time) (_ command.Cursor, err error) {
	added := &readCursor{partition: p, used: now, query: q, held: memory.Reservation{Account: c.budget.Open()}}
	defer func() {
		if err != nil {
			added.close()
		}
	}()
	if err := added.reserveMemory(ctx); err != nil {
		return command.Cursor{}, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return command.Cursor{}, rpc.CursorLostError()
	}
	if len(c.open) >= c.limit {
		return command.Cursor{}, pgerror.New(pgerror.ConfigurationLimitExceeded, "too many reads are open on node %s", c.node).
			WithHint("At most %d reads can be open. A read is closed when its statement ends.", c.limit)
	}
	c.last = max(c.last+1, uint64(now.UnixNano()))
	c.open[c.last] = added
	return command.Cursor{Node: c.node, ID: c.last}, nil
}

// next returns the next chunk of a cursor. It closes the cursor after the last chunk.
func (c *cursorRegistry) next(ctx context.Context, p object.PartitionID, id command.Cursor, clock rpc.Clock) (*command.ReadChunk, error) {
	c.mu.Lock()
	cur := c.open[id.ID]
	if cur == nil || id.Node != c.node || cur.partition != p || cur.busy || cur.closePending {
		c.mu.Unlock()
		return nil, rpc.CursorLostError()
	}
	cur.busy = true
	c.mu.Unlock()

	chunk, err := cur.query.Next(ctx)
	if err == nil && !cur.query.Done() {
		err = cur.reserveMemory(ctx)
	}
	over := err != nil || cur.query.Done()
	now := clock.Now()

	c.mu.Lock()
	cur.busy, cur.used = false, now
	over = over || cur.closePending
	if over {
		delete(c.open, id.ID)
	}
	c.mu.Unlock()
	if over {
		cur.close()
	} else {
		chunk.Cursor = id
	}
	return chunk, err
}

// end closes a cursor. If a call is using the cursor, that call closes it on return.
func (c *cursorRegistry) end(id command.Cursor) {
	c.mu.Lock()
	cur := c.open[id.ID]
	if cur == nil || id.Node != c.node {
		c.mu.Unlock()
		return
	}
	if cur.busy {
		cur.closePending = true
		c.mu.Unlock()
		return
	}
	delete(c.open, id.ID)
	c.mu.Unlock()
	cur.close()
}

// renew marks cursors as used. It ignores those that are closed.
func (c *cursorRegistry) renew(ids []uint64, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, id := range ids {
		if cur := c.open[id]; cur != nil {
			cur.used = now
		}
	}
}

// endIdle closes the cursors that were last used before since.
func (c *cursorRegistry) endIdle(since time.Time) {
	c.endWhere(func(cur *readCursor) bool { return cur.used.Before(since) })
}

// endAll closes all cursors and rejects new ones.
func (c *cursorRegistry) endAll() {
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	c.endWhere(func(*readCursor) bool { return true })
}

func (c *cursorRegistry) endWhere(which func(*readCursor) bool) {
	var ended []*readCursor
	c.mu.Lock()
	for id, cur := range c.open {
		switch {
		case !which(cur):
		case cur.busy:
			cur.closePending = c.closed
		default:
			delete(c.open, id)
			ended = append(ended, cur)
		}
	}
	c.mu.Unlock()
	for _, cur := range ended {
		cur.close()
	}
}

func (c *cursorRegistry) count() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.open)
}
