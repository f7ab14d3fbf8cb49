package planner

import (
	"context"
	"math"
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/plan"
)

// prepareCommit reads the remaining rows of the transaction's WITH HOLD cursors, so that they can outlive it, and closes
// its other portals.
func (set *portalSet) prepareCommit(ctx context.Context, settings *stmt.Settings) error {
	for _, p := range set.byName {
		var err error
		switch {
		case p.detached:
		case !p.hold:
			if p != set.active {
				set.drop(p)
			}
		case p.scroll != nil:
			_, err = p.scroll.load(ctx, math.MaxInt64)
		case !p.done:
			err = p.materialize(ctx, settings)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// detachHeld gives the WITH HOLD cursors to the session after their transaction has committed.
func (set *portalSet) detachHeld() {
	for _, p := range set.byName {
		if p.hold {
			p.detached, p.savepointDepth = true, -1
		}
	}
}

// materialize stores the remaining rows of a portal, to be returned later. Rows beyond work_mem go to a temporary file.
func (p *portal) materialize(ctx context.Context, settings *stmt.Settings) (err error) {
	r, rest := &p.run, stmt.NewRowBuffer(ctx, settings)
	if r.peeked && r.peekedOK {
		err = rest.Add(ctx, r.peekedRow)
	}
	for more := !r.peeked || r.peekedOK; more && err == nil; {
		var row []datum.Datum
		if row, more, err = r.pull(ctx); more {
			err = rest.Add(ctx, row)
		}
	}
	if err != nil {
		rest.Close()
		return err
	}
	r.stop()
	r.result, r.peeked, r.joined = &bufferedResult{statementResult: &staticResult{tag: "SELECT"}, rows: rest}, false, false
	return nil
}

// bufferBeforeWrite buffers the remaining rows of each open portal that the given write could affect. It is called
// before every statement that writes. A portal must show the rows that its transaction saw when the portal started.
// But some plans start new reads after they have returned their first row, and those reads would see the write.
func (set *portalSet) bufferBeforeWrite(ctx context.Context, writes *plan.Plan) error {
	for _, p := range set.byName {
		r := &p.run
		if p == set.active || p.done || !r.returnedRow || r.result == nil || r.plan == nil || !r.plan.ReadsAfterFirstRow() {
			continue
		}
		if _, read := r.result.(*bufferedResult); read || !slices.ContainsFunc(r.plan.Tables, writes.MayChange) {
			continue
		}
		if r.peekedRow = operator.Clone(r.peekedRow); r.currentRow != nil { // the stream owns these rows, so copy them
			r.currentRow = operator.Clone(r.currentRow)
		}
		rows, err := r.execution.Gather(ctx, noCloseResult{r.result})
		if err != nil {
			p.run.close()
			p.done, p.scroll, r.currentRow = true, nil, nil
			return err
		}
		r.result = &bufferedResult{statementResult: r.result, rows: rows}
	}
	return nil
}

// bufferedResult is a result whose remaining rows have been read ahead into a buffer.
type bufferedResult struct {
	statementResult
	rows operator.Rows
}

// Next returns the next row.
func (g *bufferedResult) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	return g.rows.Next(ctx)
}

// Close discards the buffered rows and ends the execution.
func (g *bufferedResult) Close() {
	g.rows.Close()
	g.statementResult.Close()
}

// noCloseResult wraps a result so that it stays open after its rows have been consumed.
type noCloseResult struct{ statementResult }

// Close does nothing.
func (noCloseResult) Close() {}
