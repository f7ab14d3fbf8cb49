package trigger

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/routine"
)

// Host connects a Statement to its execution.
type Host interface {
	// Call runs the trigger function of an event, and returns its result.
	Call(ctx context.Context, ev *Event) (datum.Datum, error)
	// Defer takes over the event of a constraint trigger that is currently deferred. It reports whether it did.
	Defer(ctx context.Context, ev *Event) (bool, error)
	// Test evaluates a WHEN condition.
	Test(cond expr.Expr, row []datum.Datum) (bool, error)
	// Reserve charges memory until the statement ends.
	Reserve(ctx context.Context, bytes int64) error
}

// Event is one firing of a trigger.
type Event struct {
	Trigger *catalog.Trigger
	routine.TriggerEvent

	write      *Write
	superseded bool // a later write of the statement has queued the same statement trigger again
}

// eventBytes is the approximate memory of a queued event, excluding its rows.
const eventBytes = 320

// Statement holds the trigger events of one SQL statement.
type Statement struct {
	host    Host
	replica bool
	targets map[targetKey]*target
	queue   []*Event
}

type targetKey struct {
	table     object.OID
	operation catalog.TriggerEvents
}

// target holds the state that is shared by a statement's writes of one kind to one table. Statement triggers fire
// once for all of those writes, and the transition tables hold all of their rows.
type target struct {
	latest           *Write
	queued           []*Event // the events of the AFTER STATEMENT triggers
	oldRows, newRows []datum.Datum
}

// NewStatement returns an empty Statement. replica is true under session_replication_role = replica.
func NewStatement(host Host, replica bool) *Statement {
	return &Statement{host: host, replica: replica, targets: make(map[targetKey]*target)}
}

// Begin starts a write to a table, and fires the BEFORE STATEMENT triggers unless an earlier write of the same kind has
// done so. assigned lists the columns in the SET clause of an update. The result is nil if no trigger applies.
func (s *Statement) Begin(ctx context.Context, t *catalog.Table, operation catalog.TriggerEvents, assigned []int) (*Write, error) {
	key := targetKey{t.OID, operation}
	known := s.targets[key]
	if known != nil && known.latest.table == t && slices.Equal(known.latest.assigned, assigned) {
		return known.latest, nil
	}
	w, err := newWrite(s, t, operation, assigned)
	if w == nil || err != nil {
		return nil, err
	}
	if known != nil {
		w.target, known.latest = known, w
		return w, nil
	}
	w.target = &target{latest: w}
	s.targets[key] = w.target
	return w, w.beforeStatement(ctx)
}

// StatementTriggersLast moves the queued statement triggers after all row triggers. MERGE needs it, because it is
// executed as several writes. s may be nil.
func (s *Statement) StatementTriggersLast() {
	if s == nil {
		return
	}
	var last []*Event
	s.queue = slices.DeleteFunc(s.queue, func(ev *Event) bool {
		if !ev.Trigger.Row {
			last = append(last, ev)
		}
		return !ev.Trigger.Row
	})
	s.queue = append(s.queue, last...)
}

// Fire fires the queued AFTER triggers in order, and passes deferred ones to the host. s may be nil.
func (s *Statement) Fire(ctx context.Context) error {
	if s == nil {
		return nil
	}
	queue := s.queue
	s.queue = nil
	for _, ev := range queue {
		if ev.superseded {
			continue
		}
		deferred, err := s.host.Defer(ctx, ev)
		if err == nil && !deferred {
			_, err = s.host.Call(ctx, ev)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// transitionRows scans a transition table.
type transitionRows struct{ rows []datum.Datum }

// Next implements routine.Rows.
func (r *transitionRows) Next(context.Context) ([]datum.Datum, bool, error) {
	if len(r.rows) == 0 {
		return nil, false, nil
	}
	_, fields := r.rows[0].Record()
	r.rows = r.rows[1:]
	return slices.Clone(fields), true, nil
}

// Close implements routine.Rows.
func (r *transitionRows) Close() {}
