package operator

import (
	"context"

	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// Memory is one operator's memory account. It enforces work_mem and charges the execution's memory.
type Memory struct {
	what     string
	limit    int64
	used     int64
	peak     int64 // the maximum that used has reached
	canSpill bool  // data that does not fit can spill to disk
	held     *memory.Reservation
}

// minSpillBytes applies when memory is short although an operator is still within work_mem, for example because
// other sessions use most of it. An operator that holds at least this many bytes spills. One that holds fewer waits
// for memory instead.
const minSpillBytes = 256 << 10

// TryReserve reserves n bytes, or returns false if the operator must spill first. If spilling is disabled,
// exceeding work_mem is an error.
func (m *Memory) TryReserve(ctx context.Context, n int64) (bool, error) {
	if !m.canSpill {
		return true, m.ReserveWithinLimit(ctx, n)
	}
	switch {
	case m.used+n > m.limit:
		return false, nil
	case m.held.TrySpillable(n):
		m.count(n)
		return true, nil
	case m.used >= minSpillBytes:
		return false, nil
	}
	return true, m.hold(ctx, n)
}

// ReserveWithinLimit reserves n bytes and fails if that exceeds work_mem. A negative n releases memory.
func (m *Memory) ReserveWithinLimit(ctx context.Context, n int64) error {
	if m.used+n > m.limit {
		return errMemory(m.what, m.limit)
	}
	return m.hold(ctx, n)
}

// Reserve reserves n bytes for data that must stay in memory. It may exceed work_mem if spilling is enabled. A
// negative n releases memory.
func (m *Memory) Reserve(ctx context.Context, n int64) error {
	if !m.canSpill {
		return m.ReserveWithinLimit(ctx, n)
	}
	return m.hold(ctx, n)
}

func (m *Memory) hold(ctx context.Context, n int64) error {
	err := m.held.Add(ctx, n)
	if err == nil {
		m.count(n)
	}
	return err
}

func (m *Memory) count(n int64) {
	m.used += n
	m.peak = max(m.peak, m.used)
}

// Release releases all of the operator's memory, when it closes or starts a new batch.
func (m *Memory) Release() {
	_ = m.held.Add(context.Background(), -m.used) // releasing cannot fail
	m.used = 0
}

// rowMemory accounts for the values that expressions allocated for an operator's current output row. The charge
// lasts until the operator produces its next row. Other operators run in that time, and so do other statements if
// the row belongs to a cursor.
type rowMemory struct {
	run   *Runtime
	bytes int64 // charged to Runtime.Held
}

// keep takes over the charge for the values allocated since Runtime.Values was last released.
func (v *rowMemory) keep() {
	if made := v.run.Values; made != nil && made.Bytes() > 0 {
		v.bytes += made.Bytes()
		v.run.Held.TakeOver(made)
	}
}

// maxUnchargedBytes is the size up to which rowMemory.hold does not charge a row's values. Such a row is no larger
// than the operator's own state.
const maxUnchargedBytes = 1 << 10

// hold charges values that were allocated without reserving memory first.
func (v *rowMemory) hold(bytes int64) error {
	if bytes <= maxUnchargedBytes {
		return nil
	}
	err := v.run.Held.Add(v.run.Context(), bytes)
	if err == nil {
		v.bytes += bytes
	}
	return err
}

// eval evaluates exprs into buf, overwriting the previous row, and charges the values.
func (v *rowMemory) eval(exprs []expr.Expr, buf []datum.Datum) ([]datum.Datum, error) {
	row, err := v.run.Env.AppendValues(buf[:0], exprs)
	if err == nil {
		err = v.hold(expr.UnreservedBytes(exprs, row))
	}
	v.keep()
	return row, err
}

// release releases the charge for the current row.
func (v *rowMemory) release() {
	if v.bytes > 0 {
		_ = v.run.Held.Add(context.Background(), -v.bytes) // releasing cannot fail
		v.bytes = 0
	}
}

// valueBytes returns the bytes that expressions have allocated since Values was last released. Pass the result to
// releaseValuesTo once the values allocated after that point have become garbage.
func (r *Runtime) valueBytes() int64 {
	if r.Values == nil {
		return 0
	}
	return r.Values.Bytes()
}

func (r *Runtime) releaseValuesTo(made int64) {
	if r.valueBytes() > made {
		_ = r.Values.Set(context.Background(), made) // releasing cannot fail
	}
}

// outputRow is an operator's reusable output row. It is charged while the operator is open, because a short
// statement can have a thousand operators with a thousand columns each.
type outputRow struct {
	row    []datum.Datum
	memory Memory
}

func (r *Runtime) newOutputRow(width int) (outputRow, error) {
	out := outputRow{memory: Memory{what: "A row", limit: r.WorkMem, held: r.Held}}
	if ctx := r.Context(); ctx.Err() != nil {
		return out, context.Cause(ctx)
	}
	if err := out.memory.ReserveWithinLimit(r.Context(), int64(width)*datum.SlotBytes); err != nil {
		return out, err
	}
	out.row = make([]datum.Datum, width)
	return out, nil
}

// Context returns the execution's context, for code that has no context parameter.
func (r *Runtime) Context() context.Context { return r.Env.Context() }

func errMemory(what string, limit int64) *pgerror.Error {
	return pgerror.New(pgerror.OutOfMemory, "out of memory").
		WithDetail("%s would need more than work_mem (%d kB).", what, limit/1024).
		WithHint("Increase work_mem (up to limits.sort-memory in the server's configuration), or make the query return less data.")
}
