package planner

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/session/portals"
	"github.com/ssmr/ssmr/planner/session/prepared"
	"github.com/ssmr/ssmr/planner/session/txnblock"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// declare executes DECLARE. It creates a portal and starts its query immediately, so the cursor shows the state
// that the transaction sees now, regardless of later changes.
func (r *statementRun) declare(ctx context.Context, d *ast.DeclareCursor) error {
	s := r.s
	switch {
	case d.Scroll && d.NoScroll:
		return pgerror.New(pgerror.InvalidCursorDefinition, "cannot specify both SCROLL and NO SCROLL")
	case len(d.Query.Locking) > 0 && (d.Hold || d.Scroll):
		return errCursorLocks(d)
	case s.tx.OutsideBlock() && !d.Hold:
		return txnblock.ErrOnlyInTransaction("DECLARE CURSOR")
	case s.portals.Get(d.Name) != nil:
		return portals.ErrExists(d.Name)
	}
	st := &prepared.Statement{Text: d.Text, Declared: r.st.Declared, FromSQL: true, Cursor: true}
	if err := s.planner.AnalyzeTree(ctx, st, d.Query); err != nil {
		return err
	}
	if len(st.Description.Params) > len(r.params) {
		return pgerror.New(pgerror.UndefinedParameter, "there is no parameter $%d", len(st.Description.Params))
	}
	if err := s.statements.Retain(ctx, st, r.st.Text); err != nil {
		return err
	}
	p, err := s.portals.Create(d.Name)
	if err != nil {
		s.statements.Release(st)
		return err
	}
	p.Declare(d, st.Description.Columns)
	cursor := portalOf(p)
	cursor.bind(st, slices.Clone(r.params))
	if err = p.Held.Add(ctx, parameterBytes(r.params)); err == nil {
		err = cursor.startRun(ctx)
	}
	if err == nil && !cursor.run.worksOnFetch() {
		err = cursor.run.peek(ctx) // computing the first row fixes the cursor's snapshot
	}
	if err != nil {
		s.portals.Drop(p)
	}
	return err
}

// errCursorLocks returns the error for a locking clause such as FOR UPDATE in a WITH HOLD or SCROLL cursor.
func errCursorLocks(d *ast.DeclareCursor) error {
	what, kind := "CURSOR WITH HOLD", "Holdable"
	if !d.Hold {
		what, kind = "SCROLL CURSOR", "Scrollable"
	}
	strength := [...]string{"FOR KEY SHARE", "FOR SHARE", "FOR NO KEY UPDATE", "FOR UPDATE"}[d.Query.Locking[0].Strength]
	return pgerror.New(pgerror.FeatureNotSupported, "DECLARE %s ... %s is not supported", what, strength).
		WithDetail("%s cursors must be READ ONLY.", kind)
}

// Next implements portals.Run.
func (p *portal) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	defer p.markRunning()()
	return p.run.next(ctx)
}

// ExpectRows implements portals.Run.
func (p *portal) ExpectRows(n int64) { p.run.expectRows(n) }

// Tag implements portals.Run.
func (p *portal) Tag(rows int64) string { return p.run.result.Tag(rows) }

// Close implements portals.Run.
func (p *portal) Close() {
	p.run.close()
	p.run.currentRow = nil
}

// Reset implements portals.Run.
func (p *portal) Reset() {
	p.run.close()
	p.run = statementRun{s: p.run.s}
	p.elapsed = 0
}

// Position implements portals.Run.
func (p *portal) Position() portals.Position {
	return portals.Position{Plan: p.run.plan, RowCount: p.run.rowCount, Row: p.run.currentRow, OpenedAt: p.run.openedAt}
}

// Adopt implements portals.Run.
func (p *portal) Adopt(rows *portals.CursorRows) {
	p.run = statementRun{
		s: p.run.s, st: p.Statement, plan: rows.Plan, columns: rows.Columns, openedAt: rows.OpenedAt, returnedRow: true,
		result: &bufferedResult{Result: &portals.StaticResult{CommandTag: "SELECT"}, rows: rows},
	}
	if stream, ok := rows.Rows.(*streamedRows); ok {
		stream.pinned = rows.Pinned
		p.run.execution = stream.run.execution
	}
}

// Materialize stores the remaining rows of a portal, to be returned later. Rows beyond work_mem go to a temporary file.
func (p *portal) Materialize(ctx context.Context, settings *stmt.Settings) (err error) {
	defer p.markRunning()()
	r, rest := &p.run, stmt.NewRowBuffer(ctx, settings)
	if r.peeked && r.peekedOK {
		err = rest.Add(ctx, r.peekedRow)
	}
	for more := !r.peeked || r.peekedOK; more && err == nil; {
		var row []datum.Datum
		row, more, err = r.pull(ctx)
		if more {
			err = rest.Add(ctx, row)
		}
	}
	if err != nil {
		rest.Close()
		return err
	}
	r.stop()
	r.result = &bufferedResult{Result: &portals.StaticResult{CommandTag: "SELECT"}, rows: rest}
	r.peeked = false
	r.joined = false
	return nil
}

// BufferBefore implements portals.Run.
func (p *portal) BufferBefore(ctx context.Context, writes *plan.Plan) error {
	r := &p.run
	readsLater := r.returnedRow && r.result != nil && r.plan != nil && r.plan.ReadsAfterFirstRow() && !r.worksOnFetch()
	_, buffered := r.result.(*bufferedResult)
	if !readsLater || buffered || !slices.ContainsFunc(r.plan.Tables, writes.MayChange) {
		return nil
	}
	r.peekedRow = operator.Clone(r.peekedRow) // the stream owns these rows, so copy them
	if r.currentRow != nil {
		r.currentRow = operator.Clone(r.currentRow)
	}
	rows, err := r.execution.Gather(ctx, noCloseResult{r.result})
	if err == nil {
		r.result = &bufferedResult{Result: r.result, rows: rows}
	}
	return err
}

// bufferedResult is a result whose remaining rows have been read ahead into a buffer.
type bufferedResult struct {
	portals.Result
	rows operator.Rows
}

// Next returns the next row.
func (g *bufferedResult) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	return g.rows.Next(ctx)
}

// Close discards the buffered rows and ends the execution.
func (g *bufferedResult) Close() {
	g.rows.Close()
	g.Result.Close()
}

// noCloseResult wraps a result so that it stays open after its rows have been consumed.
type noCloseResult struct{ portals.Result }

// Close does nothing.
func (noCloseResult) Close() {}
