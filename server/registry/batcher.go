package registry

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/ssmr/ssmr/plugins/host"
	"github.com/ssmr/ssmr/plugins/placement"
)

const (
	// maxCallsInFlight is the number of concurrent calls beyond which small requests are queued. With 16 clients, a
	// value of 2 lowered throughput by a fifth, because the cost is per call rather than per object.
	maxCallsInFlight = 1
	// maxBatchObjects and maxBatchBytes limit a combined call. A request larger than an eighth of either limit is
	// sent immediately on its own. maxQueuedRequests limits the length of the queue.
	maxBatchObjects   = 256
	maxBatchBytes     = 256 << 10
	maxQueuedRequests = 4096
)

// requestBatcher combines small requests to one plugin. While a call is in flight, new requests are queued, and
// compatible ones are then sent as a single call. This pays off because a call costs about the same for dozens of
// objects as for one. Each request keeps its own deadline.
type requestBatcher struct {
	mu      sync.Mutex // guards the fields below
	waiting []*pluginRequest
	calls   int // number of calls in flight
}

// pluginRequest is one statement's request to a plugin.
type pluginRequest struct {
	host.PlaceRequest
	send   func(context.Context, host.PlaceRequest) (host.PlaceResponse, error)
	table  *tableInfo // only requests for the same table version are combined
	ctx    context.Context
	size   int // total size of the objects' values, in bytes
	answer host.PlaceResponse
	err    error
	done   chan struct{} // closed when answer and err are set
}

func (q *pluginRequest) objects() int { return len(q.Batch.Objects) }

// batchable reports whether the request may be combined with others.
func (q *pluginRequest) batchable() bool {
	return !q.Relocate && !q.Batch.DryRun && q.objects() <= maxBatchObjects/8 && q.size <= maxBatchBytes/8
}

func (q *pluginRequest) compatibleWith(other *pluginRequest) bool {
	return q.table == other.table && q.Process == other.Process && q.Batch.Hint == other.Batch.Hint
}

// do sends a request, possibly combined with others, and waits for the response.
func (t *requestBatcher) do(ctx context.Context, q *pluginRequest) (host.PlaceResponse, error) {
	for i := range q.Batch.Objects {
		q.size += sizeOf(&q.Batch.Objects[i])
	}
	if !q.batchable() {
		return q.send(ctx, q.PlaceRequest)
	}
	t.mu.Lock()
	switch {
	case t.calls < maxCallsInFlight:
		t.calls++
		t.mu.Unlock()
		defer t.startNextBatch()
		return q.send(ctx, q.PlaceRequest)
	case len(t.waiting) >= maxQueuedRequests:
		t.mu.Unlock()
		return host.PlaceResponse{}, errors.New("too many requests are waiting for the plugin")
	}
	q.ctx, q.done = ctx, make(chan struct{})
	t.waiting = append(t.waiting, q)
	t.mu.Unlock()
	select {
	case <-q.done:
		return q.answer, q.err
	case <-ctx.Done():
		t.mu.Lock()
		defer t.mu.Unlock()
		if i := slices.Index(t.waiting, q); i >= 0 {
			t.waiting = slices.Delete(t.waiting, i, i+1)
		}
		return host.PlaceResponse{}, context.Cause(ctx)
	}
}

// startNextBatch is called when a call finishes. It sends the oldest queued request together with as many
// compatible ones as fit.
func (t *requestBatcher) startNextBatch() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.waiting) == 0 {
		t.calls--
		return
	}
	first := t.waiting[0]
	var taken []*pluginRequest
	objects, size := 0, 0
	t.waiting = slices.DeleteFunc(t.waiting, func(q *pluginRequest) bool {
		if !q.compatibleWith(first) || objects+q.objects() > maxBatchObjects || size+q.size > maxBatchBytes {
			return false
		}
		objects, size = objects+q.objects(), size+q.size
		taken = append(taken, q)
		return true
	})
	go func() { // bounded by the plugin's call timeout
		defer t.startNextBatch()
		sendBatch(taken)
	}()
}

// sendBatch sends compatible requests as one call and distributes the results. If the call fails, a single request
// may be to blame, so each request that has time left is retried on its own.
func sendBatch(questions []*pluginRequest) {
	first := questions[0]
	batch := *first.Batch
	batch.Objects = nil
	for _, q := range questions {
		batch.Objects = append(batch.Objects, q.Batch.Objects...)
	}
	said, err := first.send(context.Background(), host.PlaceRequest{Options: first.Options, Batch: &batch, Columns: first.Columns, Process: first.Process})
	for _, q := range questions {
		n := q.objects()
		switch {
		case err == nil:
			q.answer = host.PlaceResponse{Placements: said.Placements[:n:n], Version: said.Version}
			said.Placements = said.Placements[n:]
		case len(questions) > 1 && q.ctx.Err() == nil:
			q.answer, q.err = q.send(q.ctx, q.PlaceRequest)
		default:
			q.err = err
		}
		close(q.done)
	}
}

// sizeOf estimates the size of an object in a request.
func sizeOf(o *placement.Object) int {
	size := 0
	for _, v := range o.Values {
		size += len(v.Text)
	}
	return size
}
