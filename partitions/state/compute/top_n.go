package compute

import (
	"cmp"
	"container/heap"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/resource/timeslice"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

// topNHeap keeps the first N rows in a sort order. The rows stay in their input order until there are more than N, because sorted input is
// cheap to sort again. From then on they are a heap, with the row that sorts last on top.
type topNHeap struct {
	env      *expr.Env
	order    []command.SortKey
	distinct map[string]bool // encoded rows in the heap; nil unless DISTINCT
	limit    int64
	rows     []sortedRow
	isHeap   bool
	bytes    int
	// presorted is the number of leading ORDER BY terms by which the input is already sorted. complete is true if
	// all remaining input sorts after the rows in the heap.
	presorted int
	complete  bool
	// decode decodes the remaining needed columns of the current object into Env.Row. The columns in
	// DecodedPushdownExpr.SortColumns are already decoded.
	decode func() error
}

type sortedRow struct {
	keys []datum.Datum
	row  []byte
}

func newTopNHeap(p *DecodedPushdownExpr, env *expr.Env, limit int64) *topNHeap {
	f := &topNHeap{env: env, order: p.OrderBy, limit: limit}
	if p.Distinct {
		f.distinct = make(map[string]bool)
	}
	return f
}

// Len implements heap.Interface.
func (f *topNHeap) Len() int { return len(f.rows) }

// Less implements heap.Interface. The row that sorts last is on top.
func (f *topNHeap) Less(i, j int) bool { return f.compare(f.rows[i].keys, f.rows[j].keys) > 0 }

// Swap implements heap.Interface.
func (f *topNHeap) Swap(i, j int) { f.rows[i], f.rows[j] = f.rows[j], f.rows[i] }

// Push implements heap.Interface.
func (f *topNHeap) Push(x any) { f.rows = append(f.rows, x.(sortedRow)) }

// Pop implements heap.Interface.
func (f *topNHeap) Pop() any {
	last := f.rows[len(f.rows)-1]
	f.rows[len(f.rows)-1] = sortedRow{}
	f.rows = f.rows[:len(f.rows)-1]
	return last
}

func (f *topNHeap) compare(a, b []datum.Datum) int {
	for i, o := range f.order {
		if c := f.compareKey(a[i], b[i], o); c != 0 {
			return c
		}
	}
	return 0
}

// compareKey compares two values of one sort key.
func (f *topNHeap) compareKey(a, b datum.Datum, o command.SortKey) int {
	switch {
	case a.IsNull() && b.IsNull():
		return 0
	case a.IsNull() || b.IsNull():
		if a.IsNull() == o.NullsFirst {
			return -1
		}
		return 1
	}
	c := f.env.Compare(a, b)
	if o.Descending {
		return -c
	}
	return c
}

// last returns the keys of the row that sorts last.
func (f *topNHeap) last() []datum.Datum {
	if !f.isHeap {
		heap.Init(f)
		f.isHeap = true
	}
	return f.rows[0].keys
}

// wants reports whether a projected row would be among the first N.
func (f *topNHeap) wants(values []datum.Datum) bool {
	if int64(len(f.rows)) < f.limit {
		return true
	}
	last := f.last()
	for i, o := range f.order {
		if c := f.compareKey(values[o.Column], last[i], o); c != 0 {
			f.complete = c > 0 && i < f.presorted
			return c < 0
		}
	}
	return false
}

// wantsRow is like f.wants, but takes a table row that has not been projected. The columns argument lists the
// positions of the sort keys in that row.
func (f *topNHeap) wantsRow(row []datum.Datum, columns []int) bool {
	if int64(len(f.rows)) < f.limit {
		return true
	}
	last := f.last()
	for i, o := range f.order {
		if c := f.compareKey(row[columns[i]], last[i], o); c != 0 {
			f.complete = c > 0 && i < f.presorted
			return c < 0
		}
	}
	return false
}

func (r sortedRow) size() int {
	return len(r.row) + int(datum.TupleBytes(r.keys)) + 64*len(r.keys) + 48
}

// insert adds a copy of row, and evicts the row that sorts last if the heap is full. The caller must first check the
// row with f.wants.
func (f *topNHeap) insert(values []datum.Datum, row []byte) (err error) {
	if f.distinct != nil {
		if f.distinct[string(row)] {
			return nil
		}
		f.distinct[string(row)] = true
	}
	r := sortedRow{keys: make([]datum.Datum, len(f.order))}
	r.row, err = timeslice.Append(f.env.Interrupt, nil, row)
	for i := 0; i < len(f.order) && err == nil; i++ {
		r.keys[i], err = values[f.order[i].Column].Clone(f.env)
	}
	if err != nil {
		return err
	}
	f.bytes += r.size()
	if int64(len(f.rows)) < f.limit {
		f.rows = append(f.rows, r)
		return nil
	}
	out := f.rows[0]
	f.rows[0] = r
	heap.Fix(f, 0)
	f.bytes -= out.size()
	if f.distinct != nil {
		delete(f.distinct, string(out.row))
	}
	return nil
}

// sort sorts the rows into their final order.
func (f *topNHeap) sort() error {
	return datum.Sort(f.env, f.rows, func(a, b sortedRow) int { return f.compare(a.keys, b.keys) })
}

// FiltersBySortKey reports whether most rows can be discarded by their sort keys alone. The other columns then need
// not be decoded in advance; see SetLateDecoder.
func (g *ResultBuilder) FiltersBySortKey() bool { return g.topN != nil && g.prog.SortColumns != nil }

// SetLateDecoder sets the function that decodes the remaining columns of a row that enters the top N.
func (g *ResultBuilder) SetLateDecoder(rest func() error) { g.topN.decode = rest }

// SetPresorted declares that the input is already sorted by the given number of leading ORDER BY terms.
func (g *ResultBuilder) SetPresorted(terms int) {
	if g.topN != nil {
		g.topN.presorted = terms
	}
}

// addToTopN adds the object in Env.Row to the top-N heap. If the heap outgrows its memory limit, or DISTINCT cannot
// be decided by comparing encodings, the builder falls back to sending all rows. The receiver sorts and limits them
// anyway.
func (g *ResultBuilder) addToTopN() error {
	f := g.topN
	if g.prog.SortColumns != nil {
		if !f.wantsRow(g.evaluator.Row, g.prog.SortColumns) {
			if f.complete {
				return cmp.Or(g.Finish(), ErrStopScan)
			}
			return nil
		}
		if err := f.decode(); err != nil {
			return err
		}
	}
	row, err := g.evaluator.project(g.prog.Project)
	if err != nil {
		return err
	}
	values := g.evaluator.Values
	if f.distinct == nil || hasCanonicalEncoding(values) && len(row) <= maxMapKeyBytes {
		if f.wants(values) {
			if err := g.evaluator.Env.ChargeCopies(3, int64(len(row))); err != nil { // copies for the row, its sort keys and the DISTINCT set
				return err
			}
			if err := f.insert(values, row); err != nil {
				return err
			}
		} else if f.complete {
			return cmp.Or(g.Finish(), ErrStopScan)
		}
		if f.bytes <= g.workMemBytes {
			return nil
		}
		row = nil
	}
	for i := range f.rows {
		g.Send(f.rows[i].row)
	}
	g.topN = nil
	if row != nil {
		g.Send(g.evaluator.copyResultRow(row))
	}
	return g.full()
}
