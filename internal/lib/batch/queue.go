package batch

import (
	"context"
	"slices"
	"sync"
)

// Config configures a Queue whose requests have type Q and whose results have type A. Only Run is required.
type Config[Q, A any] struct {
	// Run executes a batch, which is not empty and is in order of arrival. It must call Reply once for each request.
	Run func([]*Request[Q, A])
	// Parallel is the maximum number of batches in flight. The default is 1.
	Parallel int
	// NewFilter is called once per batch, and returns a filter that chooses the batch's requests. The filter is
	// called for each waiting request, oldest first, while the Queue is locked. The oldest request joins the batch
	// even if the filter returns false. By default, a batch takes all waiting requests.
	NewFilter func() (joins func(Q) bool)
	// If the total Weight of the waiting requests would exceed MaxWaiting, Do fails with ErrFull. By default there is
	// no limit, and each request weighs 1.
	MaxWaiting int
	Weight     func(Q) int
	ErrFull    error
}

// Request is one call of Queue.Do.
type Request[Q, A any] struct {
	Value Q

	weight int
	result A
	err    error
	done   chan struct{} // closed after result and err are set
}

// Reply delivers the request's result to the waiting call of Queue.Do. It does not block, even if that call has
// already returned.
func (r *Request[Q, A]) Reply(result A, err error) {
	r.result, r.err = result, err
	close(r.done)
}

// Queue collects requests and runs them in batches. It has no goroutines while it is idle. It is safe for concurrent
// use.
type Queue[Q, A any] struct {
	cfg     Config[Q, A]
	workers sync.WaitGroup

	mu       sync.Mutex // guards the fields below
	waiting  []*Request[Q, A]
	weight   int   // total weight of waiting
	inFlight int   // number of workers and of TryRun calls
	closed   error // the argument of Close
}

// New returns an empty Queue.
func New[Q, A any](cfg Config[Q, A]) *Queue[Q, A] {
	cfg.Parallel = max(cfg.Parallel, 1)
	return &Queue[Q, A]{cfg: cfg}
}

// Do submits a request and waits for its reply. If ctx ends first, Do returns ctx.Err() and drops the request if it
// is still queued. If the request's batch has already started, the batch continues and may read the value argument
// after Do has returned.
func (q *Queue[Q, A]) Do(ctx context.Context, value Q) (none A, err error) {
	r := &Request[Q, A]{Value: value, weight: 1, done: make(chan struct{})}
	if q.cfg.Weight != nil {
		r.weight = q.cfg.Weight(value)
	}
	if err := q.add(r); err != nil {
		return none, err
	}
	select {
	case <-r.done:
		return r.result, r.err
	case <-ctx.Done():
		q.mu.Lock()
		defer q.mu.Unlock()
		if i := slices.Index(q.waiting, r); i >= 0 {
			q.waiting, q.weight = slices.Delete(q.waiting, i, i+1), q.weight-r.weight
		}
		return none, ctx.Err()
	}
}

func (q *Queue[Q, A]) add(r *Request[Q, A]) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	switch {
	case q.closed != nil:
		return q.closed
	case q.cfg.MaxWaiting > 0 && q.weight+r.weight > q.cfg.MaxWaiting:
		return q.cfg.ErrFull
	}
	q.waiting, q.weight = append(q.waiting, r), q.weight+r.weight
	if q.inFlight < q.cfg.Parallel {
		q.inFlight++
		q.workers.Go(q.work)
	}
	return nil
}

// work runs batches until no request is waiting.
func (q *Queue[Q, A]) work() {
	for requests := q.next(); requests != nil; requests = q.next() {
		q.cfg.Run(requests)
	}
}

// next removes the requests of the next batch from the queue. If no request is waiting, it returns nil and gives up
// the caller's slot by decrementing q.inFlight.
func (q *Queue[Q, A]) next() (requests []*Request[Q, A]) {
	q.mu.Lock()
	defer q.mu.Unlock()
	switch {
	case len(q.waiting) == 0:
		q.inFlight--
	case q.cfg.NewFilter == nil:
		requests, q.waiting, q.weight = q.waiting, nil, 0
	default:
		joins := q.cfg.NewFilter()
		q.waiting = slices.DeleteFunc(q.waiting, func(r *Request[Q, A]) bool {
			if !joins(r.Value) && requests != nil {
				return false
			}
			requests, q.weight = append(requests, r), q.weight-r.weight
			return true
		})
	}
	return requests
}

// TryRun calls f on the caller's goroutine if a batch could start now, and reports whether it did. While f runs, it
// counts as a batch in flight. Unlike Do, TryRun needs no switch to another goroutine, so it is faster for a lone
// request.
func (q *Queue[Q, A]) TryRun(f func()) bool {
	q.mu.Lock()
	if q.closed != nil || q.inFlight == q.cfg.Parallel {
		q.mu.Unlock()
		return false
	}
	q.inFlight++
	q.workers.Add(1)
	q.mu.Unlock()
	defer q.workers.Done()
	defer func() {
		if requests := q.next(); requests != nil {
			q.workers.Go(func() { q.cfg.Run(requests); q.work() })
		}
	}()
	f()
	return true
}

// FailWaiting fails all requests whose batch has not started. Run may call it.
func (q *Queue[Q, A]) FailWaiting(err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	var none A
	for _, r := range q.waiting {
		r.Reply(none, err)
	}
	q.waiting, q.weight = nil, 0
}

// Close makes later calls of Do fail with err, which must not be nil. It waits until the earlier requests have run.
func (q *Queue[Q, A]) Close(err error) {
	q.mu.Lock()
	q.closed = err
	q.mu.Unlock()
	q.workers.Wait()
}
