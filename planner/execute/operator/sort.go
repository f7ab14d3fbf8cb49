package operator

import (
	"container/heap"
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/resource/spill"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// sortRows sorts its input, or finds its top N rows. If the rows exceed work_mem, it performs an external merge
// sort.
type sortRows struct {
	run    *Runtime
	input  Rows
	order  []command.SortKey
	limit  int64 // number of rows needed; negative means all
	memory Memory

	compareValues func(a, b datum.Datum) int // Env.Compare

	sorted    bool
	buffer    []sortRow
	rowCopies rowArena
	at        int

	runs   []*spill.Run // sorted runs, in input order
	merged *mergeRows   // merges the runs; nil if all rows are in buffer
	method string
	disk   int64 // bytes written
}

// sortRow is a row with its position in the input, which makes the sort stable.
type sortRow struct {
	row      []datum.Datum
	position int64
}

// sortRowBytes is the memory that the sort needs for each row in addition to the row's values. It is twice the size
// of a sortRow, because sorting needs a second slice.
const sortRowBytes = 2 * 32

func (r *sortRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	if !r.sorted {
		if err := r.sort(ctx); err != nil {
			return nil, false, err
		}
	}
	if r.merged != nil {
		return r.merged.Next(ctx)
	}
	if r.at >= len(r.buffer) {
		return nil, false, nil
	}
	row := r.buffer[r.at].row
	r.buffer[r.at].row = nil
	r.at++
	return row, true, nil
}

func (r *sortRows) compare(a, b sortRow) int {
	if c := compareBy(r.compareValues, a.row, b.row, r.order); c != 0 {
		return c
	}
	if a.position < b.position {
		return -1
	}
	return 1
}

func (r *sortRows) sort(ctx context.Context) error {
	r.sorted, r.compareValues = true, r.run.Env.Compare
	if r.limit == 0 {
		r.input.Close()
		return nil
	}
	for place := int64(0); ; place++ {
		row, ok, err := r.input.Next(ctx)
		if err != nil {
			return err
		}
		if !ok {
			break
		}
		if err := r.run.Env.Spend(bufferWork(row)); err != nil {
			return err
		}
		if err := r.addRow(ctx, sortRow{row, place}); err != nil {
			return err
		}
	}
	r.input.Close()
	if len(r.runs) == 0 {
		r.method = "quicksort"
		if r.limit > 0 && int64(len(r.buffer)) >= r.limit {
			r.method = "top-N heapsort"
		}
		return datum.Sort(r.run.Env, r.buffer, r.compare)
	}
	r.method = "external merge"
	if err := r.spill(); err != nil {
		return err
	}
	return r.merge(ctx)
}

// addRow adds a copy of row to the buffer. In a top-N sort, the buffer is a heap with the greatest row on top.
func (r *sortRows) addRow(ctx context.Context, row sortRow) error {
	if r.limit > 0 && int64(len(r.buffer)) >= r.limit {
		return r.replace(ctx, row)
	}
	size := RowBytes(row.row) + sortRowBytes
	fits, err := r.memory.TryReserve(ctx, size)
	if err == nil && !fits {
		if err = r.spill(); err == nil {
			err = r.memory.Reserve(ctx, size)
		}
	}
	if err != nil {
		return err
	}
	if row.row = r.rowCopies.clone(row.row); len(r.buffer) == cap(r.buffer) && len(r.buffer) < 1<<10 { // append would copy them at each power of two
		r.buffer = slices.Grow(r.buffer, max(3*len(r.buffer), 8))
	}
	if r.limit > 0 {
		heap.Push((*sortHeap)(r), row)
	} else {
		r.buffer = append(r.buffer, row)
	}
	return nil
}

// replace replaces the greatest row in the heap with row, unless row sorts after it.
func (r *sortRows) replace(ctx context.Context, row sortRow) error {
	last := &r.buffer[0]
	if r.compare(row, *last) > 0 {
		return nil
	}
	grows := RowBytes(row.row) - RowBytes(last.row)
	if fits, err := r.memory.TryReserve(ctx, grows); err != nil {
		return err
	} else if !fits {
		if err := r.spill(); err != nil {
			return err
		}
		return r.addRow(ctx, row)
	}
	copy(last.row, row.row)
	last.position = row.position
	heap.Fix((*sortHeap)(r), 0)
	return nil
}

// spill writes the buffered rows to disk as a sorted run.
func (r *sortRows) spill() error {
	if len(r.buffer) == 0 {
		return nil
	}
	if err := datum.Sort(r.run.Env, r.buffer, r.compare); err != nil {
		return err
	}
	to := r.run.newRun()
	r.runs = append(r.runs, to)
	for i := range r.buffer {
		if err := r.run.write(to, r.buffer[i].row); err != nil {
			return err
		}
	}
	clear(r.buffer)
	r.buffer, r.rowCopies = r.buffer[:0], rowArena{}
	r.memory.Release()
	r.disk += to.Size()
	return to.Finish()
}

// merge sets up r.merged to read the runs in sorted order.
func (r *sortRows) merge(ctx context.Context) error {
	r.buffer = nil
	runs, err := r.run.reduceRuns(ctx, r.runs, r.order, r.run.fanIn())
	if err == nil {
		r.merged, runs = r.run.mergeRuns(runs, r.order, r.limit), nil
	}
	r.runs = runs
	return err
}

func (r *sortRows) Close() {
	r.input.Close()
	if r.merged != nil {
		r.merged.Close()
	}
	for _, run := range r.runs {
		run.Release()
	}
	r.buffer, r.rowCopies, r.runs, r.merged = nil, rowArena{}, nil, nil
	r.sorted, r.at = true, 0
	r.memory.Release()
}

// Used implements UsageReporter.
func (r *sortRows) Used() plan.StageUsage {
	return plan.StageUsage{Method: r.method, Memory: r.memory.peak, Disk: r.disk}
}

// sortHeap views the buffered rows as a max-heap.
type sortHeap sortRows

func (h *sortHeap) Len() int           { return len(h.buffer) }
func (h *sortHeap) Less(i, j int) bool { return (*sortRows)(h).compare(h.buffer[i], h.buffer[j]) > 0 }
func (h *sortHeap) Swap(i, j int)      { h.buffer[i], h.buffer[j] = h.buffer[j], h.buffer[i] }

// Push and Pop implement heap.Interface.
func (h *sortHeap) Push(x any) { h.buffer = append(h.buffer, x.(sortRow)) }

// Pop is part of heap.Interface.
func (h *sortHeap) Pop() any {
	last := h.buffer[len(h.buffer)-1]
	h.buffer = h.buffer[:len(h.buffer)-1]
	return last
}
