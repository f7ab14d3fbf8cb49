package planner

import (
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/advisory"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// effects are what functions have done to the session since a statement was started. They are taken back where it is
// started over, since it calls the functions again. Calls on nil note nothing.
type effects struct {
	locked   map[advisory.Lock]int // for the session, and how often
	unlocked bool                  // it has given up a lock that it has not taken itself
	// notified says that it has called pg_notify; the transaction had so many events and steps then.
	notified      bool
	events, steps int
	parameters    undo // what set_config has changed
	// sequences and lastSequence are the session's when currval or lastval was first called; nil: none was.
	sequences    map[object.OID]int64
	lastSequence object.OID
	// signalled are the signals that were sent. They cannot be taken back, and are not repeated.
	signalled map[sentSignal]bool
}

type sentSignal struct {
	pid int32
	end bool
}

func (e *effects) setConfig(key string, was before) {
	if e != nil {
		e.parameters.merge(undo{key: was})
	}
}

func (e *effects) readSequences(s *Session) {
	if e != nil && e.sequences == nil {
		e.sequences, e.lastSequence = maps.Clone(s.sequences), s.lastSequence
	}
}

func (e *effects) signal(sent sentSignal) {
	if e == nil {
		return
	}
	if e.signalled == nil {
		e.signalled = make(map[sentSignal]bool)
	}
	e.signalled[sent] = true
}

func (e *effects) lock(lock advisory.Lock) {
	if e == nil {
		return
	}
	if e.locked == nil {
		e.locked = make(map[advisory.Lock]int)
	}
	e.locked[lock]++
}

func (e *effects) unlock(lock advisory.Lock, times int) {
	switch {
	case e == nil:
	case e.locked[lock] < times:
		e.unlocked = true
	case e.locked[lock] == times:
		delete(e.locked, lock)
	default:
		e.locked[lock] -= times
	}
}

func (e *effects) notify(events, steps int) {
	if e != nil && !e.notified {
		e.notified, e.events, e.steps = true, events, steps
	}
}

// takeBackEffects is called before a statement is started over. It fails where that must not be.
func (r *running) takeBackEffects() error {
	s, done := r.s, r.effects
	r.effects = effects{signalled: done.signalled}
	if done.unlocked { // others may have had the lock since
		return pgerror.New(pgerror.SerializationFailure, "a statement that has given up an advisory lock cannot be started over").
			WithDetail("It has changed no rows.")
	}
	for lock, times := range done.locked {
		for range times {
			s.advisoryUnlock(lock)
		}
	}
	if r.st.cursor { // other statements may have come since it was declared
		return nil
	}
	s.takeBack(&done.parameters)
	if done.sequences != nil {
		s.sequences, s.lastSequence = done.sequences, done.lastSequence
	}
	if done.notified {
		s.join().Events().Truncate(done.events)
		s.tx.steps = slices.Delete(s.tx.steps, min(done.steps, len(s.tx.steps)), len(s.tx.steps))
	}
	return nil
}
