package execute

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/memory"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/plan"
	"github.com/ssmr/ssmr/planner/routine"
)

// routineState determines which state the statements of a running routine see. Each statement of a volatile routine
// sees the latest state. The statements of any other routine see the same state as the statement that called it.
type routineState struct {
	// caller is the view of the innermost running statement that calls routines. It is nil if there is none, and while
	// a volatile routine runs.
	caller *sharedView
	// inherits is true while a non-volatile routine of that statement runs.
	inherits bool
}

// sharedView holds the snapshot that a READ COMMITTED statement shares with its non-volatile routines.
type sharedView struct {
	snapshot *SharedSnapshot // nil until one of them reads a table
}

// EnterRoutine must be called before a routine runs statements in the transaction. Call leave when the routine has
// ended and its executions are closed.
func (t *Transaction) EnterRoutine(volatile bool) (leave func()) {
	routines := t.routines
	if !volatile {
		t.routines.inherits = routines.caller != nil
		return func() { t.routines = routines }
	}
	t.routines = routineState{}
	t.locks.kept = nil // the routine may come to rely on these locks, so the calling statement must not release them
	resume := t.readWriteSet.SuspendStatementSnapshot()
	return func() {
		resume()
		t.routines = routines
	}
}

// shareView makes the starting statement the one whose view non-volatile routines inherit, until end is called.
func (t *Transaction) shareView() (end func()) {
	outer, view := t.routines, &sharedView{}
	t.routines = routineState{caller: view}
	return func() {
		if t.routines = outer; view.snapshot != nil {
			view.snapshot.unref()
		}
	}
}

// runsRoutines reports whether the statement may run routines in its transaction.
func (e *Execution) runsRoutines() bool { return e.tx != nil && e.plan.Routines.Any() }

// inheritsView reports whether the statement belongs to a non-volatile routine, and must see its caller's state.
func (e *Execution) inheritsView() bool { return e.tx != nil && e.tx.routines.inherits }

// sharesSnapshot reports whether the statement must read the snapshot of a sharedView.
func (e *Execution) sharesSnapshot() bool {
	shares := e.inheritsView() || e.runsRoutines() && e.plan.Routines.Has(expr.Stable)
	return shares && e.tx.opts.ReadCommitted && len(e.plan.Tables) > 0
}

// useSharedSnapshot makes the statement read the snapshot of the current sharedView, and takes it if necessary.
func (sc *scanner) useSharedSnapshot(ctx context.Context) error {
	view := sc.e.tx.routines.caller
	if view.snapshot == nil {
		kept, err := sc.e.x.newSharedSnapshot(ctx)
		if err != nil {
			return err
		}
		kept.perStatement = true
		kept.users.Add(1)
		view.snapshot = kept
	}
	view.snapshot.users.Add(1)
	sc.snapshot = view.snapshot
	return nil
}

// beginWithRoutines is the variant of e.begin for a statement that runs routines. The statement's reads do not see
// the writes of its routines. All rows are computed here, so that no routine runs after Start has returned.
func (e *Execution) beginWithRoutines(ctx context.Context) error {
	if !e.inheritsView() {
		defer e.tx.readWriteSet.BeginStatementSnapshot()()
		switch e.plan.ExecutedPlan().Root.(type) {
		case *plan.Query, *plan.Insert, *plan.ModifyRows: // these switch to the latest state when they write
		default:
			e.tx.readWriteSet.ReadLatest()
		}
	}
	if err := e.executePlan(ctx); err != nil {
		return err
	}
	if rows := e.rows; rows != nil {
		var err error
		if e.rows, err = e.run.Materialize(ctx, rows); err != nil {
			return err
		}
	}
	return e.finishCTEs(ctx)
}

// MarkCommitted tells a statement that runs routines that its transaction has committed. Its rows remain readable.
func (e *Execution) MarkCommitted() { e.tx = nil }

// Failed reports whether the transaction can only be rolled back.
func (t *Transaction) Failed() bool { return t.failed != nil }

// callRoutine implements expr.Env.Routine.
func (e *Execution) callRoutine(x *expr.RoutineCall, args []datum.Datum) (datum.Datum, error) {
	c, err := NewCall(&e.env, e.catalog(), x, args)
	if err != nil {
		return datum.Datum{}, err
	}
	return e.settings.Routines.Call(e.env.Context(), c)
}

// callRoutineSet implements operator.Runtime.CallSet.
func (e *Execution) callRoutineSet(x *expr.RoutineCall, args []datum.Datum) (routine.Rows, error) {
	c, err := NewCall(&e.env, e.catalog(), x, args)
	if err != nil {
		return nil, err
	}
	return e.settings.Routines.CallSet(e.env.Context(), c)
}

// callAsOwner makes the functions in t's indexes, constraints and generated columns run as the owner of the table with
// the given OID, until restore is called. It is for work that the current role has not asked for by writing to t. The owner
// has chosen those functions, and could otherwise use the privileges of whoever maintains the table.
func (e *Execution) callAsOwner(table object.OID, t *catalog.Table) (restore func()) {
	calls := slices.Concat(t.RowRoutines(), t.IndexRoutines())
	if len(calls) == 0 || e.settings.Routines == nil {
		return func() {}
	}
	outer, settings := e.settings, *e.settings
	settings.Routines = ownerCaller{outer.Routines, e.catalog().Entry(table, catalog.TableClass).Owner, calls}
	e.settings = &settings
	return func() { e.settings = outer }
}

// ownerCaller runs certain functions as the owner of a table.
type ownerCaller struct {
	routine.Caller
	owner object.RoleID
	calls []*expr.RoutineCall
}

// Call implements routine.Caller.
func (o ownerCaller) Call(ctx context.Context, c *routine.Call) (datum.Datum, error) {
	if c.RunAs == 0 && slices.ContainsFunc(o.calls, func(x *expr.RoutineCall) bool { return object.OID(x.OID) == c.Routine.OID }) {
		c.RunAs = o.owner
	}
	return o.Caller.Call(ctx, c)
}

// writesRowByRow reports whether the statement must write each row before it computes the next one, because it calls a
// volatile function that may access tables. A set-returning function does not count, because it usually supplies all rows.
func (e *Execution) writesRowByRow(ctx context.Context) bool {
	if !e.plan.Routines.Has(expr.Volatile) || e.constraints.inTableRewrite {
		return false
	}
	snap := e.catalog()
	var called []*catalog.Routine
	for _, ref := range e.plan.Definitions {
		if d := snap.Definitions.Get(ref.OID); d != nil && d.Routine != nil {
			if r := d.Routine; r.Volatility == catalog.VolatileRoutine && !r.ReturnsSet && !r.Returns.Type.Is(catalog.TriggerType) {
				called = append(called, r)
			}
		}
	}
	return routine.MayAccessTables(ctx, snap, called)
}

// NewCall prepares to call a routine from an expression that env is evaluating.
func NewCall(env *expr.Env, snap *catalog.Snapshot, x *expr.RoutineCall, args []datum.Datum) (*routine.Call, error) {
	c := &routine.Call{Routine: snap.Definitions.Get(object.OID(x.OID)), Args: args, Returns: x.Typ.WithMod(-1), Columns: x.Columns, Collation: x.Collation}
	if c.Routine == nil || c.Routine.Routine == nil {
		return nil, pgerror.New(pgerror.UndefinedFunction, "function with OID %d does not exist", x.OID)
	}
	c.ArgTypes = make([]datum.Type, len(x.Args))
	for i, arg := range x.Args {
		c.ArgTypes[i] = arg.Type().WithMod(-1)
	}
	env.Yield() // the routine asks for time slices of its own
	return c, nil
}

// InitEnv prepares an environment in which a session evaluates expressions without an execution.
func (x *Executor) InitEnv(env *expr.Env, settings *Settings) {
	env.Format, env.Session, env.Rand = settings.Format, settings.Session, sqlfn.RandFrom(x.cfg.Rand)
	env.Reserve, env.TimeSlices = settings.Reserve, settings.TimeSlices
}

// RowBuffer stores rows, and spills those beyond work_mem to disk. Add all rows before reading the first one. It
// implements routine.Rows, and must be closed.
type RowBuffer struct {
	*operator.Buffer
	env  expr.Env
	held memory.Reservation
	run  operator.Runtime
}

// NewRowBuffer returns an empty buffer that is charged to the session of the settings.
func NewRowBuffer(ctx context.Context, settings *Settings) *RowBuffer {
	b := &RowBuffer{held: memory.Reservation{Account: settings.Memory}}
	b.env.Interrupt = ctx
	b.run = operator.Runtime{Env: &b.env, Held: &b.held, WorkMem: settings.workMem(), Disk: settings.Disk}
	b.Buffer = b.run.NewBuffer()
	return b
}

// Close releases the rows. It is idempotent.
func (b *RowBuffer) Close() {
	b.Buffer.Close()
	b.run.Close()
	b.held.Release()
}
