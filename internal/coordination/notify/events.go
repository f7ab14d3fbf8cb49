package notify

import (
	"context"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// EventKind distinguishes the kinds of Event.
type EventKind uint8

// The kinds of events.
const (
	Notifies EventKind = iota
	Listens
	Unlistens // Event.Channel is empty for all channels
	Emits     // Event.Channel is the prefix of a logical decoding message, and Event.Payload its content
)

// Event is a NOTIFY, LISTEN or UNLISTEN command or a call of pg_logical_emit_message, which takes effect when its transaction
// commits.
type Event struct {
	Kind             EventKind
	Channel, Payload string
	WriteSeq         uint64 // the place of a message among the writes of its transaction
}

// Limits on the events of a transaction and on the pending notifications of a session.
const (
	maxEvents     = 1 << 16
	maxEventBytes = 8 << 20
	eventBytes    = 64 // overhead per event, excluding its strings
)

// EventBuffer collects the events of one transaction. The zero value is ready to use. Memory may be set before the
// first use.
type EventBuffer struct {
	Memory     memory.Reservation
	list       []Event
	bytes      int
	savepoints []int // length of list at each savepoint
}

// Add buffers an event until the transaction commits.
func (e *EventBuffer) Add(ctx context.Context, event Event) error {
	size := eventBytes + len(event.Channel) + len(event.Payload)
	if len(e.list) >= maxEvents || e.bytes+size > maxEventBytes {
		problem := "too many notifications in the NOTIFY queue"
		if event.Kind == Emits {
			problem = "logical decoding messages are too many or too large"
		}
		return pgerror.New(pgerror.ProgramLimitExceeded, "%s", problem).
			WithDetail("A transaction can queue at most %d notifications and messages with a total size of %d MB.", maxEvents, maxEventBytes>>20)
	}
	if err := e.Memory.Add(ctx, int64(size)); err != nil {
		return err
	}
	event.Channel, event.Payload = strings.Clone(event.Channel), strings.Clone(event.Payload) // do not retain the client's message buffer
	e.list, e.bytes = append(e.list, event), e.bytes+size
	return nil
}

// Savepoint marks a position that RollbackTo can return to.
func (e *EventBuffer) Savepoint() { e.savepoints = append(e.savepoints, len(e.list)) }

// Release discards the newest savepoints. The argument is the number of savepoints to keep.
func (e *EventBuffer) Release(left int) { e.savepoints = e.savepoints[:left] }

// RollbackTo rolls back to a savepoint, and discards the events and savepoints that were added after it. The
// argument is the number of savepoints to keep, and the last of those is the target.
func (e *EventBuffer) RollbackTo(left int) {
	e.Release(left)
	e.list = e.list[:e.savepoints[left-1]]
}

// Len returns the number of events.
func (e *EventBuffer) Len() int { return len(e.list) }

// Truncate discards all but the first n events. The caller must not have created a savepoint since the buffer had n
// events.
func (e *EventBuffer) Truncate(n int) { e.list = e.list[:min(n, len(e.list))] }

// HasNotifications reports whether any event is of the kind Notifies.
func (e *EventBuffer) HasNotifications() bool {
	return slices.ContainsFunc(e.list, func(event Event) bool { return event.Kind == Notifies })
}

// Messages returns the events of the kind Emits.
func (e *EventBuffer) Messages() (list []Event) {
	for _, event := range e.list {
		if event.Kind == Emits {
			list = append(list, event)
		}
	}
	return list
}

// Take returns the events other than messages, omitting duplicate notifications, and empties the buffer.
func (e *EventBuffer) Take() []Event {
	list := e.list[:0]
	seen := make(map[Event]bool)
	for _, event := range e.list {
		if event.Kind != Emits && (event.Kind != Notifies || !seen[event]) {
			list = append(list, event)
		}
		seen[event] = true
	}
	e.Memory.Release()
	e.list, e.bytes, e.savepoints = nil, 0, nil
	return list
}
