package trigger

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/execute/queue"
	"github.com/ssmr/ssmr/planner/routines/routine"
	"github.com/ssmr/ssmr/planner/semantics/subtable"
)

// Host connects a Statement to its execution.
type Host interface {
	// Call runs the trigger function of an event, and returns its result.
	Call(ctx context.Context, ev *Event) (datum.Datum, error)
	// Defer takes over the event of a constraint trigger that is currently deferred. It reports whether it did.
	Defer(ctx context.Context, ev *Event) (bool, error)
	// Catalog returns the catalog that the statement sees.
	Catalog() *catalog.Snapshot
	// Test evaluates a WHEN condition.
	Test(cond expr.Expr, row []datum.Datum) (bool, error)
}

// Event is one firing of a trigger.
type Event struct {
	Trigger *catalog.Trigger
	routine.TriggerEvent

	write *Write // nil in a Deferred
	// number is target.ends for a statement trigger. In a Deferred, it is the number of earlier events of the same kind.
	number int
}

// Statement holds the trigger events of one SQL statement.
type Statement struct {
	host      Host
	replica   bool
	targets   map[targetKey]*target
	store     *queue.Store
	events    *queue.Queue[*Event]
	reordered int // the number of events to which StatementTriggersLast applies
	keys      keyProgress
}

type targetKey struct {
	table     object.OID
	operation catalog.TriggerEvents
}

// target holds the state that is shared by a statement's writes of one kind to one table. Statement triggers fire
// once for all of those writes, and the transition tables hold all of their rows.
type target struct {
	latest           *Write
	ends             int // the number of times that the AFTER STATEMENT triggers were queued; only the last time counts
	oldRows, newRows *queue.Queue[datum.Datum]
}

// NewStatement returns an empty Statement. replica is true under session_replication_role = replica.
func NewStatement(host Host, store *queue.Store, replica bool) *Statement {
	return &Statement{host: host, replica: replica, targets: make(map[targetKey]*target), store: store, events: queue.New(store, &eventCodec{})}
}

// Begin starts a write to a table, and fires the BEFORE STATEMENT triggers unless an earlier write of the same kind has
// done so. assigned lists the columns in the SET clause of an update. The result is nil if no trigger applies.
func (s *Statement) Begin(ctx context.Context, t *catalog.Table, operation catalog.TriggerEvents, assigned []int) (*Write, error) {
	key := targetKey{t.OID, operation}
	known := s.targets[key]
	if known != nil && known.latest.table == t && slices.Equal(known.latest.assigned, assigned) {
		return known.latest, nil
	}
	w, err := newWrite(s, t, operation, assigned, false)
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

// BeginSubtable is like Begin for the part of a write that concerns one subtable. It fires only row triggers, and passes the rows
// to the transition tables of named, which is the whole write and may be nil.
func (s *Statement) BeginSubtable(t *catalog.Table, operation catalog.TriggerEvents, assigned []int, named *Write) (*Write, error) {
	w, err := newWrite(s, t, operation, assigned, true)
	if err != nil {
		return nil, err
	}
	w.target, w.keepsOld, w.keepsNew = &target{}, false, false
	if w.named = named; named != nil {
		w.target, w.namedColumns = named.target, subtable.Columns(named.table, t)
	}
	return w, nil
}

// StatementTriggersLast moves the queued statement triggers after all row triggers. MERGE needs it, because it is
// executed as several writes. s may be nil.
func (s *Statement) StatementTriggersLast() {
	if s != nil {
		s.reordered = s.events.Len()
	}
}

// Fire fires the queued AFTER triggers in order, and passes deferred ones to the host. s may be nil.
func (s *Statement) Fire(ctx context.Context) error {
	if s == nil {
		return nil
	}
	defer s.events.Clear()
	var ready []*Event // statement triggers that wait for the end of the reordered events
	progress, index := s.keys, -1
	s.keys = keyProgress{}
	return s.events.Each(ctx, func(ev *Event) error {
		index++
		if ev.Trigger.Row {
			if err := s.fireOnce(ctx, &progress, ev, index); err != nil {
				return err
			}
		} else if ev.number == ev.write.target.ends {
			ready = append(ready, ev)
		}
		for s.reordered--; s.reordered <= 0 && len(ready) > 0; ready = ready[1:] {
			if err := s.fire(ctx, ready[0]); err != nil {
				return err
			}
		}
		return nil
	})
}

func (s *Statement) fire(ctx context.Context, ev *Event) error {
	deferred, err := s.host.Defer(ctx, ev)
	if err == nil && !deferred {
		_, err = s.host.Call(ctx, ev)
	}
	return err
}

// transitionRows scans a transition table.
type transitionRows struct{ records queue.Reader[datum.Datum] }

// Next implements routine.Rows.
func (r *transitionRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	record, ok, err := r.records.Next(ctx)
	_, fields := record.Record()
	return slices.Clone(fields), ok, err
}

// Close implements routine.Rows.
func (r *transitionRows) Close() {}
