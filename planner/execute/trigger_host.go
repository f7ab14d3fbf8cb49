package execute

import (
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/internal/planted"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/trigger"
	"github.com/ssmr/ssmr/planner/pgcatalog"
	"github.com/ssmr/ssmr/planner/routine"
)

// txnTriggers is the part of a transaction that calls trigger functions and holds deferred events.
type txnTriggers struct {
	tx       *Transaction
	deferred trigger.Deferred
	caller   routine.Caller // runs the deferred events
	depth    int            // see Transaction.TriggerDepth
}

// TriggerDepth returns the number of trigger functions and referential actions that are running. t may be nil.
func (t *Transaction) TriggerDepth() int {
	if t == nil {
		return 0
	}
	return t.triggers.depth
}

func (tt *txnTriggers) call(ctx context.Context, caller routine.Caller, ev *trigger.Event) (datum.Datum, error) {
	if ctx.Err() != nil {
		return datum.Null, context.Cause(ctx)
	}
	d := tt.tx.Catalog().Definitions.Get(ev.Trigger.Function)
	if d == nil || d.Routine == nil {
		return datum.Null, pgerror.New(pgerror.UndefinedFunction, "the function of trigger %q on table %q no longer exists", ev.Name, ev.Table.Name)
	}
	tt.tx.x.triggerCalls.Add(1)
	tt.depth++
	defer func() { tt.depth-- }()
	return caller.Call(ctx, &routine.Call{Routine: d, Returns: datum.Record, Columns: ev.RowType, Trigger: &ev.TriggerEvent})
}

// defers reports whether the trigger of an event is currently deferred.
func (tt *txnTriggers) defers(ev *trigger.Event) bool {
	return tt.tx.deferred.defers(pgcatalog.TriggerOID(ev.Table, ev.Trigger), ev.Trigger.Deferrable, ev.Trigger.Deferred)
}

// fireDeferred fires the deferred events. If all is false, it fires only those that are no longer deferred. The events of
// dropped triggers are discarded.
func (tt *txnTriggers) fireDeferred(ctx context.Context, all bool) error {
	return tt.deferred.Fire(func(ev *trigger.Event) bool { return all || !tt.defers(ev) }, func(ev *trigger.Event) error {
		t := tt.tx.Catalog().TableByOID(ev.Table.OID)
		for i := 0; t != nil && i < len(t.Triggers); i++ {
			if g := &t.Triggers[i]; g.Number == ev.Trigger.Number && g.Function == ev.Trigger.Function && g.Constraint {
				_, err := tt.call(ctx, tt.caller, ev)
				return err
			}
		}
		return nil
	})
}

// rejectPendingEvents fails if a table has deferred events, whose rows the named command would invalidate.
func (e *Execution) rejectPendingEvents(command string, tables []*catalog.Table) error {
	for _, t := range tables {
		if e.tx != nil && t != nil && e.tx.triggers.deferred.Pending(func(ev *trigger.Event) bool { return ev.Table.OID == t.OID }) {
			return pgerror.New(pgerror.ObjectInUse, "cannot %s \"%s\" because it has pending trigger events", command, t.Name)
		}
	}
	return nil
}

// beginTriggers starts a write to a table, and fires its BEFORE STATEMENT triggers. The result is nil if the write has no
// triggers. The caller must call its End method after the write.
func (e *Execution) beginTriggers(ctx context.Context, t *catalog.Table, operation catalog.TriggerEvents, assigned []int) (*trigger.Write, error) {
	if !t.HasTriggers(operation) || e.constraints.inTableRewrite || e.settings.Internal {
		return nil, nil
	}
	if e.constraints.inReferentialAction && planted.Is(planted.SilentCascade) {
		return nil, nil
	}
	s, err := e.statementTriggers()
	if err != nil {
		return nil, err
	}
	if e.tx.opts.ReadOnly && !e.catalog().Temporary(t) {
		return nil, errReadOnly(operation.String())
	}
	return s.Begin(ctx, t, operation, assigned)
}

// statementTriggers returns the statement's trigger events, which its referential actions share.
func (e *Execution) statementTriggers() (*trigger.Statement, error) {
	switch {
	case e.triggers != nil:
	case !e.plan.Routines.MayWrite(): // a referential action has reached a trigger that is newer than the plan
		return nil, routing.ErrReplan
	case e.tx == nil || e.settings.Routines == nil:
		return nil, internalError("cannot fire triggers outside the transaction of a session")
	default:
		e.triggers = trigger.NewStatement(triggerHost{e}, e.settings.NoTriggers)
	}
	return e.triggers, nil
}

// triggerHost implements trigger.Host.
type triggerHost struct{ e *Execution }

func (h triggerHost) Call(ctx context.Context, ev *trigger.Event) (datum.Datum, error) {
	if ev.Trigger.Builtin != "" {
		h.e.x.triggerCalls.Add(1)
		return ev.CallBuiltin(&h.e.env)
	}
	h.e.env.Yield() // the function asks for time slices of its own
	return h.e.tx.triggers.call(ctx, h.e.settings.Routines, ev)
}

func (h triggerHost) Defer(ctx context.Context, ev *trigger.Event) (bool, error) {
	tt := &h.e.tx.triggers
	if !ev.Trigger.Deferrable || !tt.defers(ev) || ev.Trigger.Builtin != "" { // a built-in function rejects the call
		return false, nil
	}
	tt.caller = h.e.settings.Routines
	tt.deferred.Add(ev)
	return true, h.e.tx.chargeMemory(ctx)
}

func (h triggerHost) Test(cond expr.Expr, row []datum.Datum) (bool, error) {
	env := &h.e.env
	defer func(outer []datum.Datum) { env.Row = outer }(env.Row)
	env.Row = row
	ok, _, err := expr.EvalBool(cond, env)
	return ok, err
}

func (h triggerHost) Reserve(ctx context.Context, bytes int64) error { return h.e.held.Add(ctx, bytes) }
