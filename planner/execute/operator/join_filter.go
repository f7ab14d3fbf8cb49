package operator

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/planner/plan"
)

// filteredLefts begins a join with a plan.KeyFilter: it reads the right side, and then opens the left one.
type filteredLefts struct{}

func (filteredLefts) next(ctx context.Context, r *joinRows) ([]datum.Datum, bool, error) {
	right, fits, err := r.loadRight(ctx)
	if err != nil {
		return nil, false, err
	}
	if r.lefts = (&allLefts{begun: true}); fits && len(r.right.entries) == 0 {
		return nil, false, nil
	}
	if fits && len(r.right.entries) <= r.plan.Filter.Most {
		if err := r.makeFilter(ctx); err != nil {
			return nil, false, err
		}
	}
	left, err := r.run.Open(r.plan.Left)
	if err != nil {
		right.Close()
		return nil, false, err
	}
	if r.left = left; !fits {
		return r.spill(ctx, left, right)
	}
	return r.lefts.next(ctx, r)
}

// makeFilter makes the Bloom filter of the right rows.
func (r *joinRows) makeFilter(ctx context.Context) error {
	size := expr.BloomBytes(len(r.right.entries))
	params := int64(len(r.run.Env.Params)) * datum.SlotBytes // see Filtered
	if err := r.memory.Need(ctx, 2*int64(size)+params); err != nil {
		return err
	}
	bloom, f := make(expr.Bloom, size), r.plan.Filter
	for i := range r.right.entries {
		if err := r.run.Env.Spend(rowWork); err != nil {
			return err
		}
		bloom.Add(r.run.Env, r.right.row(int32(i))[f.Key])
	}
	if r.run.filters == nil {
		r.run.filters = map[*expr.Param]datum.Datum{}
	}
	r.run.filters[f.Param] = datum.NewBytes(bloom)
	return nil
}

// Filtered returns the parameters of a scan with the filters that joins have made for it.
func (r *Runtime) Filtered(s *plan.Scan) []datum.Datum {
	if !slices.ContainsFunc(s.Filters, func(p *expr.Param) bool { return !r.filters[p].IsNull() }) {
		return r.Env.Params
	}
	params := slices.Clone(r.Env.Params)
	for _, p := range s.Filters {
		params[p.Index] = r.filters[p]
	}
	return params
}
