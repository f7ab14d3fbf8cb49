package planner

import (
	"context"
	"maps"
	"time"

	"github.com/ssmr/ssmr/internal/coordination/advisory"
	"github.com/ssmr/ssmr/internal/observe/waits"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/settings"
)

// statementFrame holds the session state that belongs to the currently executing statement. The session's
// components and executions hold pointers to the session's one frame. When a statement calls a routine, push moves
// the contents aside, and the statements of the routine use the frame in turn. The substatements of a compound
// statement share its frame.
type statementFrame struct {
	ctx    context.Context // context of the current call, for functions such as pg_sleep and nextval; nil between calls
	began  time.Time       // start time of the current call
	alone  bool            // the statement is the only one in its implicit transaction
	inStep bool            // the statement will be recorded as a replay step
	// effects points to the side effects of the statementRun that is currently computing rows. It is nil if no
	// statement is computing rows. Each statementRun owns its statementEffects, so a suspended portal keeps them
	// between calls.
	effects *statementEffects
	// starting is the statement whose execution is being started. It is nil at other times.
	starting *statement
	outer    *statementFrame // the frame of the statement that called the running routine; nil outside routines

	planningMemory   memory.Reservation // memory for parsing and planning the statement
	planGrowthMemory memory.Reservation // additional memory that binding the statement needed
	valueMemory      memory.Reservation // memory for the values that expressions computed for the current row
}

// push sets the state of the current statement aside until pop is called. In the meantime, other statements neither
// release its memory nor run as their own transaction. Side effects still count as those of the current statement.
func (f *statementFrame) push(ctx context.Context) {
	outer, empty := *f, memory.Reservation{Account: f.valueMemory.Account}
	*f = statementFrame{
		ctx: ctx, began: f.began, effects: f.effects, outer: &outer,
		planningMemory: empty, planGrowthMemory: empty, valueMemory: empty,
	}
}

func (f *statementFrame) pop() {
	f.releaseMemory()
	*f = *f.outer
}

// statementTime returns the start time of the statement in microseconds.
func (f *statementFrame) statementTime() int64 { return datum.Micros(f.began) }

// releaseMemory releases all memory of the statement.
func (f *statementFrame) releaseMemory() {
	f.planningMemory.Release()
	f.planGrowthMemory.Release()
	f.valueMemory.Release()
}

// reserve reserves memory for a value that an expression is about to create.
func (f *statementFrame) reserve(bytes int64) error {
	ctx := f.ctx
	if ctx == nil {
		ctx = context.Background()
	}
	return f.valueMemory.Add(ctx, bytes)
}

// sleep implements pg_sleep.
func (f *statementFrame) sleep(seconds float64) error {
	if seconds <= 0 || f.ctx == nil {
		return nil
	}
	defer waits.Begin(f.ctx, waits.Sleep).End()
	return interrupt.Sleep(f.ctx, time.Duration(min(seconds, 1e9)*float64(time.Second)))
}

// statementEffects records the side effects that function calls have had on the session since a statement started.
// They are undone before the statement is restarted, because it will call the functions again. Its methods do
// nothing on a nil receiver.
type statementEffects struct {
	locked   map[advisory.Lock]int // session-level advisory locks acquired, with their counts
	unlocked map[advisory.Lock]int // locks that the statement released without having acquired them itself
	// notified is true if the statement called pg_notify. The events and steps fields then record how many
	// notification events and replay steps the transaction had before the first call.
	notified      bool
	events, steps int
	parameters    settings.Undo // previous values of the parameters that set_config changed
	// sequences is a copy of the session's sequence values, taken when the statement first called currval or
	// lastval. Its map is nil if the statement called neither function.
	sequences sequenceValues
	// signalled holds the signals that the statement sent to other sessions. They cannot be undone, so a restart
	// does not send them again.
	signalled map[sentSignal]bool
	cursors   cursorEffects
}

type sentSignal struct {
	pid int32
	end bool
}

func (e *statementEffects) setConfig(key string, was settings.Saved) {
	if e != nil {
		e.parameters.Add(key, was)
	}
}

func (e *statementEffects) readSequences(v sequenceValues) {
	if e != nil && e.sequences.current == nil {
		e.sequences = sequenceValues{current: maps.Clone(v.current), last: v.last}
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
		if e.unlocked == nil {
			e.unlocked = make(map[advisory.Lock]int)
		}
		e.unlocked[lock] += times - e.locked[lock]
		delete(e.locked, lock)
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

// merge adds the effects of a statement that one of e's routines has run.
func (e *statementEffects) merge(inner *statementEffects) {
	if e == nil {
		return
	}
	for lock, times := range inner.unlocked { // an earlier statement of the routine may have acquired it
		e.unlock(lock, times)
	}
	for lock, times := range inner.locked {
		for range times {
			e.lock(lock)
		}
	}
	e.noteCursors(inner.cursors)
	if inner.notified {
		e.notify(inner.events, inner.steps)
	}
	e.parameters.Merge(inner.parameters)
	if e.sequences.current == nil {
		e.sequences = inner.sequences
	}
	for sent := range inner.signalled {
		e.signal(sent)
	}
}

// trackEffects calls work, and records the side effects of the functions that it calls as those of the statement.
func (r *statementRun) trackEffects(work func() error) error {
	frame := &r.s.frame
	outer := frame.effects
	frame.effects = &r.effects
	defer func() { frame.effects = outer }()
	return work()
}

// undoEffects undoes the statement's side effects before a restart. It fails if the statement cannot be restarted
// safely.
func (r *statementRun) undoEffects() error {
	s, done := r.s, r.effects
	r.effects = statementEffects{signalled: done.signalled}
	if done.unlocked != nil { // another session may have held the lock in the meantime
		return pgerror.New(pgerror.SerializationFailure, "cannot restart a statement that has released an advisory lock").
			WithDetail("The statement did not change any rows.")
	}
	if err := done.cursors.undo(&s.portals); err != nil {
		return err
	}
	for lock, times := range done.locked {
		for range times {
			s.advisory.unlock(lock)
		}
	}
	if r.st.isDeclared() { // other statements may have run since DECLARE
		return nil
	}
	s.settings.restore(&done.parameters)
	if done.sequences.current != nil {
		s.sequences.restore(done.sequences)
	}
	if done.notified {
		s.tx.ensure().Events.Truncate(done.events)
		s.tx.replay.truncate(done.steps)
	}
	return nil
}
