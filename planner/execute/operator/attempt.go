package operator

import (
	"context"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/planner/plan"
)

// maxSpeculativeRows is the largest LIMIT for which the fast plan is tried. Its rows are buffered until it is known
// that there are enough.
const mostAttempted = 1000

// speculativeLimitRows executes a plan.Attempt. It returns the rows of the fast plan if there are enough, and runs
// the fallback plan otherwise.
type attemptRows struct {
	run    *Runtime
	plan   *plan.Attempt
	memory Memory
	few    [][]datum.Datum
	all    Rows // nil unless the fast plan returned too few rows
	begun  bool
}

// Next implements Rows.
func (r *attemptRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	if !r.begun {
		r.begun = true
		if err := r.begin(ctx); err != nil {
			return nil, false, err
		}
	}
	if r.all != nil {
		return r.all.Next(ctx)
	}
	if len(r.few) == 0 {
		return nil, false, nil
	}
	row := r.few[0]
	r.few = r.few[1:]
	return row, true, nil
}

func (r *attemptRows) begin(ctx context.Context) error {
	_, wanted, err := r.plan.Limit.Rows(r.run.Env)
	if err != nil {
		return err
	}
	if wanted >= 0 && wanted <= mostAttempted {
		if err := r.attempt(ctx); err != nil || int64(len(r.few)) >= wanted {
			return err
		}
	}
	r.few = nil
	r.memory.Release()
	r.all, err = r.run.Open(r.plan.All)
	return err
}

func (r *attemptRows) attempt(ctx context.Context) error {
	rows, err := r.run.Open(r.plan.Few)
	if err != nil {
		return err
	}
	defer rows.Close()
	for {
		row, ok, err := rows.Next(ctx)
		if err != nil || !ok {
			return err
		}
		if err := r.memory.Need(ctx, RowBytes(row)); err != nil {
			return err
		}
		r.few = append(r.few, Clone(row))
	}
}

// Close implements Rows.
func (r *attemptRows) Close() {
	if r.all != nil {
		r.all.Close()
		r.all = nil
	}
	r.few = nil
	r.memory.Release()
}
