// Package throttle decides whether background work must leave capacity for clients. Bulk loads, index builds, backfills, slot
// splits, moves of placement groups and their cleanup all follow one rule: they pause between steps while the cluster has
// foreground work, and otherwise run at full speed.
//
//	began := time.Now()
//	step()
//	backoff.Sleep(ctx, t.Pause(3*time.Since(began)))
//
// The cluster has foreground work if its nodes together complete at least 20 statements per second. A statement that
// drives background work does not count until it ends, and monitoring tools stay below that rate. The whole cluster is
// measured, because a step usually loads other nodes than the one that sends it.
package throttle

import (
	"context"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
)

const (
	busyRate       = 20 // statements per second
	sampleInterval = 200 * time.Millisecond
	// busyLinger is how long the cluster counts as busy after a busy interval. Clients that are stalled complete no
	// statements.
	busyLinger = 500 * time.Millisecond
	// demandLinger is how long sampling continues after a call of Busy. An idle cluster sends no requests for it.
	demandLinger = 10 * time.Second
)

// Throttle measures the foreground work of the cluster. It is safe for concurrent use. Until it has a measurement, it
// assumes that the cluster is busy. A nil Throttle always does.
type Throttle struct {
	demanded chan struct{} // wakes Run

	mu       sync.Mutex // guards the fields below
	idle     bool
	lastCall time.Time // of Busy
}

// New returns a Throttle. Its owner must call Run.
func New() *Throttle { return &Throttle{demanded: make(chan struct{}, 1)} }

// Busy reports whether the cluster has foreground work.
func (t *Throttle) Busy() bool {
	if t == nil {
		return true
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lastCall = time.Now()
	select {
	case t.demanded <- struct{}{}:
	default:
	}
	return !t.idle
}

// Pause returns how long to pause after a step: d if the cluster has foreground work, and otherwise 0.
func (t *Throttle) Pause(d time.Duration) time.Duration {
	if t.Busy() {
		return d
	}
	return 0
}

// Counter returns the number of statements that each reachable node has completed since it started.
type Counter func(context.Context) map[object.NodeID]uint64

// Run takes measurements while background work asks for them, until ctx ends.
func (t *Throttle) Run(ctx context.Context, count Counter) {
	for {
		select {
		case <-t.demanded:
			t.sample(ctx, count)
		case <-ctx.Done():
			return
		}
	}
}

// sample measures until Busy has not been called for demandLinger.
func (t *Throttle) sample(ctx context.Context, count Counter) {
	before, since := count(ctx), time.Now()
	var busyUntil time.Time
	for demanded := true; demanded && backoff.Sleep(ctx, sampleInterval); {
		counts, now := count(ctx), time.Now()
		var statements uint64
		for node, n := range counts {
			if old, found := before[node]; found && n > old {
				statements += n - old
			}
		}
		if float64(statements) >= busyRate*now.Sub(since).Seconds() {
			busyUntil = now.Add(busyLinger)
		}
		before, since = counts, now
		t.mu.Lock()
		if demanded = now.Sub(t.lastCall) < demandLinger; !demanded && len(t.demanded) > 0 {
			<-t.demanded
		}
		t.idle = demanded && now.After(busyUntil)
		t.mu.Unlock()
	}
}
