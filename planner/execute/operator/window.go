package operator

import (
	"context"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// windowRows computes window functions. It buffers one window partition at a time, and reads only as far
// ahead as its functions need.
type windowRows struct {
	run    *Runtime
	plan   *plan.Window
	input  Rows
	memory Memory
	states Memory // charged for aggregate states

	frames []windowFrame // one for each function
	values []windowValue // one for each function, over the current partition
	needs  lookahead
	part   windowPartition
	at     int           // index of the next row in part
	ahead  []datum.Datum // first row of the next partition, or nil
	ended  bool          // the input is exhausted
	begun  bool
	width  int // number of input columns
	held   rowMemory
	output outputRow
	out    []datum.Datum // output.row
}

// windowPartition holds the rows of one PARTITION BY partition.
type windowPartition struct {
	rows     rowStore
	last     []datum.Datum // the last row added
	peers    peerGroups
	complete bool // no further rows belong to the partition
}

func (r *Runtime) openWindow(s *plan.Window) (Rows, error) {
	input, err := r.Open(s.Input)
	if err != nil {
		return nil, err
	}
	out, err := r.newOutputRow(s.Width())
	if err != nil {
		input.Close()
		return nil, err
	}
	w := &windowRows{run: r, plan: s, input: input, memory: r.Memory("The window"), states: r.stateMemory("The window"),
		held: rowMemory{run: r}, width: s.Input.Width(), output: out, out: out.row}
	w.part.rows, w.part.complete = r.newRowStore(&w.memory), true
	return w, nil
}

// Next implements Rows.
func (r *windowRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	if !r.begun {
		r.begun = true
		if err := r.begin(); err != nil {
			return nil, false, err
		}
	}
	r.held.release()
	if ok, err := r.advance(ctx); !ok {
		return nil, false, err
	}
	made := r.run.valueBytes()
	for i, value := range r.values {
		if err := r.run.Env.Spend(RowWork); err != nil {
			return nil, false, err
		}
		var err error
		if r.out[r.width+i], err = value(r.at); err != nil {
			return nil, false, err
		}
		r.run.releaseValuesTo(made)
		if err := r.held.hold(r.out[r.width+i].MemoryBytes()); err != nil {
			return nil, false, err
		}
	}
	row, err := r.part.rows.at(r.at)
	if err != nil {
		return nil, false, err
	}
	copy(r.out, row)
	r.at++
	if ok, err := r.run.accepts(r.plan.While, r.out); !ok {
		return nil, false, err
	}
	return r.out, true, nil
}

// begin evaluates the offsets of the frames.
func (r *windowRows) begin() error {
	r.frames = make([]windowFrame, len(r.plan.Functions))
	for i := range r.frames {
		f := &r.frames[i]
		f.run, f.plan, f.order = r.run, &r.plan.Functions[i].Frame, r.plan.Order
		if err := f.offsets(); err != nil {
			return err
		}
	}
	r.measureLookahead()
	return nil
}

// advance reads input until the next row can be computed. It returns false if there is no next row.
func (r *windowRows) advance(ctx context.Context) (bool, error) {
	for {
		var err error
		switch {
		case !r.part.complete && r.canCompute(), r.part.complete && r.at < r.part.rows.count:
			return true, nil
		case !r.part.complete:
			err = r.readRow(ctx)
		case r.ended:
			return false, nil
		default:
			err = r.beginPartition()
		}
		if err != nil {
			return false, err
		}
	}
}

// readRow adds the next input row to the current window partition, or marks the partition as complete.
func (r *windowRows) readRow(ctx context.Context) error {
	row := r.ahead
	if r.ahead = nil; row == nil {
		input, ok, err := r.input.Next(ctx)
		if !ok {
			r.ended, r.part.complete = true, true
			return err
		}
		row = input
	}
	if err := r.run.Env.Spend(bufferWork(row)); err != nil {
		return err
	}
	if r.part.last != nil && !r.sameValues(r.part.last, row, r.plan.Partition) {
		r.ahead, r.part.complete = Clone(row), true
		return nil
	}
	return r.part.add(ctx, r, row)
}

// beginPartition starts an empty window partition and sets up its functions.
func (r *windowRows) beginPartition() error {
	r.clear()
	r.values = r.values[:0]
	for i := range r.plan.Functions {
		value, err := r.function(i)
		if err != nil {
			return err
		}
		r.values = append(r.values, value)
	}
	return nil
}

// clear discards the current window partition.
func (r *windowRows) clear() {
	r.part.rows.clear()
	r.states.Release()
	r.part, r.at = windowPartition{rows: r.part.rows}, 0
}

func (r *windowRows) sameValues(a, b []datum.Datum, columns []int) bool {
	for _, c := range columns {
		if !r.run.Env.Equal(a[c], b[c]) {
			return false
		}
	}
	return true
}

// add appends a row. The row starts a new peer group unless it is a peer of the previous row.
func (p *windowPartition) add(ctx context.Context, r *windowRows, row []datum.Datum) error {
	p.peers.add(p.last == nil || !r.peers(p.last, row))
	p.last = append(p.last[:0], row...)
	return p.rows.add(ctx, row)
}

func (r *windowRows) peers(a, b []datum.Datum) bool {
	return compareBy(r.run.Env.Compare, a, b, r.plan.Order) == 0
}

// windowValue returns a window function's value for row at of the partition. It is called for every row, in order.
type windowValue func(at int) (datum.Datum, error)

// function returns the windowValue of a function for the current partition.
func (r *windowRows) function(number int) (windowValue, error) {
	f, fr := &r.plan.Functions[number], &r.frames[number]
	fr.begin(&r.part)
	if f.Aggregate != nil {
		over := &windowAggregate{run: r.run, call: f.Aggregate, frame: fr, memory: &r.states}
		return over.value, nil
	}
	call := &windowCall{run: r.run, call: f.Call, part: &r.part, frame: fr}
	return call.function()
}

// Close implements Rows.
func (r *windowRows) Close() {
	r.input.Close()
	r.clear()
	r.ahead, r.ended, r.part.complete = nil, true, true
	r.held.release()
	r.output.memory.Release()
}

// windowFrame tracks the frame of the current row: the rows that a window function is computed over.
type windowFrame struct {
	run   *Runtime
	plan  *plan.Frame
	order []command.SortKey
	// startOffset and endOffset are the evaluated offsets of the frame's bounds, if any. They are row counts for
	// ROWS, peer group counts for GROUPS, and value distances for RANGE.
	startOffset, endOffset datum.Datum

	part       *windowPartition
	start, end int // the current frame is the rows [start, end)
}
