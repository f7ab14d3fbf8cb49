package operator

import (
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/planner/plan"
)

// windowAggregate computes an aggregate over the frame of each row. Frames of later rows never
// begin or end earlier, so that most need not be computed anew:
//   - Where all begin with the partition, rows are added as they come in.
//   - Where the aggregate can be merged from partial states, the frame is two parts. Of the first
//     one the states from each of its rows to its end are kept, so that rows can leave in front;
//     rows come in behind the second one. When the first one is empty the second takes its place.
//   - Else, and where a frame excludes rows, it is computed from its rows.
type windowAggregate struct {
	run   *Runtime
	call  *expr.Aggregate
	frame *frame

	last    [3]span // that value is of
	known   bool
	valueOf datum.Datum

	acc    expr.Accumulator // of the rows from the partition's begin, or from middle, to upto
	upto   int
	middle int
	front  [][]datum.Datum // partial states: front[i] is of the rows from middle-1-i to middle
	memory *Memory         // of all functions of the window
	size   int64           // of front, or of acc
	buf    []datum.Datum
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
	case w.frame.plan.Exclude != plan.ExcludeNothing:
		w.valueOf, err = w.anew(spans)
	case w.frame.plan.Start.Kind == plan.UnboundedPreceding:
		w.valueOf, err = w.growing(spans[0].to)
	case w.slides() && spans[0].from < spans[0].to:
		w.valueOf, err = w.sliding(spans[0])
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
	for ; from < to && err == nil; from++ {
		if err = w.run.Env.Spend(rowWork); err == nil {
			if w.run.Env.Row, err = w.frame.part.rows.at(from); err == nil {
				w.buf, err = w.call.Step(acc, w.run.Env, w.buf)
			}
		}
	}
	return err
}

// growing adds the rows that have come in.
func (w *windowAggregate) growing(to int) (datum.Datum, error) {
	if w.acc == nil {
		w.acc = w.call.New(w.run.Env)
	}
	if err := w.add(w.acc, w.upto, to); err != nil {
		return datum.Datum{}, err
	}
	w.upto = max(w.upto, to)
	if err := w.hold(int64(w.acc.Size())); err != nil {
		return datum.Datum{}, err
	}
	return w.acc.Final()
}

// hold counts what is kept beside the partition's rows.
func (w *windowAggregate) hold(size int64) error {
	err := w.memory.Need(w.run.Context(), size-w.size)
	if err == nil {
		w.size = size
	}
	return err
}

// slides reports whether partial states give what all rows in their order would: sums of floats
// would differ in their last digits.
func (w *windowAggregate) slides() bool {
	return w.call.PartialWidth() > 0 && !(w.call.Fn.Name == "sum" && w.call.Typ.IsFloat())
}

func (w *windowAggregate) sliding(s span) (datum.Datum, error) {
	if w.acc == nil || s.from >= w.middle {
		if err := w.flip(s); err != nil {
			return datum.Datum{}, err
		}
	}
	if err := w.add(w.acc, w.upto, s.to); err != nil {
		return datum.Datum{}, err
	}
	w.upto = max(w.upto, s.to)
	both := w.call.New(w.run.Env)
	if err := both.Merge(w.front[w.middle-1-s.from]); err != nil {
		return datum.Datum{}, err
	}
	w.buf = w.acc.AppendPartial(w.buf[:0])
	if err := both.Merge(w.buf); err != nil {
		return datum.Datum{}, err
	}
	return both.Final()
}

// flip makes the whole frame its first part.
func (w *windowAggregate) flip(s span) error {
	w.front, w.middle, w.upto = w.front[:0], s.to, s.to
	acc, size := w.call.New(w.run.Env), int64(0)
	for at := s.to - 1; at >= s.from; at-- {
		if err := w.add(acc, at, at+1); err != nil {
			return err
		}
		state := acc.AppendPartial(nil)
		if size += RowBytes(state); size > w.size {
			if err := w.hold(size); err != nil {
				return err
			}
		}
		w.front = append(w.front, state)
	}
	w.acc = w.call.New(w.run.Env)
	return w.hold(size)
}
