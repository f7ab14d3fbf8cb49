package operator

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// windowCall computes a window function that is not an aggregate, such as rank or lag.
type windowCall struct {
	run   *Runtime
	call  *expr.WindowCall
	part  *windowPartition
	frame *windowFrame
	tiles int // ntile's argument, evaluated for the first row
}

func (w *windowCall) function() (windowValue, error) {
	switch w.call.Fn.Name {
	case "row_number":
		return func(at int) (datum.Datum, error) { return datum.NewInt(int64(at) + 1), nil }, nil
	case "rank":
		return func(at int) (datum.Datum, error) { return datum.NewInt(int64(w.rank(at))), nil }, nil
	case "dense_rank":
		return func(at int) (datum.Datum, error) { return datum.NewInt(int64(w.part.peers.of(at)) + 1), nil }, nil
	case "percent_rank":
		return func(at int) (datum.Datum, error) {
			return datum.NewFloat(float64(w.rank(at)-1) / float64(max(1, w.part.rows.count-1))), nil
		}, nil
	case "cume_dist":
		return func(at int) (datum.Datum, error) {
			return datum.NewFloat(float64(w.part.peers.start(w.part.peers.of(at)+1)) / float64(w.part.rows.count)), nil
		}, nil
	case "ntile":
		return w.ntile, nil
	case "lag":
		return func(at int) (datum.Datum, error) { return w.lagOrLead(at, -1) }, nil
	case "lead":
		return func(at int) (datum.Datum, error) { return w.lagOrLead(at, 1) }, nil
	case "first_value":
		return func(at int) (datum.Datum, error) { return w.frameValue(at, 1) }, nil
	case "last_value":
		return func(at int) (datum.Datum, error) { return w.frameValue(at, -1) }, nil
	case "nth_value":
		return w.nth, nil
	}
	return nil, internalError("unknown window function %s", w.call.Fn.Name)
}

// arg evaluates argument n for row at of the partition.
func (w *windowCall) arg(n, at int) (datum.Datum, error) {
	row, err := w.part.rows.at(at)
	if err != nil {
		return datum.Datum{}, err
	}
	w.run.Env.Row = row
	return w.call.Args[n].Eval(w.run.Env)
}

// rank returns one plus the number of rows before the row's peer group.
func (w *windowCall) rank(at int) int { return w.part.peers.start(w.part.peers.of(at)) + 1 }

// ntile returns the row's bucket number. If the rows do not divide evenly, the first buckets have one extra row.
func (w *windowCall) ntile(at int) (datum.Datum, error) {
	if w.tiles == 0 {
		v, err := w.arg(0, at)
		if err != nil || v.IsNull() {
			return datum.Datum{}, err
		}
		if v.Int() <= 0 {
			return datum.Datum{}, pgerror.New(pgerror.InvalidArgumentForNtile, "argument of ntile must be greater than zero")
		}
		w.tiles = int(v.Int())
	}
	size, larger := w.part.rows.count/w.tiles, w.part.rows.count%w.tiles
	if edge := larger * (size + 1); at >= edge {
		return datum.NewInt(int64(larger + (at-edge)/max(size, 1) + 1)), nil
	}
	return datum.NewInt(int64(at/(size+1) + 1)), nil
}

// lagOrLead implements lag (sign -1) and lead (sign 1).
func (w *windowCall) lagOrLead(at, sign int) (datum.Datum, error) {
	offset := int64(1)
	if len(w.call.Args) > 1 {
		v, err := w.arg(1, at)
		if err != nil || v.IsNull() {
			return datum.Datum{}, err
		}
		offset = v.Int()
	}
	if to := int64(at) + offset*int64(sign); to >= 0 && to < int64(w.part.rows.count) {
		return w.arg(0, int(to))
	}
	if len(w.call.Args) > 2 {
		return w.arg(2, at)
	}
	return datum.Datum{}, nil
}

// nth implements nth_value.
func (w *windowCall) nth(at int) (datum.Datum, error) {
	n, err := w.arg(1, at)
	if err != nil || n.IsNull() {
		return datum.Datum{}, err
	}
	if n.Int() <= 0 {
		return datum.Datum{}, pgerror.New(pgerror.InvalidArgumentForNthValue, "argument of nth_value must be greater than zero")
	}
	return w.frameValue(at, int(n.Int()))
}

// frameValue evaluates the first argument for the n-th row of the frame, or for its last row if n is -1. It returns
// NULL if the frame has no such row.
func (w *windowCall) frameValue(at, n int) (datum.Datum, error) {
	if err := w.frame.move(at); err != nil {
		return datum.Datum{}, err
	}
	spans := w.frame.spans(at)
	if n < 0 {
		slices.Reverse(spans[:])
	}
	for _, s := range spans {
		size := s.to - s.from
		switch {
		case n < 0 && size > 0:
			return w.arg(0, s.to-1)
		case n > 0 && n <= size:
			return w.arg(0, s.from+n-1)
		case n > 0:
			n -= size
		}
	}
	return datum.Datum{}, nil
}
