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
	togetherCalls = 1
	// maxBatchObjects and maxBatchBytes limit a combined call. A request larger than an eighth of either limit is
	// sent immediately on its own. maxQueuedRequests limits the length of the queue.
	togetherObjects = 256
	togetherBytes   = 256 << 10
	togetherWaiting = 4096
)

// requestBatcher combines small requests to one plugin. While a call is in flight, new requests are queued, and
// compatible ones are then sent as a single call. This pays off because a call costs about the same for dozens of
// objects as for one. Each request keeps its own deadline.
type together struct {
	mu      sync.Mutex // guards the fields below
	waiting []*question
	calls   int // number of calls in flight
}

// pluginRequest is one statement's request to a plugin.
type question struct {
	host.Question
	ask    func(context.Context, host.Question) (host.Answer, error)
	of     *described // only requests for the same table version are combined
	ctx    context.Context
	size   int // total size of the objects' values, in bytes
	answer host.Answer
	err    error
	done   chan struct{} // closed when answer and err are set
}

func (q *question) objects() int { return len(q.Batch.Objects) }

// batchable reports whether the request may be combined with others.
func (q *question) small() bool {
	return !q.Replace && !q.Batch.DryRun && q.objects() <= togetherObjects/8 && q.size <= togetherBytes/8
}

func (q *question) alike(other *question) bool {
	return q.of == other.of && q.To == other.To && q.Batch.Hint == other.Batch.Hint
}

// do sends a request, possibly combined with others, and waits for the response.
func (t *together) do(ctx context.Context, q *question) (host.Answer, error) {
	for i := range q.Batch.Objects {
		q.size += sizeOf(&q.Batch.Objects[i])
	}
	if !q.small() {
		return q.ask(ctx, q.Question)
	}
	t.mu.Lock()
	switch {
	case t.calls < togetherCalls:
		t.calls++
		t.mu.Unlock()
		defer t.next()
		return q.ask(ctx, q.Question)
	case len(t.waiting) >= togetherWaiting:
		t.mu.Unlock()
		return host.Answer{}, errors.New("too many requests are waiting for the plugin")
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
		return host.Answer{}, context.Cause(ctx)
	}
}

// startNextBatch is called when a call finishes. It sends the oldest queued request together with as many
// compatible ones as fit.
func (t *together) next() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.waiting) == 0 {
		t.calls--
		return
	}
	first := t.waiting[0]
	var taken []*question
	objects, size := 0, 0
	t.waiting = slices.DeleteFunc(t.waiting, func(q *question) bool {
		if !q.alike(first) || objects+q.objects() > togetherObjects || size+q.size > togetherBytes {
			return false
		}
		objects, size = objects+q.objects(), size+q.size
		taken = append(taken, q)
		return true
	})
	go func() { // bounded by the plugin's call timeout
		defer t.next()
		askTogether(taken)
	}()
}

// sendBatch sends compatible requests as one call and distributes the results. If the call fails, a single request
// may be to blame, so each request that has time left is retried on its own.
func askTogether(questions []*question) {
	first := questions[0]
	batch := *first.Batch
	batch.Objects = nil
	for _, q := range questions {
		batch.Objects = append(batch.Objects, q.Batch.Objects...)
	}
	said, err := first.ask(context.Background(), host.Question{Options: first.Options, Batch: &batch, Columns: first.Columns, To: first.To})
	for _, q := range questions {
		n := q.objects()
		switch {
		case err == nil:
			q.answer = host.Answer{Placements: said.Placements[:n:n], Version: said.Version}
			said.Placements = said.Placements[n:]
		case len(questions) > 1 && q.ctx.Err() == nil:
			q.answer, q.err = q.ask(q.ctx, q.Question)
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
