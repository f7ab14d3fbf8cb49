package operator

import (
	"context"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// keySourceRows implements plan.ReadAhead.
type keySourceRows struct {
	run    *Runtime
	plan   *plan.ReadAhead
	input  Rows
	memory Memory

	rows  [][]datum.Datum // the buffered rows that have not been returned
	size  int             // number of rows in the last batch
	ended bool
	err   error // the input's error, which is returned after the rows that preceded it
}

func (r *Runtime) openReadAhead(s *plan.ReadAhead) (Rows, error) {
	input, err := r.Open(s.Input)
	if err != nil {
		return nil, err
	}
	rows := &keySourceRows{run: r, plan: s, input: input, memory: r.Memory("The subquery")}
	if r.readAheads == nil {
		r.readAheads = make(map[*plan.ReadAhead]*keySourceRows)
	}
	r.readAheads[s] = rows
	return rows, nil
}

// Next implements Rows.
func (r *keySourceRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	if len(r.rows) == 0 {
		r.fill(ctx)
	}
	if len(r.rows) == 0 {
		return nil, false, r.err
	}
	row := r.rows[0]
	r.rows = r.rows[1:]
	return row, true, nil
}

func (r *keySourceRows) fill(ctx context.Context) {
	r.memory.Release()
	r.rows, r.size = nil, min(max(firstBatchKeys, batchKeyGrowth*r.size), maxBatchKeys)
	for !r.ended && len(r.rows) < r.size && r.memory.used < min(batchBytes, r.memory.limit) {
		row, ok, err := r.input.Next(ctx)
		if ok {
			err = r.memory.hold(ctx, RowBytes(row))
		}
		if !ok || err != nil {
			r.ended, r.err = true, err
			return
		}
		r.rows = append(r.rows, Clone(row))
	}
}

// Close implements Rows.
func (r *keySourceRows) Close() {
	if r.run.readAheads[r.plan] == r {
		delete(r.run.readAheads, r.plan)
	}
	r.input.Close()
	r.rows = nil
	r.memory.Release()
}
