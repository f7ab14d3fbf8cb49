package operator

import (
	"context"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/memory"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// Memory bounds what one operator keeps by work_mem, and takes it from the execution's.
type Memory struct {
	what  string
	limit int64
	used  int64
	most  int64 // that was used
	disk  bool  // what does not fit can go there
	held  *memory.Hold
}

// smallMemory is what an operator may always wait for, where other sessions leave little: it does
// not go to disk with less.
const smallMemory = 256 << 10

// Fits takes bytes for what is to be kept, or reports that what is kept has to go to disk first. Where there
// is none that is an error.
func (m *Memory) Fits(ctx context.Context, n int64) (bool, error) {
	if !m.disk {
		return true, m.Take(ctx, n)
	}
	switch {
	case m.used+n > m.limit:
		return false, nil
	case m.held.Offer(n):
		m.count(n)
		return true, nil
	case m.used >= smallMemory:
		return false, nil
	}
	return true, m.hold(ctx, n)
}

// Take counts what is kept from now on, or no more where n is negative.
func (m *Memory) Take(ctx context.Context, n int64) error {
	if m.used+n > m.limit {
		return errMemory(m.what, m.limit)
	}
	return m.hold(ctx, n)
}

// Need takes what has to be in memory, also beyond work_mem where there is a disk for all else. A negative n gives back.
func (m *Memory) Need(ctx context.Context, n int64) error {
	if !m.disk {
		return m.Take(ctx, n)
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
	m.most = max(m.most, m.used)
}

// Release gives back what the operator keeps: at its end, or where it starts over.
func (m *Memory) Release() {
	_ = m.held.Add(context.Background(), -m.used) // what is given back is not refused
	m.used = 0
}

// rowValues counts what expressions have made for the row that an operator has given out, until it makes the next one. Meanwhile
// other operators go on, or other statements where it is a cursor's.
type rowValues struct {
	run   *Runtime
	bytes int64 // of the execution's
}

// keep takes over what was made since Runtime.Values was released.
func (v *rowValues) keep() {
	if made := v.run.Values; made != nil && made.Bytes() > 0 {
		v.bytes += made.Bytes()
		v.run.Held.TakeOver(made)
	}
}

// fewBytes are not counted: an operator takes as much itself.
const fewBytes = 1 << 10

// hold counts what was made without asking.
func (v *rowValues) hold(bytes int64) error {
	if bytes <= fewBytes {
		return nil
	}
	err := v.run.Held.Add(v.run.Context(), bytes)
	if err == nil {
		v.bytes += bytes
	}
	return err
}

// eval evaluates expressions into the room of the last row, and keeps the values.
func (v *rowValues) eval(exprs []expr.Expr, room []datum.Datum) ([]datum.Datum, error) {
	row, err := v.run.Env.AppendValues(room[:0], exprs)
	if err == nil {
		err = v.hold(expr.SmallBytes(exprs, row))
	}
	v.keep()
	return row, err
}

// release gives back what is kept.
func (v *rowValues) release() {
	if v.bytes > 0 {
		_ = v.run.Held.Add(context.Background(), -v.bytes) // what is given back is not refused
		v.bytes = 0
	}
}

// made is how much expressions have made since Values was released; forget gives back what they have made beyond that, where
// it is garbage.
func (r *Runtime) made() int64 {
	if r.Values == nil {
		return 0
	}
	return r.Values.Bytes()
}

func (r *Runtime) forget(made int64) {
	if r.made() > made {
		_ = r.Values.Set(context.Background(), made) // what is given back is not refused
	}
}

// room is the row that an operator gives out. It is held while the operator is open: a short statement
// can have a thousand of them, each with a thousand columns.
type room struct {
	row    []datum.Datum
	memory Memory
}

func (r *Runtime) room(width int) (room, error) {
	out := room{memory: r.Memory("A row")}
	if ctx := r.Context(); ctx.Err() != nil {
		return out, context.Cause(ctx)
	}
	if err := out.memory.Take(r.Context(), int64(width)*datum.SlotBytes); err != nil {
		return out, err
	}
	out.row = make([]datum.Datum, width)
	return out, nil
}

// Context is that of the execution, for what is not given one.
func (r *Runtime) Context() context.Context { return r.Env.Context() }

func errMemory(what string, limit int64) *pgerror.Error {
	return pgerror.New(pgerror.OutOfMemory, "out of memory").
		WithDetail("%s would need more than work_mem (%d kB).", what, limit/1024).
		WithHint("Raise the setting work_mem (at most to limits.sort-memory of the server's configuration), or have less returned.")
}
