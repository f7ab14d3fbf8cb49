package txn

import (
	"context"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/trigger"
	"github.com/ssmr/ssmr/planner/pgcatalog"
	"github.com/ssmr/ssmr/planner/routine"
)

// Triggers is the part of a transaction that calls trigger functions and holds deferred events.
type Triggers struct {
	tx       *Transaction
	deferred trigger.Deferred
	caller   routine.Caller // runs the deferred events, as the role that is current when they fire
	depth    int            // see Transaction.TriggerDepth
}

// TriggerDepth returns the number of trigger functions and referential actions that are running. t may be nil.
func (t *Transaction) TriggerDepth() int {
	if t == nil {
		return 0
	}
	return t.Triggers.depth
}

// Call calls the user-defined function of a trigger event.
func (tt *Triggers) Call(ctx context.Context, caller routine.Caller, ev *trigger.Event) (datum.Datum, error) {
	if ctx.Err() != nil {
		return datum.Null, context.Cause(ctx)
	}
	d := tt.tx.Catalog().Definitions.Get(ev.Trigger.Function)
	if d == nil || d.Routine == nil {
		return datum.Null, pgerror.New(pgerror.UndefinedFunction, "the function of trigger %q on table %q no longer exists", ev.Name, ev.Table.Name)
	}
	tt.tx.mgr.triggerCalls.Add(1)
	tt.depth++
	defer func() { tt.depth-- }()
	return caller.Call(ctx, &routine.Call{Routine: d, Returns: datum.Record, Columns: ev.RowType, Trigger: &ev.TriggerEvent})
}

// Defers reports whether the trigger of an event is currently deferred.
func (tt *Triggers) Defers(ev *trigger.Event) bool {
	return tt.tx.Deferred.Defers(pgcatalog.TriggerOID(ev.Table, ev.Trigger), ev.Trigger.Deferrable, ev.Trigger.Deferred)
}

// fireDeferred fires the deferred events. If all is false, it fires only those that are no longer deferred. The events of
// dropped triggers are discarded.
func (tt *Triggers) fireDeferred(ctx context.Context, all bool) error {
	return tt.deferred.Fire(ctx, func(ev *trigger.Event) bool { return all || !tt.Defers(ev) }, func(ev *trigger.Event) error {
		t := tt.tx.Catalog().TableByOID(ev.Table.OID)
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
	tt.tx.mgr.triggerCalls.Add(1)
	return ev.CallBuiltin(env)
}

// Defer queues an event until the commit, or until its trigger becomes immediate.
func (tt *Triggers) Defer(ctx context.Context, caller routine.Caller, ev *trigger.Event) error {
	tt.caller = caller
	return tt.deferred.Add(ctx, tt.tx.queueStore(), *ev)
}

// Pending reports whether a table has deferred events.
func (tt *Triggers) Pending(table object.OID) bool {
	return tt.deferred.Pending(func(ev *trigger.Event) bool { return ev.Table.OID == table })
}

// Nest calls a referential action one level deeper (see Transaction.TriggerDepth).
func (tt *Triggers) Nest(action func() error) error {
	tt.depth++
	defer func() { tt.depth-- }()
	return action()
}
