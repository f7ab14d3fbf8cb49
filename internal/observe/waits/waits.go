package waits

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"time"
)

// Event is something that a statement can wait for.
type Event uint8

// The events, from the most specific to the least specific.
const (
	TableLock    Event = iota // a table lock, or the end of a schema change
	RowLock                   // a lock on a row or a key range
	AdvisoryLock              // pg_advisory_lock and its variants
	RateLimit                 // the rate limit of a placement group
	Admission                 // a turn on an overloaded node
	Memory                    // memory that other sessions hold
	Move                      // rows that are moving to their partition
	Leader                    // the election of a partition's leader
	Retry                     // the pause before another attempt
	Placement                 // a placement policy
	Oracle                    // a call to the oracle
	Replication               // a command that is passing through a Raft log
	OtherNode                 // any other call to another node
	Client                    // the client, which is slow to read rows or to send COPY data
	Sleep                     // pg_sleep
	running                   // no wait is in progress
)

// String returns the event's name in the log.
func (e Event) String() string {
	return [...]string{
		"table lock", "row lock", "advisory lock", "rate limit", "admission", "memory", "move", "leader election", "retry backoff",
		"placement policy", "oracle", "replication", "other node", "client", "pg_sleep", "running",
	}[e]
}

// Recorder accumulates the waits of one statement. It is safe for concurrent use.
type Recorder struct {
	mu         sync.Mutex // guards the fields below
	active     [running]int
	totals     [running + 1]time.Duration
	updated    time.Time // totals cover the time up to this instant
	remoteEnds time.Time // when the last wait that was passed to AddRemote ended
}

type contextKey struct{}

// Record returns a Recorder that starts now, and a context that carries it.
func Record(ctx context.Context) (context.Context, *Recorder) {
	r := &Recorder{updated: time.Now()}
	return r.Attach(ctx), r
}

// Attach returns a context that carries r.
func (r *Recorder) Attach(ctx context.Context) context.Context {
	return context.WithValue(ctx, contextKey{}, r)
}

// From returns the context's Recorder, or nil if it has none.
func From(ctx context.Context) *Recorder {
	r, _ := ctx.Value(contextKey{}).(*Recorder)
	return r
}

// Wait is a wait that is in progress.
type Wait struct {
	r      *Recorder
	status *Status
	event  Event
}

// Begin starts a wait. The caller must call End exactly once.
func Begin(ctx context.Context, event Event) Wait {
	w := Wait{r: From(ctx), event: event}
	if names[event].Event != "" {
		w.status = sessionOf(ctx).status
	}
	w.count(1)
	return w
}

// End ends the wait.
func (w Wait) End() { w.count(-1) }

func (w Wait) count(delta int) {
	if w.status != nil {
		w.status.active[w.event].Add(int32(delta))
	}
	if w.r == nil {
		return
	}
	w.r.mu.Lock()
	defer w.r.mu.Unlock()
	w.r.update()
	w.r.active[w.event] += delta
}

// update attributes the time since the previous update to the current event, and returns that event. The caller holds
// mu.
func (r *Recorder) update() Event {
	current := Event(0)
	for current < running && r.active[current] == 0 {
		current++
	}
	now := time.Now()
	r.totals[current] += now.Sub(r.updated)
	r.updated = now
	return current
}

// AddRemote explains part of the wait that is in progress: the node that has just answered spent d waiting for event.
// If several nodes waited at the same time, the overlap counts once.
func (r *Recorder) AddRemote(event Event, d time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	current := r.update()
	if d = min(d, r.totals[current], r.updated.Sub(r.remoteEnds)); d > 0 && event < current {
		r.totals[current] -= d
		r.totals[event] += d
		r.remoteEnds = r.updated
	}
}

// Total returns the time that has been attributed to an event so far.
func (r *Recorder) Total(event Event) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.update()
	return r.totals[event]
}

// String lists the totals in decreasing order, as in "row lock 1.2s, replication 3.1ms, running 85µs". The total
// named "running" is the time during which no wait was in progress.
func (r *Recorder) String() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.update()
	var events []Event
	for e, total := range r.totals {
		if total >= time.Microsecond {
			events = append(events, Event(e))
		}
	}
	slices.SortStableFunc(events, func(a, b Event) int { return cmp.Compare(r.totals[b], r.totals[a]) })
	parts := make([]string, len(events))
	for i, e := range events {
		parts[i] = e.String() + " " + Round(r.totals[e]).String()
	}
	return strings.Join(parts, ", ")
}

// Round rounds a duration to three significant digits, for display.
func Round(d time.Duration) time.Duration {
	unit := time.Microsecond
	for d/unit >= 1000 {
		unit *= 10
	}
	return d.Round(unit)
}
