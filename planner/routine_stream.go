package planner

import (
	"context"
	"math"
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/routines/calls"
)

// A loop over a query reads ahead as PostgreSQL's does, so it sees the same versions of the rows that its body changes. As in
// PostgreSQL, it does not if its routine may commit. Nor does a loop with SKIP LOCKED, which would keep jobs from other workers.
const firstLoopRows, laterLoopRows = 10, 50

// streamedRows is the result of a routine's cursor or loop whose statement stays open, because it locks rows or calls volatile
// functions as the rows are fetched.
type streamedRows struct {
	run *statementRun
	// pinned means that the routine keeps reading after it has ended the transaction.
	pinned    bool
	ahead     *stmt.RowBuffer // the rows that were read ahead; may be nil
	batchRows int64           // the number of rows to read ahead next, or 0
	ended     bool            // run has returned its last row
}

// borrowsVariables reports whether a plan reads an array that its routine may change in place.
func borrowsVariables(p *plan.Plan) bool {
	return slices.ContainsFunc(p.Variables, func(v plan.Variable) bool { return v.Use == plan.Borrowed })
}

// streamRows takes over a statement that has started.
func (s *Session) streamRows(r *statementRun, demand calls.Demand) *streamedRows {
	r.returnedRow = true // a restart would read the routine's variables again
	rows := &streamedRows{run: r, pinned: demand.Loop}
	if demand.ReadsAhead && !r.plan.RowLock().SkipsLocked() && !r.plan.LocksRows {
		rows.batchRows = firstLoopRows
	}
	s.streams = append(s.streams, rows)
	return rows
}

// Next implements routine.Rows.
func (r *streamedRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	defer r.run.passEffects()
	if r.ahead != nil {
		if row, ok, err := r.ahead.Next(ctx); ok || err != nil {
			return row, ok, err
		}
	}
	switch {
	case r.ended:
		return nil, false, nil
	case r.batchRows == 0:
		return r.run.next(ctx)
	}
	if err := r.readAhead(ctx, r.batchRows); err != nil {
		return nil, false, err
	}
	r.batchRows = laterLoopRows
	return r.ahead.Next(ctx)
}

// readAhead buffers up to n more rows.
func (r *streamedRows) readAhead(ctx context.Context, n int64) (err error) {
	earlier := r.ahead
	r.ahead = stmt.NewRowBuffer(ctx, r.run.s.settings.Derived.Execution)
	move := func(next func(context.Context) ([]datum.Datum, bool, error)) (ok bool) {
		var row []datum.Datum
		if row, ok, err = next(ctx); ok {
			err = r.ahead.Add(ctx, row)
		}
		return ok && err == nil
	}
	if earlier != nil {
		defer earlier.Close()
		for more := true; more; {
			more = move(earlier.Next)
		}
	}
	for ; n > 0 && err == nil && !r.ended; n-- {
		r.run.expectRows(n)
		r.ended = !move(r.run.next)
	}
	return err
}

// Close implements routine.Rows.
func (r *streamedRows) Close() {
	if r.ahead != nil {
		r.ahead.Close()
	}
	r.ahead, r.ended = nil, true
	r.closeRun()
}

func (r *streamedRows) closeRun() {
	r.run.close()
	s := r.run.s
	s.streams = slices.DeleteFunc(s.streams, func(other *streamedRows) bool { return other == r })
}

// bufferPinnedStreams reads the remaining rows of the loops that will outlive the transaction, as PostgreSQL does.
func (s *Session) bufferPinnedStreams(ctx context.Context) error {
	for _, r := range slices.Clone(s.streams) {
		if !r.pinned {
			continue
		}
		if err := r.readAhead(ctx, math.MaxInt64); err != nil {
			return err
		}
		r.closeRun()
	}
	return nil
}
