package deadlock

import (
	"context"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/lib/backoff"
)

const (
	// pauseFactor times the duration of a reading is the pause before the next one. Readings are slow if the nodes are overloaded or
	// if there are many waits, and then take a bounded share of the time.
	pauseFactor = 10
	// maxPause lets a first reading and its confirmation fit into a second.
	maxPause = 400 * time.Millisecond
)

// Readings lets all waiters of a node share the readings of one source, so that its cost does not grow with their number. It is safe
// for concurrent use.
type Readings struct {
	read  func(context.Context) []Wait
	tasks Tasks

	mu      sync.Mutex // guards the fields below
	next    *reading   // has not begun yet; nil if no caller is waiting for it
	running bool
}

// Tasks runs background work until its context ends.
type Tasks interface {
	// Go returns false if it has not started the function.
	Go(func()) bool
	Context() context.Context
}

type reading struct {
	done chan struct{} // closed once the fields below are set
	all  []Wait
	// cyclic omits the waits from which no path leads to a cycle.
	cyclic []Wait
}

// NewReadings shares the results of read, which has the contract of Source.Read.
func NewReadings(read func(context.Context) []Wait, tasks Tasks) *Readings {
	return &Readings{read: read, tasks: tasks}
}

// All implements Source.Read. The caller must not change the result.
func (r *Readings) All(ctx context.Context) []Wait { return r.await(ctx).all }

// Cyclic is like All, for a check that has no other source. The result is empty unless the waits form a cycle, so a waiter's search
// usually costs nothing.
func (r *Readings) Cyclic(ctx context.Context) []Wait { return r.await(ctx).cyclic }

// await returns a reading that has begun after the call. Check could not confirm a cycle with an older one.
func (r *Readings) await(ctx context.Context) reading {
	r.mu.Lock()
	if r.next == nil {
		r.next = &reading{done: make(chan struct{})}
	}
	next := r.next
	r.running = r.running || r.tasks.Go(r.run)
	r.mu.Unlock()
	select {
	case <-next.done:
		return *next
	case <-ctx.Done():
	case <-r.tasks.Context().Done():
	}
	return reading{}
}

// run reads the source for as long as callers are waiting.
func (r *Readings) run() {
	ctx := r.tasks.Context()
	for current := r.takeNext(); current != nil; current = r.takeNext() {
		began := time.Now()
		limited, cancel := context.WithTimeout(ctx, maxInterval/2)
		current.all = r.read(limited)
		cancel()
		current.cyclic = leadingToCycles(current.all)
		close(current.done)

		pause := time.Since(began) // a victim that yields can end its wait before the others confirm the cycle
		if len(current.cyclic) == 0 {
			pause *= pauseFactor
		}
		backoff.Sleep(ctx, min(max(pause, firstYieldingCheck), maxPause))
	}
}

func (r *Readings) takeNext() *reading {
	r.mu.Lock()
	defer r.mu.Unlock()
	next := r.next
	r.next = nil
	r.running = next != nil
	return next
}
