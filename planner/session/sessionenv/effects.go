package sessionenv

import (
	"cmp"
	"crypto/sha256"
	"maps"

	"github.com/ssmr/ssmr/internal/coordination/advisory"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/session/settings"
)

// Effects records the side effects that function calls have had on the session since a statement started.
// They are undone before the statement is restarted, because it will call the functions again. Its methods do
// nothing on a nil receiver.
type Effects struct {
	Locked   map[advisory.Lock]int // session-level advisory locks acquired, with their counts
	Unlocked map[advisory.Lock]int // locks that the statement released without having acquired them itself
	// Notified is true if the statement called pg_notify. The Events and Steps fields then record how many
	// notification events and replay steps the transaction had before the first call.
	Notified      bool
	Events, Steps int
	Parameters    settings.Undo // previous values of the parameters that set_config changed
	// Sequences is a copy of the session's sequence values, taken when the statement first called currval or
	// lastval. Its map is nil if the statement called neither function.
	Sequences SequenceValues
	Cursors   CursorEffects
	// sent holds the signals and the non-transactional messages of this attempt. They cannot be undone, so sentEarlier has the
	// results of those of earlier attempts that this one has not repeated yet. The statements of routines share it.
	sent        []sentResult
	sentEarlier map[Sending][]uint64
}

// Sending identifies an effect that cannot be undone. Its values are comparable.
type Sending interface{ sending() }

// MessageDigest identifies the prefix and the content of a logical decoding message.
type MessageDigest [sha256.Size]byte

// Signal is a call of pg_cancel_backend or, if End is true, of pg_terminate_backend.
type Signal struct {
	PID int32
	End bool
}

func (MessageDigest) sending() {}
func (Signal) sending()        {}

type sentResult struct {
	what   Sending
	result uint64
}

// SendOnce returns the result of send. If an earlier attempt has made the same call, it returns that result instead.
func (e *Effects) SendOnce(what Sending, send func() (uint64, error)) (result uint64, err error) {
	if e == nil {
		return send()
	}
	if earlier := e.sentEarlier[what]; len(earlier) > 0 {
		result, e.sentEarlier[what] = earlier[0], earlier[1:]
	} else if result, err = send(); err != nil {
		return 0, err
	}
	e.sent = append(e.sent, sentResult{what, result})
	return result, nil
}

// Restarted returns the initial effects of the statement's next attempt.
func (e *Effects) Restarted() Effects {
	next := Effects{sentEarlier: e.sentEarlier}
	if next.sentEarlier == nil && e.sent != nil {
		next.sentEarlier = make(map[Sending][]uint64)
	}
	for _, s := range e.sent {
		next.sentEarlier[s.what] = append(next.sentEarlier[s.what], s.result)
	}
	return next
}

// Nested returns the initial effects of a statement that one of e's routines runs.
func (e *Effects) Nested() Effects {
	if e == nil {
		return Effects{}
	}
	return Effects{sentEarlier: e.sentEarlier}
}

func (e *Effects) setConfig(key string, was settings.Saved) {
	if e != nil {
		e.Parameters.Add(key, was)
	}
}

// ReadSequences records the values that the statement's first call of currval or lastval sees.
func (e *Effects) ReadSequences(v SequenceValues) {
	if e != nil && e.Sequences.Current == nil {
		e.Sequences = SequenceValues{Current: maps.Clone(v.Current), Last: v.Last}
	}
}

// Lock records one acquisition of a session-level advisory lock.
func (e *Effects) Lock(lock advisory.Lock) {
	if e == nil {
		return
	}
	if e.Locked == nil {
		e.Locked = make(map[advisory.Lock]int)
	}
	e.Locked[lock]++
}

// Unlock records that a session-level advisory lock was released the given number of times.
func (e *Effects) Unlock(lock advisory.Lock, times int) {
	switch {
	case e == nil:
	case e.Locked[lock] < times:
		if e.Unlocked == nil {
			e.Unlocked = make(map[advisory.Lock]int)
		}
		e.Unlocked[lock] += times - e.Locked[lock]
		delete(e.Locked, lock)
	case e.Locked[lock] == times:
		delete(e.Locked, lock)
	default:
		e.Locked[lock] -= times
	}
}

// Notify records the transaction's numbers of events and replay steps before a call of pg_notify.
func (e *Effects) Notify(events, steps int) {
	if e != nil && !e.Notified {
		e.Notified = true
		e.Events = events
		e.Steps = steps
	}
}

// Merge adds the effects of a statement that one of e's routines has run.
func (e *Effects) Merge(inner *Effects) {
	if e == nil {
		return
	}
	for lock, times := range inner.Unlocked { // an earlier statement of the routine may have acquired it
		e.Unlock(lock, times)
	}
	for lock, times := range inner.Locked {
		for range times {
			e.Lock(lock)
		}
	}
	e.NoteCursors(inner.Cursors)
	e.sent = append(e.sent, inner.sent...)
	if inner.Notified {
		e.Notify(inner.Events, inner.Steps)
	}
	e.Parameters.Merge(inner.Parameters)
	if e.Sequences.Current == nil {
		e.Sequences = inner.Sequences
	}
}

// SequenceValues holds the results of currval and lastval.
type SequenceValues struct {
	Current map[object.OID]int64
	Last    object.OID // the sequence that most recently generated a value
}

// CursorEffects records what the routines of a statement have done to cursors. Its fields are serial numbers of portals,
// or 0 if there is no such cursor.
type CursorEffects struct {
	FirstOpened uint64
	OldestUsed  uint64 // the oldest cursor that was moved or closed
}

// NoteCursors records that a cursor was opened, moved or closed.
func (e *Effects) NoteCursors(c CursorEffects) {
	if e != nil {
		earlier := func(a, b uint64) uint64 { return min(cmp.Or(a, b), cmp.Or(b, a)) }
		e.Cursors = CursorEffects{earlier(e.Cursors.FirstOpened, c.FirstOpened), earlier(e.Cursors.OldestUsed, c.OldestUsed)}
	}
}
