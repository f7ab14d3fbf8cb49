package operator

import (
	"slices"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/planner/plan"
)

// windowAggregate computes an aggregate over the frame of each row. Frames of later rows never
// begin or end earlier, so that most need not be computed anew:
//   - Where all begin with the partition, rows are added as they come in.
//   - Where the aggregate can be merged from partial states, each span of the frame slides.
//   - Else it is computed from the frame's rows.
type windowAggregate struct {
	run   *Runtime
	call  *expr.Aggregate
	frame *frame

	last    [3]span // that value is of
	known   bool
	valueOf datum.Datum

	parts  [3]slider // of the spans; the first one also where the frame grows
	memory *Memory   // of all functions of the window
	buf    []datum.Datum
}

// slider is the aggregate of a span in two parts. Of the first one the states from each of its rows to its end are kept, so that
// rows can leave in front; rows come in behind the second one. When the first one is empty the second takes its place.
type slider struct {
	front                 [][]datum.Datum  // partial states: front[i] is of the rows from middle-1-i to middle
	back                  expr.Accumulator // of the rows from middle to upto
	middle, upto          int
	frontBytes, backBytes int64
}

// value is a windowValue.
func (w *windowAggregate) value(at int) (datum.Datum, error) {
	if err := w.frame.move(at); err != nil {
		return datum.Datum{}, err
	}
	spans := w.frame.spans(at)
	if w.known && spans == w.last {
		return w.valueOf, nil
	}
	w.known, w.last = true, spans
	var err error
	switch {
	case w.frame.plan.Exclude == plan.ExcludeNothing && w.frame.plan.Start.Kind == plan.UnboundedPreceding:
		w.valueOf, err = w.growing(spans[0].to)
	case w.slides():
		w.valueOf, err = w.sliding(spans)
	default:
		w.valueOf, err = w.anew(spans)
	}
	return w.valueOf, err
}

// anew adds all rows of a frame.
func (w *windowAggregate) anew(spans [3]span) (datum.Datum, error) {
	acc := w.call.New(w.run.Env)
	for _, s := range spans {
		if err := w.add(acc, s.from, s.to); err != nil {
			return datum.Datum{}, err
		}
	}
	return acc.Final()
}

func (w *windowAggregate) add(acc expr.Accumulator, from, to int) (err error) {
	for made := w.run.made(); from < to && err == nil; from++ {
		w.run.forget(made)
		if err = w.run.Env.Spend(rowWork); err == nil {
			if w.run.Env.Row, err = w.frame.part.rows.at(from); err == nil {
				w.buf, err = w.call.Step(acc, w.run.Env, w.buf)
				clear(w.buf)
			}
		}
	}
	return err
}

// growing adds the rows that have come in.
func (w *windowAggregate) growing(to int) (datum.Datum, error) {
	p := &w.parts[0]
	if err := w.extend(p, to); err != nil {
		return datum.Datum{}, err
	}
	return p.back.Final()
}

// extend adds rows behind the second part.
func (w *windowAggregate) extend(p *slider, to int) error {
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

// hold counts what is kept beside the partition's rows.
func (w *windowAggregate) hold(held *int64, size int64) error {
	err := w.memory.Need(w.run.Context(), size-*held)
	if err == nil {
		*held = size
	}
	return err
}

// slides reports whether partial states give what all rows in their order would: sums of floats
// would differ in their last digits.
func (w *windowAggregate) slides() bool {
	return w.call.PartialWidth() > 0 && !(w.call.Fn.Name == "sum" && w.call.Typ.IsFloat())
}

func (w *windowAggregate) sliding(spans [3]span) (datum.Datum, error) {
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

// slide moves a slider on to a span that is not empty, and merges its state into an accumulator.
func (w *windowAggregate) slide(p *slider, s span, into expr.Accumulator) error {
	if s.from > 0 { // one that begins with the partition needs no first part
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
	w.buf = p.back.AppendPartial(w.buf[:0])
	return into.Merge(w.buf)
}

// flip makes the whole span the first part.
func (w *windowAggregate) flip(p *slider, s span) error {
	clear(p.front)
	p.front, p.back, p.middle, p.upto = p.front[:0], nil, s.to, s.to
	acc, size := w.call.New(w.run.Env), int64(0)
	for at := s.to - 1; at >= s.from; at-- {
		if err := w.add(acc, at, at+1); err != nil {
			return err
		}
		state := acc.AppendPartial(nil)
		if n := len(p.front); n > 0 && slices.Equal(state, p.front[n-1]) { // as of most rows for min and max, whose values may be long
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
