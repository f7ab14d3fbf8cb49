package dml

import (
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// A data-modifying statement in WITH runs when its rows are first needed, or otherwise at the end of the main
// statement. Reads in all parts of the statement see the state before the statement
// (rwset.ReadWriteSet.BeginStatementSnapshot). Writes apply to the latest state, as constraint checks require.

// modifyingCTERows executes a data-modifying statement in WITH and returns its RETURNING rows.
type modifyingCTERows struct {
	wr   *Writer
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
	wr := r.wr
	rows, affected, outer := wr.Rows, wr.Affected, wr.Env.Row
	defer func() { wr.Rows, wr.Affected, wr.Env.Row = rows, affected, outer }()
	wr.Rows = nil
	if err := wr.RunRoot(ctx, r.root); err != nil {
		return err
	}
	if r.rows = wr.Rows; r.rows == nil {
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

// sources implements operator.Sources. It adds data-modifying CTEs to the sources of the scanner.
type sources struct{ wr *Writer }

func (s sources) OpenSource(stage plan.Stage) (operator.Rows, error) {
	if cte, ok := stage.(*plan.ModifyingCTE); ok {
		return &modifyingCTERows{wr: s.wr, root: cte.Root}, nil
	}
	return s.wr.Scanner.OpenSource(stage)
}

func (s sources) TableRows(ctx context.Context, t *catalog.Table) (int64, bool) {
	return s.wr.Scanner.TableRows(ctx, t)
}
