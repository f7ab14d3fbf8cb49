package operator

import (
	"context"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/planner/plan"
)

// maxSpeculativeRows is the largest LIMIT for which the fast plan is tried. Its rows are buffered until it is known
// that there are enough.
const maxSpeculativeRows = 1000

// speculativeLimitRows executes a plan.SpeculativeLimit. It returns the rows of the fast plan if there are enough, and runs
// the fallback plan otherwise.
type speculativeLimitRows struct {
	run      *Runtime
	plan     *plan.SpeculativeLimit
	memory   Memory
	buffered [][]datum.Datum
	fallback Rows // nil unless the fast plan returned too few rows
	begun    bool
}

// Next implements Rows.
func (r *speculativeLimitRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	if !r.begun {
		r.begun = true
		if err := r.begin(ctx); err != nil {
			return nil, false, err
		}
	}
	if r.fallback != nil {
		return r.fallback.Next(ctx)
	}
	if len(r.buffered) == 0 {
		return nil, false, nil
	}
	row := r.buffered[0]
	r.buffered = r.buffered[1:]
	return row, true, nil
}

func (r *speculativeLimitRows) begin(ctx context.Context) error {
	_, wanted, err := r.plan.Limit.Rows(r.run.Env)
	if err != nil {
		return err
	}
	if wanted >= 0 && wanted <= maxSpeculativeRows {
		if err := r.attempt(ctx); err != nil || int64(len(r.buffered)) >= wanted {
			return err
		}
	}
	r.buffered = nil
	r.memory.Release()
	r.fallback, err = r.run.Open(r.plan.Fallback)
	return err
}

func (r *speculativeLimitRows) attempt(ctx context.Context) error {
	rows, err := r.run.Open(r.plan.Fast)
	if err != nil {
		return err
	}
	defer rows.Close()
	for {
		row, ok, err := rows.Next(ctx)
		if err != nil || !ok {
			return err
		}
		if err := r.memory.Reserve(ctx, RowBytes(row)); err != nil {
			return err
		}
		r.buffered = append(r.buffered, Clone(row))
	}
}

// Close implements Rows.
func (r *speculativeLimitRows) Close() {
	if r.fallback != nil {
		r.fallback.Close()
		r.fallback = nil
	}
	r.buffered = nil
	r.memory.Release()
}
