package operator

import (
	"context"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// RowWork is the cost of handling one row, excluding its expressions, in the units of expr.Env.Spend.
const RowWork = 256

// bufferWork returns the cost of buffering a row, in the units of expr.Env.Spend.
func bufferWork(row []datum.Datum) int64 { return RowWork + int64(len(row))*datum.SlotBytes }

// valuesRows evaluates rows of expressions.
type valuesRows struct {
	run    *Runtime
	values rowMemory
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

// filterRows returns the input rows for which a condition is true.
type filterRows struct {
	env    *expr.Env
	values *memory.Reservation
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
		pass, err := expr.EvalFilter(r.cond, r.env)
		if err != nil {
			return nil, false, err
		}
		if pass {
			return row, true, nil
		}
		if err := r.env.Spend(RowWork); err != nil {
			return nil, false, err
		}
	}
}

func (r *filterRows) Close() { r.input.Close() }

// oneTimeFilterRows evaluates a condition when the first row is requested, and opens its input only if it is true.
type oneTimeFilterRows struct {
	run   *Runtime
	plan  *plan.Filter
	input Rows // nil until the condition has been evaluated
}

func (r *oneTimeFilterRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	if r.input == nil {
		r.input = EmptyRows{}
		if pass, err := r.run.accepts(r.plan.Cond, nil); !pass {
			return nil, false, err
		}
		input, err := r.run.Open(r.plan.Input)
		if err != nil {
			return nil, false, err
		}
		r.input = input
	}
	return r.input.Next(ctx)
}

func (r *oneTimeFilterRows) Close() {
	if r.input != nil {
		r.input.Close()
	}
	r.input = EmptyRows{}
}

// CheckCancel returns the cause if ctx is done. It is for loops that may never block.
func CheckCancel(ctx context.Context) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return nil
}

// projectRows evaluates a list of expressions for each input row.
type projectRows struct {
	run    *Runtime
	values rowMemory
	input  Rows
	exprs  []expr.Expr
	output outputRow
}

func (r *Runtime) openProject(s *plan.Project) (Rows, error) {
	input, err := r.Open(s.Input)
	if err != nil {
		return nil, err
	}
	out, err := r.newOutputRow(len(s.Exprs))
	if err != nil {
		input.Close()
		return nil, err
	}
	return &projectRows{run: r, values: rowMemory{run: r}, input: input, exprs: s.Exprs, output: out}, nil
}

func (r *projectRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	r.values.release()
	r.run.Values.Release()
	row, ok, err := r.input.Next(ctx)
	if !ok {
		return nil, false, err
	}
	r.run.Env.Row = row
	row, err = r.values.eval(r.exprs, r.output.row)
	return row, err == nil, err
}

func (r *projectRows) Close() {
	r.input.Close()
	r.output.memory.Release()
	r.values.release()
}

// TrimColumns returns a stream with only the leading columns of each input row.
func TrimColumns(input Rows, columns int) Rows { return &trimRows{input, columns} }

// trimRows returns only the leading columns of each input row.
type trimRows struct {
	input   Rows
	columns int
}

func (r *trimRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	row, ok, err := r.input.Next(ctx)
	if !ok {
		return nil, false, err
	}
	return row[:r.columns], true, nil
}

// DecodeInPlace implements InPlaceDecoder.
func (r *trimRows) DecodeInPlace() { AllowInPlaceDecoding(r.input) }

func (r *trimRows) Close() { r.input.Close() }

// limitRows implements OFFSET and LIMIT. It closes its input as early as possible.
type limitRows struct {
	input       Rows
	skip, count int64 // a negative count means no limit
	ended       bool

	env  *expr.Env
	ties []command.SortKey // sort keys for WITH TIES, or nil
	last []datum.Datum     // last row within the limit, for WITH TIES
}

// First returns the first n rows of input.
func First(input Rows, n int64) Rows { return &limitRows{input: input, count: n} }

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

// end closes the input early. The caller must no longer be using the last row returned.
func (r *limitRows) end() {
	if !r.ended {
		r.ended = true
		r.input.Close()
	}
}

func (r *limitRows) Close() { r.input.Close() }

// HashRow returns a hash that is the same for equal rows.
func HashRow(env *expr.Env, row []datum.Datum) uint64 {
	h := uint64(0x9ae16a3b2f90404f)
	for i := range row {
		h = env.Hash(h, row[i])
	}
	return h
}

// EqualRows reports whether the values of a equal the first values of b. NULL equals NULL.
func EqualRows(env *expr.Env, a, b []datum.Datum) bool {
	for i := range a {
		if !env.Equal(a[i], b[i]) {
			return false
		}
	}
	return true
}
