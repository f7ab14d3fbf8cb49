package planner

import (
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/advisory"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// statementEffects records the side effects that function calls have had on the session since a statement started.
// They are undone before the statement is restarted, because it will call the functions again. Its methods do
// nothing on a nil receiver.
type statementEffects struct {
	locked   map[advisory.Lock]int // session-level advisory locks acquired, with their counts
	unlocked bool                  // the statement released a lock that it had not acquired itself
	// notified is true if the statement called pg_notify. events and steps are the numbers of notification events
	// and replay steps that the transaction had before the first call.
	notified      bool
	events, steps int
	parameters    settingsUndo // previous values of the parameters that set_config changed
	// sequences and lastSequence save the session's sequence state from the first call of currval or lastval.
	// sequences is nil if neither was called.
	sequences    map[object.OID]int64
	lastSequence object.OID
	// signalled holds the signals that the statement sent to other sessions. They cannot be undone, so a restart
	// does not send them again.
	signalled map[sentSignal]bool
}

type sentSignal struct {
	pid int32
	end bool
}

func (e *statementEffects) setConfig(key string, was savedSetting) {
	if e != nil {
		e.parameters.merge(settingsUndo{key: was})
	}
}

func (e *statementEffects) readSequences(s *Session) {
	if e != nil && e.sequences == nil {
		e.sequences, e.lastSequence = maps.Clone(s.sequences), s.lastSequence
	}
}

func (e *statementEffects) signal(sent sentSignal) {
	if e == nil {
		return
	}
	if e.signalled == nil {
		e.signalled = make(map[sentSignal]bool)
	}
	e.signalled[sent] = true
}

func (e *statementEffects) lock(lock advisory.Lock) {
	if e == nil {
		return
	}
	if e.locked == nil {
		e.locked = make(map[advisory.Lock]int)
	}
	e.locked[lock]++
}

func (e *statementEffects) unlock(lock advisory.Lock, times int) {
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

func (e *statementEffects) notify(events, steps int) {
	if e != nil && !e.notified {
		e.notified, e.events, e.steps = true, events, steps
	}
}

// undoEffects undoes the statement's side effects before a restart. It fails if the statement cannot be restarted
// safely.
func (r *statementRun) undoEffects() error {
	s, done := r.s, r.effects
	r.effects = statementEffects{signalled: done.signalled}
	if done.unlocked { // another session may have held the lock in the meantime
		return pgerror.New(pgerror.SerializationFailure, "cannot restart a statement that has released an advisory lock").
			WithDetail("The statement did not change any rows.")
	}
	for lock, times := range done.locked {
		for range times {
			s.advisoryUnlock(lock)
		}
	}
	if r.st.cursor { // other statements may have run since DECLARE
		return nil
	}
	s.restoreSettings(&done.parameters)
	if done.sequences != nil {
		s.sequences, s.lastSequence = done.sequences, done.lastSequence
	}
	if done.notified {
		s.ensureTxn().Events().Truncate(done.events)
		s.tx.steps = slices.Delete(s.tx.steps, min(done.steps, len(s.tx.steps)), len(s.tx.steps))
	}
	return nil
}
