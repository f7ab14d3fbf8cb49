package trigger

// Deferred holds the events of a transaction's deferred constraint triggers. The zero value is empty.
//
// A rollback to a savepoint discards the events that were added after it. Older events that were fired after it become
// pending again, because the effects of their functions are undone.
type Deferred struct {
	events []deferredEvent
	fired  []int // indexes into events, in the order of firing
	marks  []mark
	bytes  int64
}

type deferredEvent struct {
	*Event
	fired bool
}

// mark is the state of a Deferred at a savepoint.
type mark struct {
	events, fired int
	bytes         int64
}

// Add appends a pending event.
func (d *Deferred) Add(ev *Event) {
	d.events = append(d.events, deferredEvent{Event: ev})
	d.bytes += eventBytes + ev.Old.MemoryBytes() + ev.New.MemoryBytes()
}

// Bytes returns the approximate memory of the events.
func (d *Deferred) Bytes() int64 { return d.bytes }

// Pending reports whether an event that has not been fired satisfies a condition.
func (d *Deferred) Pending(matches func(*Event) bool) bool {
	for _, ev := range d.events {
		if !ev.fired && matches(ev.Event) {
			return true
		}
	}
	return false
}

// Fire calls fire for each pending event that is due, oldest first. The function fire may use d, and
// events that it adds are fired too if they are due.
func (d *Deferred) Fire(due func(*Event) bool, fire func(*Event) error) error {
	for i := 0; i < len(d.events); i++ {
		ev := d.events[i]
		if ev.fired || !due(ev.Event) {
			continue
		}
		d.events[i].fired, d.fired = true, append(d.fired, i)
		if err := fire(ev.Event); err != nil {
			return err
		}
	}
	return nil
}

// Savepoint records the state for a new savepoint.
func (d *Deferred) Savepoint() { d.marks = append(d.marks, mark{len(d.events), len(d.fired), d.bytes}) }

// Release forgets all but the given number of savepoints.
func (d *Deferred) Release(savepoints int) { d.marks = d.marks[:savepoints] }

// RollbackTo restores the state at the savepoint with the given number, counting from 1. That savepoint remains.
func (d *Deferred) RollbackTo(savepoints int) {
	d.Release(savepoints)
	m := d.marks[savepoints-1]
	for _, i := range d.fired[m.fired:] {
		d.events[i].fired = false
	}
	clear(d.events[m.events:])
	d.events, d.fired, d.bytes = d.events[:m.events], d.fired[:m.fired], m.bytes
}
