package notify

import (
	"context"
	"strings"

	"github.com/ssmr/ssmr/internal/memory"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// Kind says what a transaction does with a channel.
type Kind uint8

// What a transaction does with a channel.
const (
	Notifies Kind = iota
	Listens
	Unlistens // Event.Channel is empty for all channels
)

// Event is what a transaction does with a channel when it is committed.
type Event struct {
	Kind             Kind
	Channel, Payload string
}

// Bounds of what a transaction and a session keep.
const (
	maxEvents     = 1 << 16
	maxEventBytes = 8 << 20
	eventBytes    = 64 // of one, beside its texts
)

// Events are those of a transaction. The zero value is ready; Memory may be set before its first use.
type Events struct {
	Memory     memory.Hold
	list       []Event
	bytes      int
	savepoints []int // how many there were
}

// Add keeps an event until the transaction is committed.
func (e *Events) Add(ctx context.Context, event Event) error {
	size := eventBytes + len(event.Channel) + len(event.Payload)
	if len(e.list) >= maxEvents || e.bytes+size > maxEventBytes {
		return pgerror.New(pgerror.ProgramLimitExceeded, "too many notifications in the NOTIFY queue").
			WithDetail("A transaction can have %d, with %d MB.", maxEvents, maxEventBytes>>20)
	}
	if err := e.Memory.Add(ctx, int64(size)); err != nil {
		return err
	}
	event.Channel, event.Payload = strings.Clone(event.Channel), strings.Clone(event.Payload) // they outlive the message
	e.list, e.bytes = append(e.list, event), e.bytes+size
	return nil
}

// Savepoint marks a place that RollbackTo goes back to. Release and RollbackTo leave so many savepoints.
func (e *Events) Savepoint() { e.savepoints = append(e.savepoints, len(e.list)) }

// Release forgets savepoints.
func (e *Events) Release(left int) { e.savepoints = e.savepoints[:left] }

// RollbackTo drops what came since the last savepoint that is left.
func (e *Events) RollbackTo(left int) {
	e.Release(left)
	e.list = e.list[:e.savepoints[left-1]]
}

// Len counts the events.
func (e *Events) Len() int { return len(e.list) }

// Truncate drops all events but the first n. No savepoint may have been made since there were n.
func (e *Events) Truncate(n int) { e.list = e.list[:min(n, len(e.list))] }

// Take returns all events, without notifications that say what an earlier one says, and forgets them.
func (e *Events) Take() []Event {
	list := e.list[:0]
	seen := make(map[Event]bool)
	for _, event := range e.list {
		if event.Kind != Notifies || !seen[event] {
			list = append(list, event)
		}
		seen[event] = true
	}
	e.Memory.Release()
	e.list, e.bytes, e.savepoints = nil, 0, nil
	return list
}
