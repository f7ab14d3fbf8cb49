package execute

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/plan"
)

// Statements of WITH that change data are carried out when their rows are wanted, or else at the end. None
// of them sees what the others, or the statement itself, write: reads see what was there before
// (footprint.Begin). What is written is written over the newest state, as constraints want it.

// changedRows carries a statement out, and has the rows of its RETURNING.
type changedRows struct {
	e    *Execution
	root plan.Root
	rows operator.Rows // nil: it has not begun
}

// Next implements operator.Rows.
func (r *changedRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	if r.rows == nil {
		if err := r.begin(ctx); err != nil {
			return nil, false, err
		}
	}
	return r.rows.Next(ctx)
}

func (r *changedRows) begin(ctx context.Context) error {
	e := r.e
	rows, affected, outer := e.rows, e.affected, e.env.Row
	defer func() { e.rows, e.affected, e.env.Row = rows, affected, outer }()
	e.rows = nil
	if err := e.root(ctx, r.root); err != nil {
		return err
	}
	if r.rows = e.rows; r.rows == nil {
		r.rows = operator.None{}
	}
	return nil
}

// Close implements operator.Rows.
func (r *changedRows) Close() {
	if r.rows != nil {
		r.rows.Close()
	}
}

// beginAll is begin of a statement with others in its WITH. All of them are carried out, whoever reads
// their rows.
func (e *Execution) beginAll(ctx context.Context) error {
	defer e.tx.print.Begin()()
	if err := e.carryOut(ctx); err != nil {
		return err
	}
	if _, query := e.plan.Root.(*plan.Query); query {
		kept, err := e.run.Gather(ctx, e.rows)
		if err != nil {
			return err
		}
		e.rows = kept
	}
	return e.finishChanges(ctx)
}

// finishChanges carries out the statements of WITH whose rows nobody has read to their end, the last one first
// as in PostgreSQL. Then come the foreign keys of all parts, with their actions, and the unique constraints that are deferrable.
func (e *Execution) finishChanges(ctx context.Context) error {
	for number, s := range slices.Backward(e.plan.Shared) {
		if _, changes := s.(*plan.Changed); changes {
			if err := e.run.Finish(ctx, number); err != nil {
				return err
			}
		}
	}
	defer e.present()()
	if err := e.upholdKeys(ctx); err != nil {
		return err
	}
	if !e.plan.Changes() {
		return nil
	}
	return e.tx.checkDeferred(ctx, false)
}

// present has reads see the newest state, until what it returns is called.
func (e *Execution) present() (end func()) {
	if e.tx == nil {
		return func() {}
	}
	return e.tx.print.Present()
}
