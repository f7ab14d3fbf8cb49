package program

import (
	"cmp"
	"context"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// The limits of one execution. command.LocalState limits the objects that it reads.
const (
	maxRows  = 1 << 15 // rows that are buffered, joined or pulled from an operator
	maxBytes = 4 << 20 // memory of the buffered rows, unless work_mem is less
	// chargeBytes is how much memory is used between two reservations.
	chargeBytes = 32 << 10
)

// Tables reads the tables of one execution.
type Tables interface {
	// Read selects the objects of a scan, and executes the request for them. The caller needs only the first limit rows in the
	// order of the scan, or all rows if limit is negative.
	Read(s *plan.Scan, request *command.LocalScan, limit int64) error
}

// A step computes the rows of a stage, and passes them to the sink that it was compiled with. It may run many times in an execution.
// It resets its state first, because an error may have ended the previous run.
type step func() error

// A sink consumes a row, which may have extra columns. The slice is valid only during the call, but its values stay valid.
type sink func(row []datum.Datum) error

// Program is a compiled query. It serves one execution at a time, and is that execution's result.
type Program struct {
	pool   *Pool
	root   step
	result buffer
	at     int                   // the next row of result
	inputs map[plan.Stage]*input // the stages that operators have opened

	execution
}

// execution is the state of one call of Run.
type execution struct {
	run                           *operator.Runtime
	env                           *expr.Env
	tables                        Tables
	rowsLeft                      int
	bytesLeft, uncharged, charged int64
	failure                       error // see Open
}

// Run computes the result. After an error, the caller must reset the runtime and execute the plan without a program.
func (p *Program) Run(run *operator.Runtime, tables Tables) error {
	p.execution = execution{run: run, env: run.Env, tables: tables, rowsLeft: maxRows, bytesLeft: min(maxBytes, run.WorkMem)}
	p.at = 0
	run.Program = p
	err := p.root()
	err = cmp.Or(err, p.failure, p.env.Spend(1)) // an interrupted comparison returns no error itself
	run.Program, p.env.Row = nil, nil
	p.env.Yield()
	run.Values.Release()
	if err != nil {
		_ = run.Held.Add(context.Background(), -p.charged) // releasing memory cannot fail
	}
	p.execution = execution{}
	p.pool.record(err != nil)
	return err
}

// Next implements operator.Rows.
func (p *Program) Next(context.Context) ([]datum.Datum, bool, error) {
	if p.at == p.result.rows {
		return nil, false, nil
	}
	p.at++
	return p.result.row(p.at - 1), true, nil
}

// Close returns the program to its pool. Unlike the method of operator.Rows, it must be called only once.
func (p *Program) Close() {
	p.result.reset()
	p.pool.idle.Put(p)
}

// spend accounts for the work on one row.
func (p *Program) spend() error {
	if p.rowsLeft--; p.rowsLeft < 0 {
		return command.ErrDeclined
	}
	return p.env.Spend(operator.RowWork)
}

// hold accounts for memory, which stays charged until the statement ends.
func (p *Program) hold(bytes int64) error {
	if p.bytesLeft -= bytes; p.bytesLeft < 0 {
		return command.ErrDeclined
	}
	if p.uncharged += bytes; p.uncharged < chargeBytes {
		return nil
	}
	if !p.run.Held.TrySpillable(p.uncharged) {
		return command.ErrDeclined
	}
	p.charged += p.uncharged
	p.uncharged = 0
	return nil
}

// buffer holds rows of one width.
type buffer struct {
	width, rows int
	values      []datum.Datum
}

func (b *buffer) row(i int) []datum.Datum { return b.values[i*b.width : (i+1)*b.width : (i+1)*b.width] }

func (b *buffer) reset() {
	clear(b.values)
	b.values, b.rows = b.values[:0], 0
}

// add appends a row to b. It consists of the values of key, followed by the first values of rest.
func (p *Program) add(b *buffer, key, rest []datum.Datum) error {
	b.values = append(append(b.values, key...), rest[:b.width-len(key)]...)
	b.rows++
	return cmp.Or(p.spend(), p.hold(operator.RowBytes(b.row(b.rows-1))))
}

// into returns a sink that appends to b.
func (p *Program) into(b *buffer) sink {
	return func(row []datum.Datum) error { return p.add(b, nil, row) }
}

// eval evaluates expressions on a row, and overwrites the previous values in dst.
func (p *Program) eval(dst []datum.Datum, list []expr.Expr, row []datum.Datum) ([]datum.Datum, error) {
	p.env.Row = row
	return p.env.AppendValues(dst[:0], list)
}

// holds reports whether a condition, which may be nil, is true for a row.
func (p *Program) holds(cond expr.Expr, row []datum.Datum) (bool, error) {
	if cond == nil {
		return true, nil
	}
	p.env.Row = row
	return expr.EvalFilter(cond, p.env)
}
