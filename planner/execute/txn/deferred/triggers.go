package deferred

import (
	"context"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/trigger"
	"github.com/ssmr/ssmr/planner/routines/routine"
	"github.com/ssmr/ssmr/planner/sysviews/pgcatalog"
)

// Triggers is the part of a transaction that calls trigger functions and holds deferred events.
type Triggers struct {
	Queue trigger.Deferred // the deferred events

	checks    *Checks        // SET CONSTRAINTS applies to triggers too
	caller    routine.Caller // runs the deferred events, as the role that is current when they fire
	depth     int            // see Depth
	forCommit bool           // see FiresForCommit
}

// NewTriggers returns the triggers of the transaction that has the given checks.
func NewTriggers(checks *Checks) Triggers { return Triggers{checks: checks} }

// Depth returns the number of trigger functions and referential actions that are running.
func (tt *Triggers) Depth() int { return tt.depth }

// FiresForCommit reports whether a commit is firing the deferred events.
func (tt *Triggers) FiresForCommit() bool { return tt.forCommit }

// Call calls the user-defined function of a trigger event.
func (tt *Triggers) Call(ctx context.Context, caller routine.Caller, ev *trigger.Event) (datum.Datum, error) {
	if ctx.Err() != nil {
		return datum.Null, context.Cause(ctx)
	}
	d := tt.checks.catalogs.Visible().Definitions.Get(ev.Trigger.Function)
	if d == nil || d.Routine == nil {
		return datum.Null, pgerror.New(pgerror.UndefinedFunction, "the function of trigger %q on table %q no longer exists", ev.Name, ev.Table.Name)
	}
	tt.checks.node.TriggerCalls.Add(1)
	tt.depth++
	defer func() { tt.depth-- }()
	return caller.Call(ctx, &routine.Call{Routine: d, Returns: datum.Record, Columns: ev.RowType, Trigger: &ev.TriggerEvent})
}

// Defers reports whether the trigger of an event is currently deferred.
func (tt *Triggers) Defers(ev *trigger.Event) bool {
	return tt.checks.Defers(pgcatalog.TriggerOID(ev.Table, ev.Trigger), ev.Trigger.Deferrable, ev.Trigger.Deferred)
}

// FireDeferred fires the deferred events. If all is false, it fires only those that are no longer deferred. The events of
// dropped triggers are discarded.
func (tt *Triggers) FireDeferred(ctx context.Context, all bool) error {
	defer func(outer bool) { tt.forCommit = outer }(tt.forCommit)
	tt.forCommit = tt.forCommit || all
	return tt.Queue.Fire(ctx, func(ev *trigger.Event) bool { return all || !tt.Defers(ev) }, func(ev *trigger.Event) error {
		t := tt.checks.catalogs.Visible().TableByOID(ev.Table.OID)
		for i := 0; t != nil && i < len(t.Triggers); i++ {
			if g := &t.Triggers[i]; g.Number == ev.Trigger.Number && g.Function == ev.Trigger.Function && g.Constraint {
				_, err := tt.Call(ctx, tt.caller, ev)
				return err
			}
		}
		return nil
	})
}

// CallBuiltin calls the built-in function of a trigger event.
func (tt *Triggers) CallBuiltin(env *expr.Env, ev *trigger.Event) (datum.Datum, error) {
	tt.checks.node.TriggerCalls.Add(1)
	return ev.CallBuiltin(env)
}

// Defer queues an event until the commit, or until its trigger becomes immediate.
func (tt *Triggers) Defer(ctx context.Context, caller routine.Caller, ev *trigger.Event) error {
	tt.caller = caller
	return tt.Queue.Add(ctx, tt.checks.memory.QueueStore(), *ev)
}

// Pending reports whether a table has deferred events.
func (tt *Triggers) Pending(table object.OID) bool {
	return tt.Queue.Pending(func(ev *trigger.Event) bool { return ev.Table.OID == table })
}

// Nest calls a referential action one level deeper (see Depth).
func (tt *Triggers) Nest(action func() error) error {
	tt.depth++
	defer func() { tt.depth-- }()
	return action()
}
