package execute

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/plan"
)

// A data-modifying statement in WITH runs when its rows are first needed, or otherwise at the end of the main
// statement. Reads in all parts of the statement see the state before the statement
// (rwset.ReadWriteSet.BeginStatementSnapshot). Writes apply to the latest state, as constraint checks require.

// modifyingCTERows executes a data-modifying statement in WITH and returns its RETURNING rows.
type modifyingCTERows struct {
	e    *Execution
	root plan.Root
	rows operator.Rows // nil until the statement has started
}

// Next implements operator.Rows.
func (r *modifyingCTERows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	if r.rows == nil {
		if err := r.begin(ctx); err != nil {
			return nil, false, err
		}
	}
	return r.rows.Next(ctx)
}

func (r *modifyingCTERows) begin(ctx context.Context) error {
	e := r.e
	rows, affected, outer := e.rows, e.writer.affected, e.env.Row
	defer func() { e.rows, e.writer.affected, e.env.Row = rows, affected, outer }()
	e.rows = nil
	if err := e.root(ctx, r.root); err != nil {
		return err
	}
	if r.rows = e.rows; r.rows == nil {
		r.rows = operator.EmptyRows{}
	}
	return nil
}

// Close implements operator.Rows.
func (r *modifyingCTERows) Close() {
	if r.rows != nil {
		r.rows.Close()
	}
}

// beginWithCTEs is the variant of e.begin for a statement with data-modifying CTEs. Every such CTE is executed,
// whether or not its rows are read.
func (e *Execution) beginWithCTEs(ctx context.Context) error {
	defer e.tx.readWriteSet.BeginStatementSnapshot()()
	if err := e.executePlan(ctx); err != nil {
		return err
	}
	if _, query := e.plan.Root.(*plan.Query); query {
		kept, err := e.run.Materialize(ctx, e.rows)
		if err != nil {
			return err
		}
		e.rows = kept
	}
	return e.finishCTEs(ctx)
}

// finishCTEs runs the data-modifying CTEs that have not been read to the end, last one first, as in PostgreSQL. It
// then enforces the foreign keys of all parts, including their actions, checks the deferrable unique constraints, and
// fires the AFTER triggers.
func (e *Execution) finishCTEs(ctx context.Context) error {
	for number, s := range slices.Backward(e.plan.Shared) {
		if _, changes := s.(*plan.ModifyingCTE); changes {
			if err := e.run.DrainShared(ctx, number); err != nil {
				return err
			}
		}
	}
	defer e.readLatest()()
	if e.mergesWithTriggers() {
		e.triggers.StatementTriggersLast()
	}
	if err := e.constraints.enforceForeignKeys(ctx); err != nil {
		return err
	}
	if e.constraints.postponedUnique {
		if err := e.tx.deferred.check(ctx, false); err != nil {
			return err
		}
	}
	return e.triggers.Fire(ctx)
}

// readLatest makes reads see the current statement's own writes until end is called.
func (e *Execution) readLatest() (end func()) {
	if e.tx == nil {
		return func() {}
	}
	return e.tx.readWriteSet.ReadLatest()
}
