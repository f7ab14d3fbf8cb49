package sessionenv

import (
	"context"
	"time"

	"github.com/ssmr/ssmr/internal/observe/waits"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/session/prepared"
)

// Frame holds the session state that belongs to the currently executing statement. The session's
// components and executions hold pointers to the session's one frame. When a statement calls a routine, Push moves
// the contents aside, and the statements of the routine use the frame in turn. The substatements of a compound
// statement share its frame.
type Frame struct {
	Ctx    context.Context // context of the current call, for functions such as pg_sleep and nextval; nil between calls
	Began  time.Time       // start time of the current call
	Alone  bool            // the statement is the only one in its implicit transaction
	InStep bool            // the statement will be recorded as a replay step
	// Effects points to the side effects of the statement that is currently computing rows. It is nil if no
	// statement is computing rows. Each execution owns its Effects, so a suspended portal keeps them
	// between calls.
	Effects *Effects
	Plan    *plan.Plan // of the statement that Effects belongs to; may be nil
	// Starting is the statement whose execution is being started. It is nil at other times.
	Starting *prepared.Statement
	Outer    *Frame // the frame of the statement that called the running routine; nil outside routines
	// hasOwnTenant means that the running routine has a SET clause for the tenant, so its callers keep theirs.
	hasOwnTenant bool

	PlanningMemory   memory.Reservation // memory for parsing and planning the statement
	PlanGrowthMemory memory.Reservation // additional memory that binding the statement needed
	ValueMemory      memory.Reservation // memory for the values that expressions computed for the current row
}

// Push sets the state of the current statement aside until Pop is called. In the meantime, other statements neither
// release its memory nor run as their own transaction. Side effects still count as those of the current statement.
func (f *Frame) Push(ctx context.Context) {
	outer, empty := *f, memory.Reservation{Account: f.ValueMemory.Account}
	*f = Frame{
		Ctx: ctx, Began: f.Began, Effects: f.Effects, Outer: &outer,
		PlanningMemory: empty, PlanGrowthMemory: empty, ValueMemory: empty,
	}
}

// Pop releases the frame's memory, and restores the state that Push has set aside.
func (f *Frame) Pop() {
	f.ReleaseMemory()
	*f = *f.Outer
}

// Compute makes p the statement that is computing rows, until leave is called.
func (f *Frame) Compute(p *plan.Plan, effects *Effects) (leave func()) {
	outerPlan, outerEffects := f.Plan, f.Effects
	f.Plan, f.Effects = p, effects
	return func() { f.Plan, f.Effects = outerPlan, outerEffects }
}

// checkTenantChange fails if a running statement would expect a change of the tenant to confine it.
func (f *Frame) checkTenantChange() error {
	for ; f != nil; f = f.Outer {
		if f.Plan != nil && f.Plan.FixesTenantFor != nil {
			return pgerror.NotSupported("setting %s in a statement that uses table %q", plan.TenantSetting, f.Plan.FixesTenantFor.Name).
				WithDetail("The setting does not confine the statement that changes it.").
				WithHint("Set it in an earlier statement of the transaction. If only a function needs it, give that function a SET clause for it.")
		}
		if f.hasOwnTenant {
			break
		}
	}
	return nil
}

// StatementTime returns the start time of the statement in microseconds.
func (f *Frame) StatementTime() int64 { return datum.Micros(f.Began) }

// ReleaseMemory releases all memory of the statement.
func (f *Frame) ReleaseMemory() {
	f.PlanningMemory.Release()
	f.PlanGrowthMemory.Release()
	f.ValueMemory.Release()
}

// Reserve reserves memory for a value that an expression is about to create.
func (f *Frame) Reserve(bytes int64) error {
	ctx := f.Ctx
	if ctx == nil {
		ctx = context.Background()
	}
	return f.ValueMemory.Add(ctx, bytes)
}

// Sleep implements pg_sleep.
func (f *Frame) Sleep(seconds float64) error {
	if seconds <= 0 || f.Ctx == nil {
		return nil
	}
	defer waits.Begin(f.Ctx, waits.Sleep).End()
	return interrupt.Sleep(f.Ctx, time.Duration(min(seconds, 1e9)*float64(time.Second)))
}
