package calls

import (
	"context"
	"runtime"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/resource/timeslice"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/routines/plpgsql"
	"github.com/ssmr/ssmr/planner/routines/routine"
	"github.com/ssmr/ssmr/planner/session/planning"
	"github.com/ssmr/ssmr/planner/session/portals"
	"github.com/ssmr/ssmr/planner/session/prepared"
	"github.com/ssmr/ssmr/planner/session/sessionenv"
	"github.com/ssmr/ssmr/planner/session/txnblock"
	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
	"github.com/ssmr/ssmr/planner/sysviews/usage"
)

// Runner executes statements in the session's transaction.
type Runner interface {
	// Run executes a statement. It buffers the rows, unless they are locked as a cursor or a loop fetches them. If nonAtomic is
	// true, a CALL or DO may end the transaction.
	Run(ctx context.Context, st *prepared.Statement, nonAtomic bool, demand Demand) (*routine.Result, error)
	// RollbackTo executes ROLLBACK TO.
	RollbackTo(name string) error
	// ReleaseSavepoint executes RELEASE.
	ReleaseSavepoint(name string) error
	// EndTransaction commits or rolls back, and begins the next transaction. If chain is true, the modes are retained.
	EndTransaction(ctx context.Context, commit, chain bool) error
}

// Dependencies holds the parts of the node and of the session that routines use.
type Dependencies struct {
	Executor   *execute.Executor
	Workload   *usage.Workload
	TimeSlices *timeslice.Scheduler

	Runner   Runner
	Conn     *sessionenv.Connection
	Frame    *sessionenv.Frame
	Tx       *txnblock.Block
	Catalog  *sessionenv.Catalog
	Identity *sessionenv.Identity
	Roles    *sessionenv.Roles
	Names    *sessionenv.Names
	Settings *sessionenv.Settings
	Planner  *planning.Planner
	Portals  *portals.Set
}

// Stack runs the user-defined routines and DO blocks of a session. It implements routine.Caller.
type Stack struct {
	Dependencies
	top         *routineHost // the innermost running routine; nil if there is none
	cache       routineCache
	env         expr.Env    // evaluates the expressions that need no execution
	confinement Confinement // of the running statement
}

// NewStack returns an empty stack.
func NewStack(deps Dependencies) Stack {
	return Stack{Dependencies: deps, cache: newRoutineCache(deps.Conn.Memory)}
}

// ClearCache discards the cached bodies and plans, and releases their memory.
func (cs *Stack) ClearCache() { cs.cache.clear() }

// CachedBytes returns the memory that ClearCache would release.
func (cs *Stack) CachedBytes() int64 { return cs.cache.held.Bytes() }

// program is the parsed body of a routine, in any language.
type program interface {
	Call(ctx context.Context, host routine.Host, c *routine.Call) (datum.Datum, error)
	CallSet(ctx context.Context, host routine.Host, c *routine.Call, emit func(datum.Datum) error) error
}

// Call implements routine.Caller.
func (cs *Stack) Call(ctx context.Context, c *routine.Call) (result datum.Datum, err error) {
	if skipsCall(c) {
		return datum.Null, nil
	}
	err = cs.call(ctx, c, func(p program, h *routineHost) (err error) {
		if result, err = p.Call(ctx, h, c); err == nil {
			result, _, err = cs.Catalog.RefreshValue(ctx, result, c.Returns)
		}
		return err
	})
	if r := c.Routine.Routine; r.Returns.Type.Is(datum.Void) && r.Language != "sql" { // as in PostgreSQL, SQL returns NULL
		result = datum.NewText("")
	}
	if size := result.MemoryBytes(); err == nil && size > unreservedResultBytes {
		err = cs.Frame.Reserve(size)
	}
	return result, err
}

// CallProcedure runs the body of a CALL and returns its output arguments. nonAtomic is as in routine.Call.
func (cs *Stack) CallProcedure(ctx context.Context, procedure *expr.RoutineCall, args []datum.Datum, nonAtomic bool) (datum.Datum, error) {
	c, err := stmt.NewCall(&cs.env, cs.Catalog.Current(), procedure, args)
	if err != nil {
		return datum.Null, err
	}
	c.NonAtomic = nonAtomic
	return cs.Call(ctx, c)
}

// unreservedResultBytes is the size up to which a function's result needs no reservation. See sqlfn.Env.Reserve.
const unreservedResultBytes = 64 << 10

// CallSet implements routine.Caller.
func (cs *Stack) CallSet(ctx context.Context, c *routine.Call) (routine.Rows, error) {
	rows := stmt.NewRowBuffer(ctx, cs.Settings.Derived.Execution)
	if skipsCall(c) {
		return rows, nil
	}
	err := cs.call(ctx, c, func(p program, h *routineHost) error {
		return p.CallSet(ctx, h, c, func(v datum.Datum) error { return rows.Add(ctx, []datum.Datum{v}) })
	})
	if err != nil {
		rows.Close()
		return nil, err
	}
	return refreshedRows{rows, cs.Catalog, []datum.Type{c.Returns}}, nil
}

// skipsCall reports whether a STRICT function has a NULL argument.
func skipsCall(c *routine.Call) bool {
	for i := range c.Args {
		if c.Routine.Routine.Strict && c.Args[i].IsNull() {
			return true
		}
	}
	return false
}

// call passes a routine's program to body, with the routine's role and settings in effect.
func (cs *Stack) call(ctx context.Context, c *routine.Call, body func(program, *routineHost) error) error {
	r := c.Routine.Routine
	if cs.confinesRoutine(c) {
		return cs.confineRoutine(c, func() error { return cs.call(ctx, c, body) })
	}
	h := &routineHost{
		stack: cs, plans: &cs.cache, arguments: checkedArguments{call: c},
		trigger: c.Trigger, collation: c.Collation, readOnly: r.Volatility != catalog.VolatileRoutine,
	}
	h.nonAtomic = c.NonAtomic && r.Language == "plpgsql" && !r.SecurityDefiner && len(r.Settings) == 0
	if c.Trigger != nil {
		c.Trigger.Schema = cs.Catalog.Current().SchemaName(c.Trigger.Table.Schema)
	} else {
		cs.Workload.CountCall()
	}
	run := func() error {
		restore, err := cs.Settings.ApplyClauses(r.Settings)
		defer restore()
		if err != nil {
			return err
		}
		p, err := cs.cache.program(ctx, cs, c.Routine)
		if err != nil {
			return err
		}
		return body(p, h)
	}
	return cs.enter(ctx, h, func() error {
		if !r.SecurityDefiner {
			return run()
		}
		owner, exists := cs.Catalog.Current().OwnerOf(c.Routine.OID, catalog.RoutineClass)
		if !exists {
			return pgerror.New(pgerror.UndefinedFunction, "function with OID %d does not exist", c.Routine.OID)
		}
		return cs.Roles.RunAs(owner, sessionenv.SecurityDefiner, run)
	})
}

// Do runs a DO block. nonAtomic is as in routine.Call.
func (cs *Stack) Do(ctx context.Context, d *ast.Do, nonAtomic bool) error {
	parsed := memory.Reservation{Account: cs.Conn.Memory}
	defer parsed.Release()
	if err := parsed.Add(ctx, lexer.EstimateMemory(ctx, d.Source)); err != nil {
		return err
	}
	block, err := plpgsql.ParseBlock(ctx, d.Source)
	if err != nil {
		return err
	}
	plans := newRoutineCache(cs.Conn.Memory)
	defer plans.clear()
	h := &routineHost{stack: cs, plans: &plans, nonAtomic: nonAtomic}
	cs.Tx.Ensure()
	return cs.enter(ctx, h, func() error {
		if err := block.Check(ctx, h.ResolveType); err != nil {
			return err
		}
		return block.Run(ctx, h)
	})
}

// enter runs body as a new level of the stack, in a frame of its own. Its statements run as they would in an explicit
// transaction, so none of them can commit.
func (cs *Stack) enter(ctx context.Context, h *routineHost, body func() error) error {
	h.caller = cs.top
	if h.caller != nil {
		h.depth = h.caller.depth + 1
	}
	if err := checkStackDepth(h.depth); err != nil {
		return err
	}
	h.held.Account = cs.Conn.Memory
	h.steps.Interrupt = ctx
	h.steps.TimeSlices = cs.TimeSlices
	if err := h.held.Add(ctx, callBytes); err != nil {
		return err
	}
	inRoutine := cs.Tx.InRoutine
	cs.top = h
	cs.Tx.InRoutine = true
	cs.Frame.Push(ctx)
	defer func() {
		cs.Frame.Pop()
		cs.top = h.caller
		cs.Tx.InRoutine = inRoutine
		h.steps.Yield()
		h.held.Release()
		cs.Settings.ReportPostponed()
	}()
	if cs.Tx.Txn != nil {
		defer cs.Tx.Txn.Reads.EnterRoutine(!h.readOnly)()
	}
	err := h.exitError(body())
	if h.fatal == nil {
		err = cs.Catalog.Current().ResolveTypeNames(err)
	}
	return err
}

// Limits on recursion. A Go stack overflow would end the process, and one call can need any number of stack frames up
// to the limits on nested blocks and expressions. The frames are therefore counted too, at every few levels.
const (
	maxCallDepth       = 1000
	maxStackFrames     = 100_000
	stackCheckInterval = 8
	callBytes          = 16 << 10 // the memory charged for each level, mainly for its stack
)

func checkStackDepth(depth int) error {
	var pc [1]uintptr
	if depth < maxCallDepth && (depth%stackCheckInterval != stackCheckInterval-1 || runtime.Callers(maxStackFrames, pc[:]) == 0) {
		return nil
	}
	return pgerror.New("54001", "stack depth limit exceeded").
		WithHint("Functions and triggers can be nested at most %d levels deep, and less deeply if their expressions are complex.", maxCallDepth)
}

// ReadOnly reports whether the innermost routine is not volatile.
func (cs *Stack) ReadOnly() bool { return cs.top != nil && cs.top.readOnly }

// OpenTransition implements stmt.Settings.OpenTransition.
func (cs *Stack) OpenTransition(name string) (routine.Rows, error) {
	if cs.top != nil && cs.top.trigger != nil {
		for _, t := range cs.top.trigger.Transitions {
			if t.Name == name {
				rows, err := t.Open()
				return refreshedRows{rows, cs.Catalog, cs.top.trigger.RowType.Types}, err
			}
		}
	}
	return nil, pgerror.New(pgerror.UndefinedTable, "relation \"%s\" does not exist", name)
}

// evaluate computes an expression that has no subqueries, without an execution. It runs as the current role.
func (cs *Stack) evaluate(ctx context.Context, x expr.Expr, params []datum.Datum) (datum.Datum, error) {
	env := &cs.env
	if env.Session == nil {
		cs.Executor.InitEnv(env, cs.Settings.Derived.Execution)
		env.Routine = func(x *expr.RoutineCall, args []datum.Datum) (datum.Datum, error) { // for the constraints of domains
			if err := stmt.CheckExecute(cs.Identity.Actor(), x); err != nil {
				return datum.Null, err
			}
			c, err := stmt.NewCall(env, cs.Catalog.Current(), x, args)
			if err != nil {
				return datum.Null, err
			}
			return cs.Call(env.Context(), c)
		}
	}
	interrupt, outer := env.Interrupt, env.Params
	env.Interrupt = ctx
	env.Params = params
	env.Format = cs.Settings.Derived.Format
	v, err := x.Eval(env)
	if err == nil {
		err = env.Spend(1) // an interrupted comparison returns no error itself
	}
	env.Yield()
	env.LimitWork(0) // drops cached values
	env.Interrupt = interrupt
	env.Params = outer
	return v, cs.Catalog.Current().ResolveTypeNames(err)
}

// refreshedRows applies RefreshValues to the result of a set-returning function, or to a transition table.
type refreshedRows struct {
	routine.Rows
	catalog *sessionenv.Catalog
	types   []datum.Type
}

// Next implements routine.Rows.
func (r refreshedRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	row, ok, err := r.Rows.Next(ctx)
	if ok {
		row, err = r.catalog.RefreshValues(ctx, row, r.types)
	}
	return row, ok && err == nil, err
}
