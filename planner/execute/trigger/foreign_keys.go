package trigger

import (
	"context"

	"github.com/ssmr/ssmr/planner/execute/queue"
)

// PostgreSQL enforces foreign keys with AFTER ROW triggers, and fires the triggers of a row in the order of their names. A user's
// trigger whose name sorts before theirs is therefore "early": it sees the children that a cascade is about to change, and can
// insert a missing parent.
const foreignKeyTriggers = "RI_ConstraintTrigger_"

func (ev *Event) isEarly() bool { return ev.Trigger.Row && ev.Trigger.Name < foreignKeyTriggers }

// keyProgress records which row triggers BeforeForeignKeys has fired. Its numbers count events from the start of the queue.
type keyProgress struct {
	level      queue.Position // follows the events of the writes whose foreign keys have been enforced
	levelStart int            // the number of those events
	earlyEnd   int            // no later event is early
	firedEarly int            // the early events before this one have fired
	fired      int            // all row triggers before this one have fired
	unfired    queue.Reader[*Event]
}

// add queues an event.
func (s *Statement) add(ctx context.Context, ev *Event) error {
	if err := s.events.Add(ctx, ev); err != nil {
		return err
	}
	if ev.isEarly() {
		s.keys.earlyEnd = s.events.Len()
	}
	return nil
}

// BeforeForeignKeys fires the early triggers of the writes since its last call, and the row triggers that precede them. Call it
// before the foreign keys of those writes are enforced. referenced is true if the keys may have actions. The other triggers of
// the same writes must see the result of those, so they stay queued. s may be nil.
func (s *Statement) BeforeForeignKeys(ctx context.Context, referenced bool) error {
	if s == nil {
		return nil
	}
	p := &s.keys
	start, level := p.levelStart, s.events.Reader(p.level)
	p.level, p.levelStart = s.events.End(), s.events.Len()
	if p.earlyEnd <= start {
		return nil
	}
	inOrder := p.earlyEnd
	if referenced {
		inOrder = start
	}
	if p.fired == 0 {
		p.unfired = s.events.Reader(queue.Position{})
	}
	for ; p.fired < inOrder; p.fired++ {
		ev, _, err := p.unfired.Next(ctx)
		if err == nil && ev.Trigger.Row {
			err = s.fireOnce(ctx, p, ev, p.fired)
		}
		if err != nil {
			return err
		}
	}
	for i := inOrder; i < p.earlyEnd; i++ {
		ev, _, err := level.Next(ctx)
		if err == nil && ev.isEarly() {
			err = s.fire(ctx, ev)
		}
		if err != nil {
			return err
		}
	}
	p.firedEarly = p.earlyEnd
	return nil
}

// fireOnce fires the row trigger at the given index of the queue, unless BeforeForeignKeys has done so.
func (s *Statement) fireOnce(ctx context.Context, p *keyProgress, ev *Event, index int) error {
	if index < p.fired || index < p.firedEarly && ev.isEarly() {
		return nil
	}
	return s.fire(ctx, ev)
}
