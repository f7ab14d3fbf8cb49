package oracle

import (
	"context"
	"sync"

	"github.com/ssmr/ssmr/internal/cluster"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/oracle/codec"
)

// requestBatcher combines the items of many callers into few calls to the oracle. While the maximum number of calls
// is in flight, new items are queued and sent together in the next call. Items are always sent after the caller
// submits them, so a result is never older than its request. If a call times out because the oracle has no leader,
// the queued callers fail immediately instead of waiting for another timeout.
type requestBatcher[Q, A any] struct {
	ctx       context.Context // context for the batched calls
	call      func(ctx context.Context, items []Q) ([]A, error)
	maxItems  int // maximum number of items per call
	parallel  int // maximum number of concurrent calls
	maxQueued int // maximum number of queued items

	mu      sync.Mutex // guards the fields below
	waiting []*queuedRequest[Q, A]
	items   int // total number of items in waiting
	calls   int // number of calls in flight
	running sync.WaitGroup
}

// queuedRequest holds one caller's items and results. done is closed after answers and err are set.
type queuedRequest[Q, A any] struct {
	items   []Q
	answers []A
	err     error
	done    chan struct{}
}

// do submits items and returns one result per item. The caller must not modify items afterwards.
func (g *requestBatcher[Q, A]) do(ctx context.Context, items []Q) ([]A, error) {
	if len(items) == 0 {
		return nil, nil
	}
	if len(items) > g.maxItems {
		return g.doParts(ctx, items)
	}
	t := &queuedRequest[Q, A]{items: items, done: make(chan struct{})}
	g.mu.Lock()
	switch {
	case g.ctx.Err() != nil:
		g.mu.Unlock()
		return nil, g.ctx.Err()
	case g.items+len(items) > g.maxQueued:
		g.mu.Unlock()
		return nil, cluster.ErrOverloaded
	}
	g.waiting = append(g.waiting, t)
	g.items += len(items)
	if g.calls < g.parallel {
		g.calls++
		g.running.Go(g.work)
	}
	g.mu.Unlock()
	select {
	case <-t.done:
		return t.answers, t.err
	case <-ctx.Done():
		g.cancel(t)
		return nil, ctx.Err()
	}
}

// doParts splits items that exceed maxItems into several consecutive calls.
func (g *requestBatcher[Q, A]) doParts(ctx context.Context, items []Q) ([]A, error) {
	answers := make([]A, 0, len(items))
	for len(items) > 0 {
		n := min(len(items), g.maxItems)
		part, err := g.do(ctx, items[:n])
		if err != nil {
			return nil, err
		}
		answers = append(answers, part...)
		items = items[n:]
	}
	return answers, nil
}

// cancel removes a request from the queue if it has not been sent yet.
func (g *requestBatcher[Q, A]) cancel(t *queuedRequest[Q, A]) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for i, w := range g.waiting {
		if w == t {
			g.waiting = append(g.waiting[:i], g.waiting[i+1:]...)
			g.items -= len(t.items)
			return
		}
	}
}

// nextBatch dequeues the requests for the next call. If the queue is empty, it returns nil and the worker must
// exit.
func (g *requestBatcher[Q, A]) nextBatch() []*queuedRequest[Q, A] {
	g.mu.Lock()
	defer g.mu.Unlock()
	n, count := 0, 0
	for n < len(g.waiting) && count+len(g.waiting[n].items) <= g.maxItems {
		count += len(g.waiting[n].items)
		n++
	}
	if n == 0 {
		g.calls--
		return nil
	}
	tickets := append([]*queuedRequest[Q, A](nil), g.waiting[:n]...)
	g.waiting = append(g.waiting[:0], g.waiting[n:]...)
	g.items -= count
	return tickets
}

func (g *requestBatcher[Q, A]) work() {
	for {
		tickets := g.nextBatch()
		if tickets == nil {
			return
		}
		items := tickets[0].items
		if len(tickets) > 1 {
			items = nil
			for _, t := range tickets {
				items = append(items, t.items...)
			}
		}
		answers, err := g.call(g.ctx, items)
		if err == nil && len(answers) != len(items) {
			err = codec.ErrMalformed
		}
		for _, t := range tickets {
			if err == nil {
				t.answers, answers = answers[:len(t.items):len(t.items)], answers[len(t.items):]
			}
			t.err = err
			close(t.done)
		}
		if e := pgerror.As(err); e != nil && e.Code == pgerror.CannotConnectNow {
			g.failQueued(pgerror.Unavailable("the oracle"))
		}
	}
}

// failQueued fails all requests that have not been sent yet with err.
func (g *requestBatcher[Q, A]) failQueued(err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, t := range g.waiting {
		t.err = err
		close(t.done)
	}
	g.waiting, g.items = nil, 0
}
