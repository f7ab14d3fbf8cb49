package expr

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/aggfn"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
)

// OrderedAccumulator is the accumulator for an aggregate that must sort its input: an aggregate with DISTINCT or
// ORDER BY, or an ordered-set aggregate. To limit memory use, the caller can remove the buffered rows with Take and
// later pass all rows to FinalOf.
type OrderedAccumulator struct {
	env    *Env
	a      *Aggregate
	order  []RowOrder
	direct []datum.Datum // direct arguments of an ordered-set aggregate; nil before the first row
	rows   [][]datum.Datum
	size   int
	// seen and prevSameHash form a chained hash table for DISTINCT. seen maps a hash of the arguments to the number
	// of the latest row with that hash, counted from 1. prevSameHash holds, for each row, the number of the
	// previous row with the same hash, or 0.
	seen         map[uint64]int32
	prevSameHash []int32
}

// RowOrder is one sort key: a column and its direction.
type RowOrder struct {
	Column     int
	Descending bool
	NullsFirst bool
}

func newOrdered(env *Env, a *Aggregate) *OrderedAccumulator {
	o := &OrderedAccumulator{env: env, a: a, order: a.rowOrder()}
	if a.Distinct {
		o.seen = map[uint64]int32{}
	}
	return o
}

// rowOrder returns the sort keys of the buffered rows: the ORDER BY keys, followed by the arguments if DISTINCT is
// used. The rows of an ordered-set aggregate do not contain the arguments.
func (a *Aggregate) rowOrder() []RowOrder {
	first := len(a.Args)
	if a.Fn.ordered {
		first = 0
	}
	var order []RowOrder
	for i, o := range a.OrderBy {
		order = append(order, RowOrder{Column: first + i, Descending: o.Descending, NullsFirst: o.NullsFirst})
	}
	for i := range a.Args {
		if a.Distinct {
			order = append(order, RowOrder{Column: i})
		}
	}
	return order
}

// Add implements Accumulator.
func (o *OrderedAccumulator) Add(args []datum.Datum) error {
	n := len(o.a.Args)
	if o.a.Fn.ordered {
		if o.direct == nil {
			o.direct = append([]datum.Datum{}, args[:n]...)
		}
		if args = args[n:]; args[0].IsNull() && IsOrderedSet(o.a.Fn.Name) {
			return nil
		}
	}
	if o.seen != nil {
		if known, err := o.isDuplicate(args[:n]); known || err != nil {
			return err
		}
		o.size += 16
	}
	o.rows = append(o.rows, slices.Clone(args))
	o.size += 24
	for _, d := range args {
		o.size += int(d.MemoryBytes())
	}
	return nil
}

// isDuplicate reports whether an earlier row had equal arguments. If not, it records args for the row that is about
// to be added.
func (o *OrderedAccumulator) isDuplicate(args []datum.Datum) (bool, error) {
	var hash uint64
	for _, d := range args {
		hash = o.env.Hash(hash, d)
	}
	for i := o.seen[hash]; i > 0; i = o.prevSameHash[i-1] {
		if err := o.env.Spend(1); err != nil {
			return false, err
		}
		if slices.EqualFunc(o.rows[i-1][:len(args)], args, o.env.Equal) {
			return true, nil
		}
	}
	o.prevSameHash = append(o.prevSameHash, o.seen[hash])
	o.seen[hash] = int32(len(o.prevSameHash))
	return false, nil
}

// AppendPartial implements Accumulator. There is no partial state, so it appends nothing.
func (o *OrderedAccumulator) AppendPartial(dst []datum.Datum) ([]datum.Datum, error) { return dst, nil }

// Merge implements Accumulator.
func (o *OrderedAccumulator) Merge([]datum.Datum) error { return aggfn.ErrNoPartial() }

// Size implements Accumulator.
func (o *OrderedAccumulator) Size() int { return 64 + o.size }

// Order returns the sort order of the rows that Take returns and FinalOf expects.
func (o *OrderedAccumulator) Order() []RowOrder { return o.order }

func (o *OrderedAccumulator) compare(x, y []datum.Datum) int {
	for _, by := range o.order {
		if c := o.env.compareNulls(x[by.Column], y[by.Column], by.Descending, by.NullsFirst); c != 0 {
			return c
		}
	}
	return 0
}

// Take removes the buffered rows from the accumulator and returns them sorted.
func (o *OrderedAccumulator) Take() ([][]datum.Datum, error) {
	rows := o.rows
	o.rows, o.size, o.prevSameHash = nil, 0, nil
	clear(o.seen)
	return rows, datum.Sort(o.env, rows, o.compare)
}

// Final implements Accumulator.
func (o *OrderedAccumulator) Final() (datum.Datum, error) {
	rows, err := o.Take()
	if err != nil {
		return datum.Datum{}, err
	}
	return o.FinalOf(len(rows), func() (row []datum.Datum, err error) {
		row, rows = rows[0], rows[1:]
		return row, nil
	})
}

// FinalOf is like Final, but aggregates n rows that the caller supplies by calling next. next must return the rows
// in sort order, and is called at most n times. Each row needs to remain valid only until the following call. Rows
// from different calls of Take may duplicate each other; FinalOf skips the duplicates if the aggregate uses
// DISTINCT.
func (o *OrderedAccumulator) FinalOf(n int, next func() ([]datum.Datum, error)) (datum.Datum, error) {
	read := func() ([]datum.Datum, error) {
		if err := o.env.Spend(sqlfn.CallWork); err != nil {
			return nil, err
		}
		return next()
	}
	if o.a.Fn.ordered {
		return o.finalOfSet(n, read)
	}
	args := len(o.a.Args)
	acc := o.a.unordered(o.env)
	var last []datum.Datum
	for i := range n {
		row, err := read()
		if err != nil {
			return datum.Datum{}, err
		}
		if o.a.Distinct {
			if i > 0 && slices.EqualFunc(last, row[:args], o.env.Equal) {
				continue
			}
			last = append(last[:0], row[:args]...)
		}
		if err := acc.Add(row[:args]); err != nil {
			return datum.Datum{}, err
		}
	}
	return acc.Final()
}
