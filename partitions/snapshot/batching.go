package snapshot

import (
	"context"
	"encoding/binary"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/client"
)

// snapshotBatcher batches snapshot requests for the same partitions. Requests that arrive while a snapshot is being
// taken share the next one. However many scans a node runs, only one of them delays writes at a time.
//
// Unlike a batch.Queue, it has no goroutine. One of the requests takes the snapshot under its own context, and the
// others start again if that request is canceled. The result is reference-counted, so a request that gives up must
// still release its share.
type snapshotBatcher struct {
	mu     sync.Mutex
	byList map[string]*snapshotQueue // active queues, keyed by the encoded partition IDs
}

// snapshotQueue holds the batch whose snapshot is being taken, and the next batch, which collects new requests.
type snapshotQueue struct{ now, next *snapshotBatch }

// snapshotBatch is a set of requests that share one snapshot.
type snapshotBatch struct {
	done    chan struct{} // closed once err and shared are set
	err     error         // errAbandoned if the snapshot was never taken
	shared  *sharedSnapshot
	waiters int // number of requests in the batch; guarded by snapshotBatcher.mu until done
}

// sharedSnapshot holds the pinned states of a snapshot, and counts the Snapshot handles that use them.
type sharedSnapshot struct {
	parts map[object.PartitionID]*snapshotPartition
	users atomic.Int32
	claim *time.Timer // see pinAtLeader; may be nil
}

// errAbandoned means that the request responsible for taking a batch's snapshot was canceled. The other requests in
// the batch retry.
var errAbandoned = errors.New("statement that was taking the snapshot was canceled")

// share returns a snapshot that was taken after the call began. One caller in each batch runs take, and the others
// share its result.
func (r *snapshotBatcher) share(ctx context.Context, src *Source, list []object.PartitionID, take func() (*sharedSnapshot, error)) (*Snapshot, error) {
	key := listKey(list)
	for {
		mine, before, leads := r.join(key)
		if before != nil && leads {
			select {
			case <-before:
			case <-ctx.Done():
			}
		}
		if leads {
			if ctx.Err() != nil {
				r.end(key, mine, nil, errAbandoned)
				return nil, client.NotExecuted(ctx, list[0])
			}
			// Close the batch before pinning. A request that joined later could miss a write that was acknowledged before it.
			r.begin(key, mine)
			parts, err := take()
			if err != nil && ctx.Err() != nil {
				r.end(key, mine, nil, errAbandoned)
				return nil, err
			}
			r.end(key, mine, parts, err)
		}
		select {
		case <-mine.done:
		case <-ctx.Done():
			if r.leave(mine) {
				(&Snapshot{src: src, sharedSnapshot: mine.shared}).Close()
			}
			return nil, client.NotExecuted(ctx, list[0])
		}
		switch {
		case mine.err == nil:
			return &Snapshot{src: src, sharedSnapshot: mine.shared}, nil
		case mine.err != errAbandoned:
			return nil, mine.err
		}
	}
}

// join adds the caller to the next batch and returns that batch. The first caller to join gets leads == true and
// must take the batch's snapshot. If the returned channel is not nil, the previous batch is still running, and that
// caller must first wait for the channel to close.
func (r *snapshotBatcher) join(key string) (mine *snapshotBatch, before <-chan struct{}, leads bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	q := r.byList[key]
	if q == nil {
		if r.byList == nil {
			r.byList = make(map[string]*snapshotQueue)
		}
		q = &snapshotQueue{}
		r.byList[key] = q
	}
	if q.next == nil {
		q.next, leads = &snapshotBatch{done: make(chan struct{})}, true
		if q.now != nil {
			before = q.now.done
		}
	}
	q.next.waiters++
	return q.next, before, leads
}

// begin marks a batch as started. Later requests join the next batch.
func (r *snapshotBatcher) begin(key string, mine *snapshotBatch) {
	r.mu.Lock()
	defer r.mu.Unlock()
	q := r.byList[key]
	q.now, q.next = mine, nil
}

// end publishes a batch's result and wakes its waiters.
func (r *snapshotBatcher) end(key string, mine *snapshotBatch, parts *sharedSnapshot, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	q := r.byList[key]
	if q.now == mine {
		q.now = nil
	}
	if q.next == mine {
		q.next = nil
	}
	if q.now == nil && q.next == nil {
		delete(r.byList, key)
	}
	if parts != nil {
		parts.users.Store(int32(mine.waiters))
	}
	mine.shared, mine.err = parts, err
	close(mine.done)
}

// leave removes the caller from a batch. It returns true if the snapshot was already taken. The caller then owns a
// reference and must close it.
func (r *snapshotBatcher) leave(mine *snapshotBatch) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if mine.shared == nil {
		mine.waiters--
	}
	return mine.shared != nil
}

func listKey(list []object.PartitionID) string {
	key := make([]byte, 0, 2*len(list))
	for _, p := range list {
		key = binary.AppendUvarint(key, uint64(p))
	}
	return string(key)
}
