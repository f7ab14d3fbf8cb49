package storage

import (
	"context"
	"sync"
)

// syncQueue lets concurrent callers share syncs. A caller that arrives during a sync waits for the next one, so
// that all of its earlier commits are covered.
type syncQueue struct {
	sync func() error

	mu      sync.Mutex // guards the fields below
	running bool
	closed  bool
	next    *syncRound
	idle    sync.WaitGroup
}

type syncRound struct {
	done chan struct{}
	err  error // written before done is closed
}

func (q *syncQueue) wait(ctx context.Context) error {
	q.mu.Lock()
	if q.closed {
		q.mu.Unlock()
		return ErrClosed
	}
	if q.next == nil {
		q.next = &syncRound{done: make(chan struct{})}
	}
	round := q.next
	if !q.running {
		q.running = true
		q.idle.Go(q.run)
	}
	q.mu.Unlock()
	select {
	case <-round.done:
		return round.err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// run performs syncs until no caller is waiting.
func (q *syncQueue) run() {
	for {
		q.mu.Lock()
		round := q.next
		q.next = nil
		if round == nil {
			q.running = false
			q.mu.Unlock()
			return
		}
		q.mu.Unlock()
		round.err = q.sync()
		close(round.done)
	}
}

func (q *syncQueue) close() {
	q.mu.Lock()
	q.closed = true
	q.mu.Unlock()
	q.idle.Wait()
}
