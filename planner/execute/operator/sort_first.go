package operator

import (
	"context"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// SortFirst returns the first count rows of input in sorted order, followed by the others as they come. If the sort
// cannot spill, it takes only the rows that fit into work_mem.
func (r *Runtime) SortFirst(input Rows, order []command.SortKey, count int) Rows {
	s := &sortFirstRows{rest: leadingRows{input: input, count: count}}
	s.sort = sortRows{run: r, input: &s.rest, order: order, limit: -1, memory: r.Memory("The sort")}
	if r.Disk == nil {
		s.rest.memory = &s.sort.memory
	}
	return s
}

type sortFirstRows struct {
	sort     sortRows
	rest     leadingRows
	finished bool // all sorted rows have been returned
}

// Next implements Rows.
func (r *sortFirstRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	if !r.finished {
		if row, ok, err := r.sort.Next(ctx); ok || err != nil {
			return row, ok, err
		}
		r.finished = true
		r.sort.Close()
		if r.rest.excess != nil {
			return r.rest.excess, true, nil
		}
	}
	if r.rest.ended {
		return nil, false, nil
	}
	return r.rest.input.Next(ctx)
}

// DecodeInPlace implements InPlaceDecoder.
func (r *sortFirstRows) DecodeInPlace() { AllowInPlaceDecoding(r.rest.input) }

// Close implements Rows.
func (r *sortFirstRows) Close() {
	r.sort.Close()
	r.rest.input.Close()
}

// leadingRows returns the first rows of a stream to a sort, and leaves the stream open.
type leadingRows struct {
	input  Rows
	count  int           // rows still to return
	memory *Memory       // the sort's memory, if the rows must fit into it
	excess []datum.Datum // the row that did not fit
	ended  bool          // input has ended
}

// Next implements Rows.
func (r *leadingRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	if r.count == 0 {
		return nil, false, nil
	}
	r.count--
	row, ok, err := r.input.Next(ctx)
	if r.ended = !ok; ok && r.memory != nil && r.memory.used+RowBytes(row)+sortRowBytes > r.memory.limit {
		r.excess = row
		return nil, false, nil
	}
	return row, ok, err
}

// Close implements Rows.
func (*leadingRows) Close() {}
