package operator

import (
	"context"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/memory"
	"github.com/ssmr/ssmr/planner/plan"
)

// rowWork is what it costs to handle a row, beside the expressions over it, in the units of
// expr.Env.Spend.
const rowWork = 256

// workOf is what it costs to keep a row.
func workOf(row []datum.Datum) int64 { return rowWork + int64(len(row))*datum.SlotBytes }

// valuesRows evaluates rows of expressions.
type valuesRows struct {
	run    *Runtime
	values rowValues
	rows   [][]expr.Expr
	row    []datum.Datum
}

func (r *valuesRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	if r.values.release(); len(r.rows) == 0 {
		return nil, false, nil
	}
	if len(r.rows)%256 == 0 && ctx.Err() != nil {
		return nil, false, context.Cause(ctx)
	}
	r.run.Values.Release()
	r.run.Env.Row = nil
	var err error
	r.row, err = r.values.eval(r.rows[0], r.row)
	r.rows = r.rows[1:]
	return r.row, err == nil, err
}

func (r *valuesRows) Close() {
	r.rows, r.row = nil, nil
	r.values.release()
}

// filterRows lets rows pass for which a condition is true.
type filterRows struct {
	env    *expr.Env
	values *memory.Hold
	input  Rows
	cond   expr.Expr
}

func (r *filterRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	for {
		r.values.Release()
		row, ok, err := r.input.Next(ctx)
		if !ok {
			return nil, false, err
		}
		r.env.Row = row
		pass, err := expr.Holds(r.cond, r.env)
		if err != nil {
			return nil, false, err
		}
		if pass {
			return row, true, nil
		}
		if err := r.env.Spend(rowWork); err != nil {
			return nil, false, err
		}
	}
}

func (r *filterRows) Close() { r.input.Close() }

// Alive fails when ctx has ended: for loops that may not wait for anything.
func Alive(ctx context.Context) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return nil
}

// projectRows computes new rows.
type projectRows struct {
	run    *Runtime
	values rowValues
	input  Rows
	exprs  []expr.Expr
	room   room
}

func (r *Runtime) openProject(s *plan.Project) (Rows, error) {
	input, err := r.Open(s.Input)
	if err != nil {
		return nil, err
	}
	out, err := r.room(len(s.Exprs))
	if err != nil {
		input.Close()
		return nil, err
	}
	return &projectRows{run: r, values: rowValues{run: r}, input: input, exprs: s.Exprs, room: out}, nil
}

func (r *projectRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	r.values.release()
	r.run.Values.Release()
	row, ok, err := r.input.Next(ctx)
	if !ok {
		return nil, false, err
	}
	r.run.Env.Row = row
	row, err = r.values.eval(r.exprs, r.room.row)
	return row, err == nil, err
}

func (r *projectRows) Close() {
	r.input.Close()
	r.room.memory.Release()
	r.values.release()
}

// Cut passes the first columns of each row.
func Cut(input Rows, columns int) Rows { return &cutRows{input, columns} }

// cutRows passes the first columns of each row.
type cutRows struct {
	input   Rows
	columns int
}

func (r *cutRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	row, ok, err := r.input.Next(ctx)
	if !ok {
		return nil, false, err
	}
	return row[:r.columns], true, nil
}

func (r *cutRows) Close() { r.input.Close() }

// limitRows skips rows and passes a number of them; it ends its input as soon as
// it can.
type limitRows struct {
	input       Rows
	skip, count int64 // count < 0: all
	ended       bool

	env  *expr.Env
	ties []command.Order // of WITH TIES; nil: none
	last []datum.Datum   // the last row that count has passed; what it ties with follows
}

func (r *limitRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	if r.ended || r.count == 0 && r.last == nil {
		r.end()
		return nil, false, nil
	}
	for ; r.skip > 0; r.skip-- {
		if _, ok, err := r.input.Next(ctx); !ok {
			r.ended = true
			return nil, false, err
		}
	}
	row, ok, err := r.input.Next(ctx)
	if !ok {
		r.ended = true
		return nil, false, err
	}
	switch {
	case r.last != nil:
		if compareBy(r.env.Compare, r.last, row, r.ties) != 0 {
			r.last = nil
			r.end()
			return nil, false, nil
		}
	case r.count > 0:
		if r.count--; r.count == 0 && r.ties != nil {
			r.last = Clone(row)
		}
	}
	return row, true, nil
}

// end closes the input early. The row that was given out last is not used any
// more then.
func (r *limitRows) end() {
	if !r.ended {
		r.ended = true
		r.input.Close()
	}
}

func (r *limitRows) Close() { r.input.Close() }

func hashRow(env *expr.Env, row []datum.Datum) uint64 {
	h := uint64(0x9ae16a3b2f90404f)
	for i := range row {
		h = env.Hash(h, row[i])
	}
	return h
}

func equalRows(env *expr.Env, a, b []datum.Datum) bool {
	for i := range a {
		if !env.Equal(a[i], b[i]) {
			return false
		}
	}
	return true
}
