package dml

import (
	"context"
	"errors"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/planted"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/execute/trigger"
)

// RejectPendingEvents fails if a table has deferred events, whose rows the named command would invalidate.
func (wr *Writer) RejectPendingEvents(command string, tables []*catalog.Table) error {
	for _, t := range tables {
		if wr.Tx != nil && t != nil && wr.Tx.Triggers.Pending(t.OID) {
			return pgerror.New(pgerror.ObjectInUse, "cannot %s \"%s\" because it has pending trigger events", command, t.Name)
		}
	}
	return nil
}

// beginTriggers starts a write to a table, and fires its BEFORE STATEMENT triggers. The result is nil if the write has no
// triggers. The caller must call its End method after the write.
func (wr *Writer) beginTriggers(ctx context.Context, t *catalog.Table, operation catalog.TriggerEvents, assigned []int) (*trigger.Write, error) {
	if !t.HasTriggers(operation) || wr.Purpose == stmt.TableRewrite || wr.Settings.Internal {
		return nil, nil
	}
	if wr.Purpose == stmt.ReferentialAction && planted.Is(planted.SilentCascade) {
		return nil, nil
	}
	s, err := wr.statementTriggers()
	if err != nil {
		return nil, err
	}
	if err := wr.Tx.CheckWritable(t, operation.String()); err != nil {
		return nil, err
	}
	return s.Begin(ctx, t, operation, assigned)
}

// statementTriggers returns the statement's trigger events, which its referential actions share.
func (wr *Writer) statementTriggers() (*trigger.Statement, error) {
	switch {
	case wr.triggers != nil:
	case !wr.Plan.Routines.MayWrite(): // a referential action has reached a trigger that is newer than the plan
		return nil, routing.ErrReplan
	case wr.Tx == nil || wr.Settings.Routines == nil:
		return nil, errors.New("dml: cannot fire triggers outside the transaction of a session")
	default:
		wr.triggers = trigger.NewStatement(triggerHost{wr}, wr.Queues(), wr.Settings.NoTriggers)
	}
	return wr.triggers, nil
}

// triggerHost implements trigger.Host.
type triggerHost struct{ wr *Writer }

func (h triggerHost) Call(ctx context.Context, ev *trigger.Event) (datum.Datum, error) {
	if ev.Trigger.Builtin != "" {
		return h.wr.Tx.Triggers.CallBuiltin(&h.wr.Env, ev)
	}
	if err := h.wr.CheckStatementCode(); err != nil {
		return datum.Null, err
	}
	h.wr.Env.Yield() // the function asks for time slices of its own
	// A function that is not volatile sees the state before the statement, even in an AFTER trigger.
	defer h.wr.Tx.ReadWriteSet().ReadStatementSnapshot()()
	return h.wr.Tx.Triggers.Call(ctx, h.wr.Settings.Routines, ev)
}

func (h triggerHost) Defer(ctx context.Context, ev *trigger.Event) (bool, error) {
	tt := &h.wr.Tx.Triggers
	if !ev.Trigger.Deferrable || !tt.Defers(ev) || ev.Trigger.Builtin != "" { // a built-in function rejects the call
		return false, nil
	}
	if err := h.wr.CheckStatementCode(); err != nil {
		return false, err
	}
	if h.wr.Settings.Roles.Restricted() { // the event would fire after the operation, as its caller
		return false, pgerror.New(pgerror.InsufficientPrivilege, "cannot fire deferred trigger within security-restricted operation")
	}
	return true, tt.Defer(ctx, h.wr.Settings.Routines, ev)
}

func (h triggerHost) Test(cond expr.Expr, row []datum.Datum) (bool, error) {
	if expr.HasRoutine(cond) {
		if err := stmt.CheckExecute(h.wr.Actor(), expr.Routines(cond)...); err != nil {
			return false, err
		}
	}
	env := &h.wr.Env
	defer func(outer []datum.Datum) { env.Row = outer }(env.Row)
	env.Row = row
	ok, _, err := expr.EvalBool(cond, env)
	return ok, err
}

// Catalog implements trigger.Host.
func (h triggerHost) Catalog() *catalog.Snapshot { return h.wr.Catalog() }
