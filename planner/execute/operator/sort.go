package operator

import (
	"container/heap"
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/spill"
	"github.com/ssmr/ssmr/planner/plan"
)

// sortRows sorts its input, or finds its top N rows. If the rows exceed work_mem, it performs an external merge
// sort.
type sortRows struct {
	run    *Runtime
	input  Rows
	order  []command.Order
	first  int64 // number of rows needed; negative means all
	memory Memory

	compareValues func(a, b datum.Datum) int // Env.Compare

	sorted bool
	kept   []sortRow
	room   arena
	at     int

	runs   []*spill.Run // sorted runs, in input order
	merged *mergeRows   // merges the runs; nil if all rows are in buffer
	method string
	disk   int64 // bytes written
}

// sortRow is a row with its position in the input, which makes the sort stable.
type sortRow struct {
	row   []datum.Datum
	place int64
}

// sortRowBytes is twice the size of a sortRow, excluding the row itself, because sorting needs a second slice.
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
	if r.at >= len(r.kept) {
		return nil, false, nil
	}
	row := r.kept[r.at].row
	r.kept[r.at].row = nil
	r.at++
	return row, true, nil
}

func (r *sortRows) compare(a, b sortRow) int {
	if c := compareBy(r.compareValues, a.row, b.row, r.order); c != 0 {
		return c
	}
	if a.place < b.place {
		return -1
	}
	return 1
}

func (r *sortRows) sort(ctx context.Context) error {
	r.sorted, r.compareValues = true, r.run.Env.Compare
	if r.first == 0 {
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
		if err := r.run.Env.Spend(workOf(row)); err != nil {
			return err
		}
		if err := r.keep(ctx, sortRow{row, place}); err != nil {
			return err
		}
	}
	r.input.Close()
	if len(r.runs) == 0 {
		r.method = "quicksort"
		if r.first > 0 && int64(len(r.kept)) >= r.first {
			r.method = "top-N heapsort"
		}
		return datum.Sort(r.run.Env, r.kept, r.compare)
	}
	r.method = "external merge"
	if err := r.spill(); err != nil {
		return err
	}
	return r.merge(ctx)
}

// addRow adds a copy of row to the buffer. In a top-N sort, the buffer is a heap with the greatest row on top.
func (r *sortRows) keep(ctx context.Context, row sortRow) error {
	if r.first > 0 && int64(len(r.kept)) >= r.first {
		return r.replace(ctx, row)
	}
	size := RowBytes(row.row) + sortRowBytes
	fits, err := r.memory.Fits(ctx, size)
	if err == nil && !fits {
		if err = r.spill(); err == nil {
			err = r.memory.Need(ctx, size)
		}
	}
	if err != nil {
		return err
	}
	if row.row = r.room.clone(row.row); len(r.kept) == cap(r.kept) && len(r.kept) < 1<<10 { // append would copy them at each power of two
		r.kept = slices.Grow(r.kept, max(3*len(r.kept), 8))
	}
	if r.first > 0 {
		heap.Push((*sortHeap)(r), row)
	} else {
		r.kept = append(r.kept, row)
	}
	return nil
}

// replace replaces the greatest row in the heap with row, unless row sorts after it.
func (r *sortRows) replace(ctx context.Context, row sortRow) error {
	last := &r.kept[0]
	if r.compare(row, *last) > 0 {
		return nil
	}
	grows := RowBytes(row.row) - RowBytes(last.row)
	if fits, err := r.memory.Fits(ctx, grows); err != nil {
		return err
	} else if !fits {
		if err := r.spill(); err != nil {
			return err
		}
		return r.keep(ctx, row)
	}
	copy(last.row, row.row)
	last.place = row.place
	heap.Fix((*sortHeap)(r), 0)
	return nil
}

// spill writes the buffered rows to disk as a sorted run.
func (r *sortRows) spill() error {
	if len(r.kept) == 0 {
		return nil
	}
	if err := datum.Sort(r.run.Env, r.kept, r.compare); err != nil {
		return err
	}
	to := r.run.newRun()
	r.runs = append(r.runs, to)
	for i := range r.kept {
		if err := r.run.write(to, r.kept[i].row); err != nil {
			return err
		}
	}
	clear(r.kept)
	r.kept, r.room = r.kept[:0], arena{}
	r.memory.Release()
	r.disk += to.Size()
	return to.Finish()
}

// merge sets up r.merged to read the runs in sorted order.
func (r *sortRows) merge(ctx context.Context) error {
	r.kept = nil
	runs, err := r.run.fewerRuns(ctx, r.runs, r.order, r.run.fanIn())
	if err == nil {
		r.merged, runs = r.run.mergeRuns(runs, r.order, r.first), nil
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
	r.kept, r.room, r.runs, r.merged = nil, arena{}, nil, nil
	r.sorted, r.at = true, 0
	r.memory.Release()
}

// Used implements UsageReporter.
func (r *sortRows) Used() plan.StageUse {
	return plan.StageUse{Method: r.method, Memory: r.memory.most, Disk: r.disk}
}

// sortHeap views the buffered rows as a max-heap.
type sortHeap sortRows

func (h *sortHeap) Len() int           { return len(h.kept) }
func (h *sortHeap) Less(i, j int) bool { return (*sortRows)(h).compare(h.kept[i], h.kept[j]) > 0 }
func (h *sortHeap) Swap(i, j int)      { h.kept[i], h.kept[j] = h.kept[j], h.kept[i] }

// Push and Pop implement heap.Interface.
func (h *sortHeap) Push(x any) { h.kept = append(h.kept, x.(sortRow)) }

// Pop is part of heap.Interface.
func (h *sortHeap) Pop() any {
	last := h.kept[len(h.kept)-1]
	h.kept = h.kept[:len(h.kept)-1]
	return last
}
