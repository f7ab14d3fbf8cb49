package commit

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
)

const (
	// maxFinalizeBatch limits the number of transactions in one command.Finalize.
	maxFinalizeBatch = 2048
	// maxFinalizeChanges limits the number of staged changes that one command.Finalize applies. It is small because
	// one log entry holds the commands of several partitions.
	maxFinalizeChanges = 512
	// maxFinalizesInFlight limits the concurrent command.Finalize commands per partition. One is in the log entry
	// that is being replicated, and one is queued for the next entry. With a limit of one, a contended lock would
	// be held for up to one entry longer.
	maxFinalizesInFlight = 2
	// maxFinalizeQueue limits the number of queued transactions per partition. Further ones are dropped, and the
	// partition's leader recovers them.
	maxFinalizeQueue = 1 << 16
	// forgetDelay is how long a request to forget a transaction waits to be piggybacked on another
	// command.Finalize. Once forgetBatchSize requests are queued, they are sent without delay.
	forgetDelay     = 100 * time.Millisecond
	forgetBatchSize = 512
	// finalizeRetryDelay is the delay between retries if a partition is unreachable.
	finalizeRetryDelay = 100 * time.Millisecond
)

// finalizeRequest is a queued request to commit or abort a transaction in one partition.
type finalizeRequest struct {
	id        object.TransactionID
	commit    bool
	timestamp hlc.Timestamp // of a commit
	attempt   *attempt      // notified on completion; may be nil
}

// finalizer runs the second phase of two-phase commit for one partition, in the background. It tells the
// partition which transactions to commit, abort or forget. Only a few commands are in flight at a time. Requests
// that arrive in the meantime are batched into the next one.
type finalizer struct {
	c *Coordinator
	p object.PartitionID

	mu        sync.Mutex // guards the fields below
	list      []finalizeRequest
	forgets   []object.TransactionID
	workers   int           // number of running goroutines
	lingering bool          // a worker is waiting on wake because only forgets are queued
	wake      chan struct{} // capacity 1
}

func (c *Coordinator) finalizer(p object.PartitionID) *finalizer {
	c.mu.RLock()
	d := c.finalizers[p]
	c.mu.RUnlock()
	if d != nil {
		return d
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	d = c.finalizers[p]
	if d == nil {
		d = &finalizer{c: c, p: p, wake: make(chan struct{}, 1)}
		c.finalizers[p] = d
	}
	return d
}

// add queues a commit or abort.
func (d *finalizer) add(t finalizeRequest) {
	d.mu.Lock()
	defer d.mu.Unlock()
	// Dropping a decision is safe: the partition's leader recovers the transaction.
	if len(d.list) >= maxFinalizeQueue {
		return
	}
	d.list = append(d.list, t)
	d.start()
}

// forget queues a request to forget a transaction. The request is sent lazily.
func (d *finalizer) forget(id object.TransactionID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.forgets) >= maxFinalizeQueue {
		return
	}
	d.forgets = append(d.forgets, id)
	if d.workers == 0 || len(d.forgets) == forgetBatchSize {
		d.start()
	}
}

// start ensures that a worker will send the queued requests. If a worker is waiting for forgetDelay to pass, start
// wakes it. Otherwise start launches a new worker, unless maxFinalizesInFlight workers are already running. The
// caller holds d.mu.
func (d *finalizer) start() {
	switch {
	case d.lingering:
		select {
		case d.wake <- struct{}{}:
		default:
		}
	case d.workers < maxFinalizesInFlight && d.c.client.Tasks.Go(d.run):
		d.workers++
	}
}

// run sends batches until the queues are empty or the client is closed.
func (d *finalizer) run() {
	for {
		body, list := d.nextBatch(false)
		if body != nil {
			if !d.send(d.c.client.Tasks.Context(), body, list) && !d.pause(finalizeRetryDelay, nil) {
				return
			}
			continue
		}
		d.mu.Lock()
		switch {
		case len(d.list) > 0:
			d.mu.Unlock()
			continue
		case d.lingering || len(d.forgets) == 0:
			d.workers--
			d.mu.Unlock()
			return
		}
		d.lingering = true
		d.mu.Unlock()
		again := d.pause(forgetDelay, d.wake)
		d.mu.Lock()
		d.lingering = false
		d.mu.Unlock()
		if !again {
			return
		}
		d.flushForgets()
	}
}

// pause waits for the given duration or for a signal on wake. It returns false if the client is closing.
func (d *finalizer) pause(maxDelay time.Duration, wake <-chan struct{}) bool {
	timer := time.NewTimer(maxDelay)
	defer timer.Stop()
	select {
	case <-wake:
	case <-timer.C:
	case <-d.c.client.Tasks.Context().Done():
		return false
	}
	return true
}

// FlushDecisions makes a last attempt to send the queued commits and aborts. Pass it to client.Client.Flush after Close.
func (c *Coordinator) FlushDecisions(ctx context.Context) {
	c.mu.RLock()
	list := slices.Collect(maps.Values(c.finalizers))
	c.mu.RUnlock()
	for again := true; again && ctx.Err() == nil; {
		var responded atomic.Bool // a successful send may queue new forgets, so loop again
		var all sync.WaitGroup
		for _, d := range list {
			if body, transactions := d.nextBatch(true); body != nil {
				all.Go(func() {
					if d.send(ctx, body, transactions) {
						responded.Store(true)
					}
				})
			}
		}
		all.Wait()
		again = responded.Load()
	}
}

// flushForgets forces the queued requests to forget transactions to be sent, even if no commit or abort is queued.
func (d *finalizer) flushForgets() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.list) == 0 && len(d.forgets) > 0 {
		// A request without an ID is a no-op that forces a batch to be sent.
		d.list = append(d.list, finalizeRequest{})
	}
}

// nextBatch builds the next command from the queues. It returns nil if they are empty, or if they hold only forgets
// that can wait.
func (d *finalizer) nextBatch(closing bool) (body *command.Finalize, list []finalizeRequest) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.list) == 0 && (len(d.forgets) == 0 || len(d.forgets) < forgetBatchSize && !closing) {
		return nil, nil
	}
	body = &command.Finalize{Objects: inject.Shrink(inject.CommitChunks, maxFinalizeChanges, 8)}
	n := min(len(d.list), maxFinalizeBatch)
	list = d.list[:n:n]
	d.list = d.list[n:]
	if len(d.list) == 0 {
		d.list = nil
	}
	for i := range list {
		switch t := &list[i]; {
		case t.id.IsZero():
		case t.commit:
			body.Commit, body.Timestamps = append(body.Commit, t.id), append(body.Timestamps, t.timestamp)
		default:
			body.Abort = append(body.Abort, t.id)
		}
	}
	if !slices.ContainsFunc(body.Timestamps, func(t hlc.Timestamp) bool { return t != 0 }) {
		body.Timestamps = nil
	}
	n = min(len(d.forgets), maxFinalizeBatch)
	body.Forget = d.forgets[:n:n]
	d.forgets = d.forgets[n:]
	if len(d.forgets) == 0 {
		d.forgets = nil
	}
	return body, list
}

// send sends one batch and reports whether the partition responded. Requests that were not completed are queued
// again.
func (d *finalizer) send(ctx context.Context, body *command.Finalize, list []finalizeRequest) (responded bool) {
	outcome, err := d.c.client.Send(ctx, d.p, body)
	result, ok := outcome.(*command.FinalizeResult)
	// Finalize is idempotent, so the batch is repeated even if it may have been executed.
	if err != nil || !ok {
		d.mu.Lock()
		d.list = append(list, d.list...)
		d.forgets = append(body.Forget, d.forgets...)
		d.mu.Unlock()
		return false
	}
	rest := make(map[object.TransactionID]bool, len(result.Rest))
	for _, id := range result.Rest {
		rest[id] = true
	}
	for i := range list {
		t := &list[i]
		switch {
		// A large transaction takes several log entries. Its attempt must not learn of the commit before the last one,
		// because it would let the other participants forget the transaction.
		case rest[t.id]:
			d.mu.Lock()
			d.list = append([]finalizeRequest{*t}, d.list...)
			d.mu.Unlock()
		case t.attempt != nil:
			t.attempt.finalized(d.p)
		}
	}
	return true
}
