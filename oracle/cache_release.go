package oracle

import (
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
)

// releaseBatchDelay is how long released ids accumulate before they are sent.
const releaseBatchDelay = 5 * time.Millisecond

// releaseQueue sends the ids of deleted objects to the oracle in batches. It drops ids if the queue is full or the
// call fails; the oracle's sweeper eventually removes their directory entries.
type releaseQueue struct {
	cache *Cache
	wake  chan struct{}

	mu  sync.Mutex
	ids []object.ID // guarded by mu
}

func (q *releaseQueue) init(c *Cache) {
	q.cache = c
	q.wake = make(chan struct{}, 1)
}

// Release reports that objects were deleted, so that the oracle can remove their directory entries. It does not
// block, and drops ids that do not fit into the queue.
func (c *Cache) Release(ids []object.ID) {
	ids, _ = c.directoryIDs(ids)
	q := &c.releases
	q.mu.Lock()
	n := min(len(ids), c.cfg.ReleaseQueue-len(q.ids))
	if n > 0 {
		q.ids = append(q.ids, ids[:n]...)
	}
	q.mu.Unlock()
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

func (q *releaseQueue) run() {
	done := q.cache.ctx.Done()
	for {
		select {
		case <-q.wake:
		case <-done:
			return
		}
		select {
		case <-time.After(releaseBatchDelay):
		case <-done:
			return
		}
		for q.send() {
		}
	}
}

// send sends one batch of queued ids and reports whether more may remain.
func (q *releaseQueue) send() bool {
	q.mu.Lock()
	n := min(len(q.ids), maxItemsPerCall)
	part := append([]object.ID(nil), q.ids[:n]...)
	q.ids = append(q.ids[:0], q.ids[n:]...)
	q.mu.Unlock()
	if n == 0 {
		return false
	}
	if _, err := q.cache.client.call(q.cache.ctx, methodRelease, wire.AppendStrings(nil, part)); err != nil {
		q.cache.cfg.Logger.Debug("could not send released ids to the oracle", "count", n, "error", err)
		return q.cache.ctx.Err() == nil
	}
	return true
}
