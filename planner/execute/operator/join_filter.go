package operator

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// rightFirstProbe starts a join that reads its right side, and builds its Bloom filter if it has one, before it opens the
// left side.
type rightFirstProbe struct{}

func (rightFirstProbe) next(ctx context.Context, r *hashJoinRows) ([]datum.Datum, bool, error) {
	right, fits, err := r.loadRight(ctx)
	if err != nil {
		return nil, false, err
	}
	if r.probe = (&streamingProbe{begun: true}); fits && len(r.right.entries) == 0 {
		return nil, false, nil
	}
	if f := r.plan.Filter; f != nil && fits && len(r.right.entries) <= f.MaxRows {
		key := func(i int) (datum.Datum, error) {
			row, err := r.right.row(int32(i))
			if err != nil {
				return datum.Null, err
			}
			return row[f.Key], nil
		}
		if err := r.run.buildBloomFilter(ctx, f, &r.memory, len(r.right.entries), key); err != nil {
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
	return r.probe.next(ctx, r)
}

// buildBloomFilter builds a Bloom filter from count values and publishes it for the scans below the join.
func (r *Runtime) buildBloomFilter(ctx context.Context, f *plan.JoinBloomFilter, memory *Memory, count int, value func(int) (datum.Datum, error)) error {
	size := expr.BloomBytes(count)
	params := int64(len(r.Env.Params)) * datum.SlotBytes // for the copy in ParamsWithFilters
	if err := memory.Reserve(ctx, 2*int64(size)+params); err != nil {
		return err
	}
	bloom, made := make(expr.Bloom, size), r.valueBytes()
	for i := range count {
		if err := r.Env.Spend(RowWork); err != nil {
			return err
		}
		r.releaseValuesTo(made)
		v, err := value(i)
		if err != nil {
			return err
		}
		bloom.Add(r.Env, v)
	}
	if r.filters == nil {
		r.filters = map[*expr.Param]datum.Datum{}
	}
	rule.BloomFilter.Record()
	r.filters[f.Param] = datum.NewBytes(bloom)
	return nil
}

// openLeft opens the left side of a join.
func (r *Runtime) openLeft(s *plan.Join) (Rows, error) {
	left, err := r.Open(s.Left)
	if err != nil || s.RightFilter == nil {
		return left, err
	}
	return &readAheadRows{run: r, plan: s, input: left, memory: r.Memory("The join")}, nil
}

// readAheadRows is the left side of a join with a RightFilter. It reads ahead to build the Bloom filter before it
// returns the first row.
type readAheadRows struct {
	run          *Runtime
	plan         *plan.Join
	input        Rows
	ahead        BufferedRows
	memory       Memory
	begun, ended bool
}

// Next implements Rows.
func (r *readAheadRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	if !r.begun {
		r.begun = true
		if err := r.readAhead(ctx); err != nil {
			return nil, false, err
		}
	}
	if row, ok, _ := r.ahead.Next(ctx); ok || r.ended {
		return row, ok, nil
	}
	return r.input.Next(ctx)
}

// readAhead buffers a limited number of rows. It builds the Bloom filter only if the input ends within that limit.
func (r *readAheadRows) readAhead(ctx context.Context) error {
	f, arena := r.plan.RightFilter, rowArena{}
	for fits := true; fits && len(r.ahead.Rows) <= f.MaxRows; {
		row, ok, err := r.input.Next(ctx)
		if err != nil {
			return err
		}
		if r.ended = !ok; r.ended {
			return r.run.buildBloomFilter(ctx, f, &r.memory, len(r.ahead.Rows), func(i int) (datum.Datum, error) {
				r.run.Env.Row = r.ahead.Rows[i]
				return r.plan.LeftKeys[f.Key].Eval(r.run.Env)
			})
		}
		r.ahead.Rows = append(r.ahead.Rows, arena.clone(row))
		if fits = r.memory.used < r.memory.limit/2; fits {
			if fits, err = r.memory.TryReserve(ctx, RowBytes(row)); err != nil {
				return err
			}
		}
	}
	return nil
}

// Close implements Rows.
func (r *readAheadRows) Close() {
	r.input.Close()
	r.ahead.Close()
	r.memory.Release()
	delete(r.run.filters, r.plan.RightFilter.Param)
}

// ParamsWithFilters adds the Bloom filters that joins have built for a scan to a copy of its parameters.
func (r *Runtime) ParamsWithFilters(s *plan.Scan, params []datum.Datum) []datum.Datum {
	if !s.Program.UsesParams { // constant folding has removed the filters, and the scan sends no parameters
		return params
	}
	if !slices.ContainsFunc(s.Filters, func(p *expr.Param) bool { v := r.filters[p]; return !v.IsNull() }) {
		return params
	}
	params = slices.Clone(params)
	for _, p := range s.Filters {
		params[p.Index] = r.filters[p]
	}
	return params
}
