package program

import (
	"cmp"
	"context"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// This file connects the steps, which push rows, with the operators, which pull them.

// input is a compiled stage that an operator reads.
type input struct {
	step step
	rows buffer
}

// Open implements operator.Program.
func (p *Program) Open(s plan.Stage) (_ operator.Rows, compiled bool, _ error) {
	if !isCompiled(s) {
		return nil, false, nil
	}
	rows, err := p.Compute(s)
	return rows, true, err
}

// Compute returns all rows of a compiled stage, or of a scan that an operator reads in batches.
func (p *Program) Compute(s plan.Stage) (operator.Rows, error) {
	in := p.inputs[s]
	if in == nil {
		in = new(input)
		in.step = p.compileOwn(s, p.into(&in.rows))
		if p.inputs == nil {
			p.inputs = make(map[plan.Stage]*input)
		}
		p.inputs[s] = in
	}
	in.rows = buffer{width: s.Width()}
	err := in.step()
	rows := &bufferRows{buffer: in.rows} // the operator may open the stage again before it has read these
	in.rows = buffer{}
	// Some callers ignore an error, such as those that compute key ranges from a subquery. The program must decline anyway.
	p.failure = cmp.Or(p.failure, err)
	return rows, err
}

// bufferRows returns the rows of a buffer.
type bufferRows struct {
	buffer
	at int
}

// Next implements operator.Rows.
func (r *bufferRows) Next(context.Context) ([]datum.Datum, bool, error) {
	if r.at >= r.rows {
		return nil, false, nil
	}
	r.at++
	return r.row(r.at - 1), true, nil
}

// Close implements operator.Rows.
func (r *bufferRows) Close() { r.buffer = buffer{} }

// pull compiles a stage that an operator computes.
func (p *Program) pull(s plan.Stage, out sink) step {
	return func() error {
		rows, err := p.run.Open(s)
		if err != nil {
			return err
		}
		return p.drain(rows, out)
	}
}

// drain passes the rows of an operator to out, and closes the operator.
func (p *Program) drain(rows operator.Rows, out sink) error {
	defer rows.Close()
	for ctx := p.run.Context(); ; {
		p.run.Values.Release()
		row, ok, err := rows.Next(ctx)
		if !ok || err != nil {
			return err
		}
		if err := p.spend(); err != nil {
			return err
		}
		if err := out(row); err != nil {
			return err
		}
	}
}
