package operator

import (
	"context"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/resource/spill"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/expr/aggfn"
)

// orderedInput is the spilled input of one ordered aggregate. Its runs are sorted by group index and then by the
// aggregate's own order.
type orderedInput struct {
	order  []command.SortKey
	runs   []*spill.Run
	counts []int      // number of rows in each group
	merged *mergeRows // merges the runs; nil until all input has been read
}

// spillInputs writes the buffered input rows of all ordered aggregates to disk.
func (r *aggregateRows) spillInputs(ctx context.Context) error {
	if r.inputs == nil {
		r.inputs = make([]orderedInput, len(r.plan.Aggregates))
	}
	for i, a := range r.plan.Aggregates {
		if !a.Ordered() {
			continue
		}
		if err := r.spillInput(&r.inputs[i], i); err != nil {
			return err
		}
	}
	r.unspillable = 0
	for i := range r.groups {
		g := &r.groups[i]
		g.size = max(g.accumulatorSize(), accumulatorBytes*int64(len(g.accs)))
		r.unspillable += g.size - accumulatorBytes*int64(len(g.accs))
	}
	return r.states.Reserve(ctx, min(r.unspillable-r.states.used, 0))
}

func (r *aggregateRows) spillInput(in *orderedInput, aggregate int) error {
	to := r.run.newRun()
	in.runs = append(in.runs, to)
	in.counts = append(in.counts, make([]int, len(r.groups)-len(in.counts))...)
	for place := range r.groups {
		acc := r.groups[place].accs[aggregate].(*expr.OrderedAccumulator)
		rows, err := acc.Take()
		if err != nil {
			return err
		}
		if in.order == nil {
			in.order = []command.SortKey{{Column: 0}}
			for _, o := range acc.Order() {
				o.Column++
				in.order = append(in.order, command.SortKey(o))
			}
		}
		in.counts[place] += len(rows)
		for _, row := range rows {
			r.buf = append(append(r.buf[:0], datum.NewInt(int64(place))), row...)
			if err := r.run.write(to, r.buf); err != nil {
				return err
			}
		}
	}
	r.spiller.disk += to.Size()
	return to.Finish()
}

// mergeInputs prepares the spilled runs so that Next can read them group by group.
func (r *aggregateRows) mergeInputs(ctx context.Context) error {
	if err := r.spillInputs(ctx); err != nil {
		return err
	}
	ordered := 0
	for i := range r.inputs {
		ordered += min(1, len(r.inputs[i].runs))
	}
	for i := range r.inputs {
		in := &r.inputs[i]
		if len(in.runs) == 0 {
			continue
		}
		runs, err := r.run.reduceRuns(ctx, in.runs, in.order, max(2, r.run.fanIn()/ordered))
		if err != nil {
			return err
		}
		in.merged, in.runs = r.run.mergeRuns(runs, in.order, -1), nil
	}
	return nil
}

// final returns an aggregate's result for the current group.
func (r *aggregateRows) final(ctx context.Context, aggregate int, acc aggfn.Accumulator) (datum.Datum, error) {
	if r.inputs == nil || r.inputs[aggregate].merged == nil {
		return acc.Final()
	}
	in := &r.inputs[aggregate]
	rest := in.counts[r.at]
	next := func() ([]datum.Datum, error) {
		rest--
		row, ok, err := in.merged.Next(ctx)
		if err == nil && !ok {
			err = internalError("rows of an aggregate are missing")
		}
		if err != nil {
			return nil, err
		}
		return row[1:], nil
	}
	value, err := acc.(*expr.OrderedAccumulator).FinalOf(rest, next)
	for rest > 0 && err == nil { // skip the rows that the aggregate did not read
		_, err = next()
	}
	return value, err
}

func (r *aggregateRows) clearInputs() {
	for i := range r.inputs {
		for _, run := range r.inputs[i].runs {
			run.Release()
		}
		if merged := r.inputs[i].merged; merged != nil {
			merged.Close()
		}
	}
	r.inputs, r.unspillable = nil, 0
}
