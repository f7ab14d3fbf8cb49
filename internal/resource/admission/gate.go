// Package admission queues new statements while a node's processors are overloaded.
//
// Go's scheduler has no priorities. If every client has a runnable goroutine, then heartbeats, lease renewals, commits and the holders of
// locks wait behind all of them. A [Gate] parks the new statements instead, and lets only a few at a time into the scheduler's queues.
// All other work bypasses the gate, and so goes first.
//
// A statement holds its turn only until the scheduler runs it, and not while it waits for locks, disks or other nodes. The gate
// therefore causes no deadlock, and keeps no processor idle. CockroachDB's technical note "Admission Control" describes the problem.
package admission

import (
	"context"
	"runtime"
	"runtime/metrics"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/ssmr/ssmr/internal/observe/waits"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
)

const (
	// maxRunnable is the number of runnable goroutines for each processor above which the process is overloaded.
	maxRunnable = 24
	// turnsPerProcessor limits the admitted statements that have not begun to run.
	turnsPerProcessor = 2
	// sampleInterval is the number of statements for which one sample of the load counts.
	sampleInterval = 16
)

// Overloaded reports whether many goroutines of this process are waiting for a processor.
func Overloaded() bool {
	sample := []metrics.Sample{{Name: "/sched/goroutines/runnable:goroutines"}, {Name: "/sched/gomaxprocs:threads"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64() > maxRunnable*sample[1].Value.Uint64()
}

// Tenant names a queue of a Gate.
type Tenant struct {
	Database uint32
	// Group is a placement group. It is empty for the statements that have none.
	Group string
}

// Gate takes the waiting tenants in turn, and the statements of each tenant in order. It is safe for concurrent use. A nil Gate is
// always open.
type Gate struct {
	overloaded func() bool
	arrivals   atomic.Uint64
	closed     atomic.Bool  // the latest sample has shown overload
	inside     atomic.Int64 // callers of Wait
	queued     atomic.Int64

	mu     sync.Mutex // guards the fields below
	turns  int        // that are free; 0 if a statement is queued
	queues map[Tenant][]chan struct{}
	order  []Tenant // the keys of queues, beginning with the one whose turn is next
}

// New returns a gate that closes if overloaded returns true. The default is Overloaded.
func New(overloaded func() bool) *Gate {
	if overloaded == nil {
		overloaded = Overloaded
	}
	return &Gate{overloaded: overloaded, turns: turnsPerProcessor * runtime.GOMAXPROCS(0), queues: make(map[Tenant][]chan struct{})}
}

// IsOpen is called for each new statement. If it returns false, the statement must call Wait.
func (g *Gate) IsOpen() bool {
	switch {
	case g == nil:
		return true
	case g.inside.Load() > 0 || inject.Now(inject.Overload): // parked goroutines do not count as runnable
		return false
	case g.closed.Load() || g.arrivals.Add(1)%sampleInterval == 0:
		g.closed.Store(g.overloaded())
	}
	return !g.closed.Load()
}

// Wait returns when it is the statement's turn, or with the cause if ctx ends first.
func (g *Gate) Wait(ctx context.Context, tenant Tenant) error {
	g.queued.Add(1)
	g.inside.Add(1)
	defer g.inside.Add(-1)
	defer waits.Begin(ctx, waits.Admission).End()
	if err := g.takeTurn(ctx, tenant); err != nil {
		return err
	}
	runtime.Gosched() // the goroutines that are already runnable go first
	g.passTurn()
	return nil
}

// Queued returns the number of calls of Wait so far.
func (g *Gate) Queued() int64 {
	if g == nil {
		return 0
	}
	return g.queued.Load()
}

func (g *Gate) takeTurn(ctx context.Context, tenant Tenant) error {
	g.mu.Lock()
	if g.turns > 0 {
		g.turns--
		g.mu.Unlock()
		return nil
	}
	turn := make(chan struct{})
	if g.queues[tenant] == nil {
		g.order = append(g.order, tenant)
	}
	g.queues[tenant] = append(g.queues[tenant], turn)
	g.mu.Unlock()
	select {
	case <-turn:
		return nil
	case <-ctx.Done():
	}
	if !g.leave(tenant, turn) { // the statement was admitted concurrently
		g.passTurn()
	}
	return context.Cause(ctx)
}

// leave removes a statement from its queue, and reports whether it was still there.
func (g *Gate) leave(tenant Tenant, turn chan struct{}) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	queue := g.queues[tenant]
	i := slices.Index(queue, turn)
	switch {
	case i < 0:
		return false
	case len(queue) > 1:
		g.queues[tenant] = slices.Delete(queue, i, i+1)
	default:
		delete(g.queues, tenant)
		g.order = slices.DeleteFunc(g.order, func(other Tenant) bool { return other == tenant })
	}
	return true
}

func (g *Gate) passTurn() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if len(g.order) == 0 {
		g.turns++
		return
	}
	tenant := g.order[0]
	g.order = g.order[1:]
	queue := g.queues[tenant]
	close(queue[0])
	if len(queue) == 1 {
		delete(g.queues, tenant)
		return
	}
	g.queues[tenant] = queue[1:]
	g.order = append(g.order, tenant)
}
