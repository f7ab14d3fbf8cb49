package expr

import (
	"cmp"
	"math"
	"slices"
	"strconv"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/timefn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// finalOfSet computes the result of an ordered-set aggregate.
func (o *OrderedAccumulator) finalOfSet(n int, next func() ([]datum.Datum, error)) (datum.Datum, error) {
	if o.direct == nil { // no input rows, but the direct arguments do not depend on a row
		o.env.Row = nil
		for _, x := range o.a.Args {
			v, err := x.Eval(o.env)
			if err != nil {
				return datum.Datum{}, err
			}
			o.direct = append(o.direct, v)
		}
	}
	switch o.a.Fn.Name {
	case "rank", "dense_rank", "percent_rank", "cume_dist":
		return o.hypothetical(n, next)
	case "mode":
		return o.mode(n, next)
	}
	fractions := o.direct[0].Array()
	if fractions == nil {
		one, err := o.percentiles(o.direct[:1], n, next)
		return one[0], err
	}
	elems, err := o.percentiles(fractions.Elems, n, next)
	if err != nil || n == 0 {
		return datum.Datum{}, err
	}
	t, _ := o.a.Typ.Elem()
	return datum.NewArrayDims(t, fractions.Dims, elems), nil
}

// percentiles returns the percentile of the n sorted rows for each of the fractions.
func (o *OrderedAccumulator) percentiles(fractions []datum.Datum, n int, next func() ([]datum.Datum, error)) ([]datum.Datum, error) {
	values := make([]datum.Datum, len(fractions))
	ascending := make([]int, 0, len(fractions)) // indexes of the non-NULL fractions
	for i, f := range fractions {
		if f.IsNull() {
			continue
		}
		if p := f.Float(); !(p >= 0 && p <= 1) {
			return values, pgerror.New(pgerror.NumericValueOutOfRange, "percentile value %s is not between 0 and 1", strconv.FormatFloat(p, 'g', 6, 64))
		}
		ascending = append(ascending, i)
	}
	if n == 0 {
		return values, nil
	}
	slices.SortFunc(ascending, func(a, b int) int { return cmp.Compare(fractions[a].Float(), fractions[b].Float()) })
	var before, here datum.Datum // the last two rows that were read
	for read, i := 0, 0; i < len(ascending); i++ {
		low, high, part := o.position(fractions[ascending[i]].Float(), n)
		for ; read < high; read++ {
			row, err := next()
			if err != nil {
				return values, err
			}
			before, here = here, row[0]
		}
		if low == high {
			before = here
		}
		var err error
		if values[ascending[i]], err = interpolate(before, here, part); err != nil {
			return values, err
		}
	}
	return values, nil
}

// position locates a percentile among n sorted rows. The percentile lies between rows low and high, counted from 1.
// part is the interpolation weight, from 0 at row low to 1 at row high.
func (o *OrderedAccumulator) position(fraction float64, n int) (low, high int, part float64) {
	if o.a.Fn.Name == "percentile_disc" {
		at := max(1, int(math.Ceil(fraction*float64(n))))
		return at, at, 0
	}
	at := fraction * float64(n-1)
	return int(math.Floor(at)) + 1, int(math.Ceil(at)) + 1, at - math.Floor(at)
}

// interpolate returns low + part*(high-low) for floats or intervals.
func interpolate(low, high datum.Datum, part float64) (datum.Datum, error) {
	if part == 0 {
		return low, nil
	}
	if low.Kind() == datum.KindFloat {
		return datum.NewFloat(low.Float() + float64(part*(high.Float()-low.Float()))), nil
	}
	d, err := timefn.IntervalSub(high, low)
	if err == nil {
		d, err = timefn.IntervalMul(d, datum.NewFloat(part))
	}
	if err != nil {
		return datum.Datum{}, err
	}
	return timefn.IntervalAdd(d, low)
}

// mode returns the most frequent value. In a tie it returns the first in sort order.
func (o *OrderedAccumulator) mode(n int, next func() ([]datum.Datum, error)) (datum.Datum, error) {
	var best, value datum.Datum
	bestCount, equal := 0, 0
	for range n {
		row, err := next()
		if err != nil {
			return best, err
		}
		if equal == 0 || !o.env.Equal(value, row[0]) {
			value, equal = row[0], 0
		}
		if equal++; equal > bestCount {
			best, bestCount = value, equal
		}
	}
	return best, nil
}

// hypothetical computes a hypothetical-set aggregate: the rank that a row made of the direct arguments would have.
func (o *OrderedAccumulator) hypothetical(n int, next func() ([]datum.Datum, error)) (datum.Datum, error) {
	before, different, peers := 0, 0, 0
	var last []datum.Datum
	for range n {
		row, err := next()
		if err != nil {
			return datum.Datum{}, err
		}
		c := o.compare(row, o.direct)
		if c > 0 {
			break
		}
		if c == 0 {
			peers++
			continue
		}
		if before++; last == nil || o.compare(last, row) != 0 {
			different++
			last = append(last[:0], row...)
		}
	}
	switch o.a.Fn.Name {
	case "rank":
		return datum.NewInt(int64(before) + 1), nil
	case "dense_rank":
		return datum.NewInt(int64(different) + 1), nil
	case "percent_rank":
		return datum.NewFloat(float64(before) / float64(max(n, 1))), nil
	}
	return datum.NewFloat(float64(before+peers+1) / float64(n+1)), nil
}
