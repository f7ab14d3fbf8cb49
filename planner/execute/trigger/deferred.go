package trigger

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/planner/execute/queue"
)

// Deferred holds the events of a transaction's deferred constraint triggers. The zero value is empty.
//
// A rollback to a savepoint discards the events that were added after it. Older events that were fired after it become
// pending again, because the effects of their functions are undone.
type Deferred struct {
	events *queue.Queue[*Event]
	codec  eventCodec
	start  queue.Position // all earlier events have been fired
	counts []eventCounts  // indexed like codec.kinds
	marks  []mark
}

// eventCounts counts the events of one kind. They fire in order, so no event needs a flag of its own.
type eventCounts struct{ added, fired int }

// mark is the state of a Deferred at a savepoint.
type mark struct {
	start, end queue.Position
	counts     []eventCounts
}

// Add appends a pending event. All calls must pass the same store.
func (d *Deferred) Add(ctx context.Context, store *queue.Store, ev Event) error {
	if d.events == nil {
		d.events = queue.New(store, &d.codec)
	}
	ev.write = nil // it would keep the statement in memory
	kind := d.codec.kindOf(&ev)
	if kind == len(d.counts) {
		d.counts = append(d.counts, eventCounts{})
	}
	ev.number = d.counts[kind].added
	if err := d.events.Add(ctx, &ev); err != nil {
		return err
	}
	d.counts[kind].added++
	return nil
}

// Pending reports whether an event that has not been fired satisfies a condition, which must not depend on its rows.
func (d *Deferred) Pending(matches func(*Event) bool) bool {
	for kind, n := range d.counts {
		if n.fired < n.added && matches(d.codec.kinds[kind]) {
			return true
		}
	}
	return false
}

// Fire calls fire for each pending event that is due, oldest first. due is a condition as for Pending. The function fire may
// use d, and events that it adds are fired too if they are due.
func (d *Deferred) Fire(ctx context.Context, due func(*Event) bool, fire func(*Event) error) error {
	r := d.events.Reader(d.start)
	for d.Pending(due) {
		ev, ok, err := r.Next(ctx)
		if !ok {
			return err
		}
		if n := &d.counts[d.codec.kindOf(ev)]; ev.number == n.fired && due(ev) {
			n.fired++
			if err := fire(ev); err != nil {
				return err
			}
		}
	}
	if !d.Pending(func(*Event) bool { return true }) {
		d.start = d.events.End()
	}
	return nil
}

// Savepoint records the state for a new savepoint.
func (d *Deferred) Savepoint() {
	d.marks = append(d.marks, mark{d.start, d.events.End(), slices.Clone(d.counts)})
}

// Release forgets all but the given number of savepoints.
func (d *Deferred) Release(savepoints int) { d.marks = d.marks[:savepoints] }

// RollbackTo restores the state at the savepoint with the given number, counting from 1. That savepoint remains.
func (d *Deferred) RollbackTo(savepoints int) {
	d.Release(savepoints)
	m := d.marks[savepoints-1]
	d.events.Truncate(m.end)
	d.start, d.counts, d.codec.kinds = m.start, slices.Clone(m.counts), d.codec.kinds[:len(m.counts)]
}
