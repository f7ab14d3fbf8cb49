package operator

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/expr/aggfn"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// windowAggregate computes an aggregate over each row's frame. Frame bounds never move backward, so most frames can
// be computed incrementally:
//
//   - If all frames start at the beginning of the partition, rows are added as they enter the frame.
//   - If the aggregate can merge partial states, each span of the frame uses a slidingAggregate.
//   - Otherwise the aggregate is recomputed from the frame's rows.
type windowAggregate struct {
	run   *Runtime
	call  *expr.Aggregate
	frame *windowFrame

	last        [3]rowSpan // the frame that cachedValue belongs to
	known       bool
	cachedValue datum.Datum

	parts  [3]slidingAggregate // one for each span; a growing frame uses the first
	memory *Memory             // shared by all functions of the window
	buf    []datum.Datum
}

// slidingAggregate maintains the aggregate of a sliding span of rows with the two-stacks algorithm. The span is
// split into a front part (older rows) and a back part (newer rows). For each row of the front part, it stores the
// partial state from that row to the end of the front part, so removing the oldest row needs no recomputation. New
// rows are added to the back part. When the front part is empty, it is rebuilt from the current span.
type slidingAggregate struct {
	front                 [][]datum.Datum   // front[i] is the partial state of rows [middle-1-i, middle)
	back                  aggfn.Accumulator // accumulates rows [middle, upto)
	middle, upto          int
	frontBytes, backBytes int64
}

// value is the windowValue of the aggregate.
func (w *windowAggregate) value(at int) (datum.Datum, error) {
	if err := w.frame.move(at); err != nil {
		return datum.Datum{}, err
	}
	spans := w.frame.spans(at)
	if w.known && spans == w.last {
		return w.cachedValue, nil
	}
	w.known, w.last = true, spans
	var err error
	switch {
	case w.frame.plan.Exclude == plan.ExcludeNothing && w.frame.plan.Start.Kind == plan.UnboundedPreceding:
		w.cachedValue, err = w.growing(spans[0].to)
	case w.canSlide():
		w.cachedValue, err = w.sliding(spans)
	default:
		w.cachedValue, err = w.recompute(spans)
	}
	return w.cachedValue, err
}

// recompute aggregates all rows of a frame from scratch.
func (w *windowAggregate) recompute(spans [3]rowSpan) (datum.Datum, error) {
	acc := w.call.New(w.run.Env)
	for _, s := range spans {
		if err := w.add(acc, s.from, s.to); err != nil {
			return datum.Datum{}, err
		}
	}
	return acc.Final()
}

func (w *windowAggregate) add(acc aggfn.Accumulator, from, to int) (err error) {
	for made := w.run.valueBytes(); from < to && err == nil; from++ {
		w.run.releaseValuesTo(made)
		if err = w.run.Env.Spend(RowWork); err == nil {
			if w.run.Env.Row, err = w.frame.part.rows.at(from); err == nil {
				w.buf, err = w.call.Step(acc, w.run.Env, w.buf)
				clear(w.buf)
			}
		}
	}
	return err
}

// growing adds the rows that have entered the frame and returns the result.
func (w *windowAggregate) growing(to int) (datum.Datum, error) {
	p := &w.parts[0]
	if err := w.extend(p, to); err != nil {
		return datum.Datum{}, err
	}
	return p.back.Final()
}

// extend adds rows to the back part, from p.upto up to but excluding the given index.
func (w *windowAggregate) extend(p *slidingAggregate, to int) error {
	if p.back == nil {
		p.back = w.call.New(w.run.Env)
	}
	from := p.upto
	p.upto = max(from, to)
	if err := w.add(p.back, from, to); err != nil {
		return err
	}
	return w.hold(&p.backBytes, int64(p.back.Size()))
}

// hold changes the memory reservation recorded in *held to size bytes.
func (w *windowAggregate) hold(held *int64, size int64) error {
	err := w.memory.Reserve(w.run.Context(), size-*held)
	if err == nil {
		*held = size
	}
	return err
}

// canSlide reports whether merging partial states produces the same result as adding all rows in order.
// Floating-point sums would differ in their last digits.
func (w *windowAggregate) canSlide() bool {
	return w.call.PartialWidth() > 0 && !(w.call.Fn.Name == "sum" && w.call.Typ.IsFloat())
}

func (w *windowAggregate) sliding(spans [3]rowSpan) (datum.Datum, error) {
	all := w.call.New(w.run.Env)
	for i, s := range spans {
		if s.from < s.to {
			if err := w.slide(&w.parts[i], s, all); err != nil {
				return datum.Datum{}, err
			}
		}
	}
	return all.Final()
}

// slide advances p to the non-empty span s and merges the span's state into an accumulator.
func (w *windowAggregate) slide(p *slidingAggregate, s rowSpan, into aggfn.Accumulator) error {
	if s.from > 0 { // a span that starts at row 0 needs no front part
		if s.from >= p.middle {
			if err := w.flip(p, s); err != nil {
				return err
			}
		}
		if err := into.Merge(p.front[p.middle-1-s.from]); err != nil {
			return err
		}
	}
	if err := w.extend(p, s.to); err != nil {
		return err
	}
	var err error
	if w.buf, err = p.back.AppendPartial(w.buf[:0]); err != nil {
		return err
	}
	return into.Merge(w.buf)
}

// flip rebuilds the front part from the whole span and empties the back part.
func (w *windowAggregate) flip(p *slidingAggregate, s rowSpan) error {
	clear(p.front)
	p.front, p.back, p.middle, p.upto = p.front[:0], nil, s.to, s.to
	acc, size := w.call.New(w.run.Env), int64(0)
	for at := s.to - 1; at >= s.from; at-- {
		if err := w.add(acc, at, at+1); err != nil {
			return err
		}
		state, err := acc.AppendPartial(nil)
		if err != nil {
			return err
		}
		if n := len(p.front); n > 0 && slices.Equal(state, p.front[n-1]) { // share equal states: common for min and max, whose values may be long
			state, size = p.front[n-1], size+datum.SlotBytes
		} else {
			size += RowBytes(state)
		}
		if size > p.frontBytes {
			if err := w.hold(&p.frontBytes, size); err != nil {
				return err
			}
		}
		p.front = append(p.front, state)
	}
	return w.hold(&p.frontBytes, size)
}
