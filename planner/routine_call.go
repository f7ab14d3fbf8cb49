package planner

import (
	"context"
	"runtime"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/dialect/lexer"
	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/plpgsql"
	"github.com/ssmr/ssmr/planner/routine"
)

// callStack runs the user-defined routines and DO blocks of a session. It implements routine.Caller.
type callStack struct {
	s     *Session
	top   *routineHost // the innermost running routine; nil if there is none
	cache routineCache
	env   expr.Env // evaluates the expressions that need no execution

	confinement    confinement // of the running statement
	unnamedCursors int         // the number of cursor names that were generated
	// contacted covers the statements that routines have run for the client's current statement.
	contacted contacts
}

// contacts describes the communication of several statements with partitions, for statement statistics.
type contacts struct {
	partitions int64 // the maximum of any statement
	rounds     int64 // the sum
}

func (c *contacts) add(e *execute.Execution) {
	if e != nil {
		partitions, rounds := e.PartitionsAndRounds()
		c.partitions, c.rounds = max(c.partitions, partitions), c.rounds+rounds
	}
}

// program is the parsed body of a routine, in any language.
type program interface {
	Call(ctx context.Context, host routine.Host, c *routine.Call) (datum.Datum, error)
	CallSet(ctx context.Context, host routine.Host, c *routine.Call, emit func(datum.Datum) error) error
}

// Call implements routine.Caller.
func (cs *callStack) Call(ctx context.Context, c *routine.Call) (result datum.Datum, err error) {
	if skipsCall(c) {
		return datum.Null, nil
	}
	err = cs.call(ctx, c, func(p program, h *routineHost) (err error) {
		if result, err = p.Call(ctx, h, c); err == nil {
			result, _, err = cs.s.catalog.refreshValue(ctx, result, c.Returns)
		}
		return err
	})
	if r := c.Routine.Routine; r.Returns.Type.Is(datum.Void) && r.Language != "sql" { // as in PostgreSQL, SQL returns NULL
		result = datum.NewText("")
	}
	if size := result.MemoryBytes(); err == nil && size > unreservedResultBytes {
		err = cs.s.frame.reserve(size)
	}
	return result, err
}

// unreservedResultBytes is the size up to which a function's result needs no reservation. See sqlfn.Env.Reserve.
const unreservedResultBytes = 64 << 10

// CallSet implements routine.Caller.
func (cs *callStack) CallSet(ctx context.Context, c *routine.Call) (routine.Rows, error) {
	rows := stmt.NewRowBuffer(ctx, cs.s.settings.derived.execution)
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
	return refreshedRows{rows, &cs.s.catalog, []datum.Type{c.Returns}}, nil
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
func (cs *callStack) call(ctx context.Context, c *routine.Call, body func(program, *routineHost) error) error {
	s, r := cs.s, c.Routine.Routine
	if s.confinesRoutine(c) {
		return s.confineRoutine(c, func() error { return cs.call(ctx, c, body) })
	}
	h := &routineHost{s: s, plans: &cs.cache, arguments: checkedArguments{call: c}, trigger: c.Trigger, collation: c.Collation, readOnly: r.Volatility != catalog.VolatileRoutine}
	h.nonAtomic = c.NonAtomic && r.Language == "plpgsql" && !r.SecurityDefiner && len(r.Settings) == 0
	if c.Trigger != nil {
		c.Trigger.Schema = s.catalog.current().SchemaName(c.Trigger.Table.Schema)
	} else {
		s.backend.workload.CountCall()
	}
	run := func() error {
		restore, err := s.settings.applyClauses(r.Settings)
		defer restore()
		if err != nil {
			return err
		}
		p, err := cs.cache.program(ctx, s, c.Routine)
		if err != nil {
			return err
		}
		return body(p, h)
	}
	return cs.enter(ctx, h, func() error {
		if !r.SecurityDefiner {
			return run()
		}
		owner, exists := s.catalog.current().OwnerOf(c.Routine.OID, catalog.RoutineClass)
		if !exists {
			return pgerror.New(pgerror.UndefinedFunction, "function with OID %d does not exist", c.Routine.OID)
		}
		return s.runAs(owner, securityDefiner, run)
	})
}

// do runs a DO block. nonAtomic is as in routine.Call.
func (cs *callStack) do(ctx context.Context, d *ast.Do, nonAtomic bool) error {
	parsed := memory.Reservation{Account: cs.s.conn.Memory}
	defer parsed.Release()
	if err := parsed.Add(ctx, lexer.EstimateMemory(ctx, d.Source)); err != nil {
		return err
	}
	block, err := plpgsql.ParseBlock(ctx, d.Source)
	if err != nil {
		return err
	}
	plans := newRoutineCache(cs.s.conn.Memory)
	defer plans.clear()
	h := &routineHost{s: cs.s, plans: &plans, nonAtomic: nonAtomic}
	cs.s.tx.ensure()
	return cs.enter(ctx, h, func() error {
		if err := block.Check(ctx, h.ResolveType); err != nil {
			return err
		}
		return block.Run(ctx, h)
	})
}

// enter runs body as a new level of the stack, in a frame of its own. Its statements run as they would in an explicit
// transaction, so none of them can commit.
func (cs *callStack) enter(ctx context.Context, h *routineHost, body func() error) error {
	s := cs.s
	if h.caller = cs.top; h.caller != nil {
		h.depth = h.caller.depth + 1
	}
	if err := checkStackDepth(h.depth); err != nil {
		return err
	}
	h.held.Account, h.steps.Interrupt, h.steps.TimeSlices = s.conn.Memory, ctx, s.backend.cfg.TimeSlices
	if err := h.held.Add(ctx, callBytes); err != nil {
		return err
	}
	inRoutine := s.tx.inRoutine
	cs.top, s.tx.inRoutine = h, true
	s.frame.push(ctx)
	defer func() {
		s.frame.pop()
		cs.top, s.tx.inRoutine = h.caller, inRoutine
		h.steps.Yield()
		h.held.Release()
		s.settings.reportPostponed()
	}()
	if s.tx.txn != nil {
		defer s.tx.txn.Reads.EnterRoutine(!h.readOnly)()
	}
	err := h.exitError(body())
	if h.fatal == nil {
		err = s.catalog.current().ResolveTypeNames(err)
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

// readOnly reports whether the innermost routine is not volatile.
func (cs *callStack) readOnly() bool { return cs.top != nil && cs.top.readOnly }

// openTransition implements stmt.Settings.OpenTransition.
func (cs *callStack) openTransition(name string) (routine.Rows, error) {
	if cs.top != nil && cs.top.trigger != nil {
		for _, t := range cs.top.trigger.Transitions {
			if t.Name == name {
				rows, err := t.Open()
				return refreshedRows{rows, &cs.s.catalog, cs.top.trigger.RowType.Types}, err
			}
		}
	}
	return nil, pgerror.New(pgerror.UndefinedTable, "relation \"%s\" does not exist", name)
}

// evaluate computes an expression that has no subqueries, without an execution. It runs as the current role.
func (cs *callStack) evaluate(ctx context.Context, x expr.Expr, params []datum.Datum) (datum.Datum, error) {
	env, s := &cs.env, cs.s
	if env.Session == nil {
		s.backend.deps.Executor.InitEnv(env, s.settings.derived.execution)
		env.Routine = func(x *expr.RoutineCall, args []datum.Datum) (datum.Datum, error) { // for the constraints of domains
			if err := stmt.CheckExecute(s.identity.actor(), x); err != nil {
				return datum.Null, err
			}
			c, err := stmt.NewCall(env, s.catalog.current(), x, args)
			if err != nil {
				return datum.Null, err
			}
			return cs.Call(env.Context(), c)
		}
	}
	interrupt, outer := env.Interrupt, env.Params
	env.Interrupt, env.Params, env.Format = ctx, params, s.settings.derived.format
	v, err := x.Eval(env)
	if err == nil {
		err = env.Spend(1) // an interrupted comparison returns no error itself
	}
	env.Yield()
	env.LimitWork(0) // drops cached values
	env.Interrupt, env.Params = interrupt, outer
	return v, s.catalog.current().ResolveTypeNames(err)
}
