package arrayfn

import (
	"math"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

func arraySubscript(format string, args ...any) *pgerror.Error {
	return pgerror.New("2202E", format, args...)
}

// arrayAssigned returns a copy of an array with one element replaced. A one-dimensional array is extended if
// necessary, and the gap is filled with NULLs.
func arrayAssigned(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	if a[2].IsNull() {
		return datum.Datum{}, nil
	}
	elem, _ := c.Type().Elem()
	indexes := a[2].Array().Elems
	if err := sqlfn.CheckDims(len(indexes)); err != nil {
		return datum.Datum{}, err
	}
	at := make([]int64, len(indexes))
	for i, x := range indexes {
		if x.IsNull() {
			return datum.Datum{}, sqlfn.ErrNullSubscript("array")
		}
		at[i] = x.Int()
	}
	var dims []datum.Dim
	var elems []datum.Datum
	if !a[0].IsNull() {
		dims, elems = a[0].Array().Dims, a[0].Array().Elems
	}
	if len(dims) == 0 {
		for _, i := range at {
			dims = append(dims, datum.Dim{Len: 1, Lower: int32(i)})
		}
		return datum.NewArrayDims(elem, dims, []datum.Datum{a[1]}), nil
	}
	if len(dims) != len(at) {
		return datum.Datum{}, arraySubscript("wrong number of array subscripts")
	}
	lower, length := int64(dims[0].Lower), int64(dims[0].Len)
	if len(dims) == 1 {
		first, last := min(lower, at[0]), max(lower+length-1, at[0])
		grown, err := env.AllocElements(int(min(last-first+1, sqlfn.MaxElements+1)))
		if err != nil {
			return datum.Datum{}, err
		}
		grown = grown[:last-first+1]
		copyElements(env, grown[lower-first:], elems)
		grown[at[0]-first] = a[1]
		return datum.NewArrayDims(elem, []datum.Dim{{Len: int32(len(grown)), Lower: int32(first)}}, grown), nil
	}
	place := int64(0)
	for i, d := range dims {
		n := at[i] - int64(d.Lower)
		if n < 0 || n >= int64(d.Len) {
			return datum.Datum{}, arraySubscript("array subscript out of range")
		}
		place = place*int64(d.Len) + n
	}
	changed, err := env.AllocElements(len(elems))
	if err != nil {
		return datum.Datum{}, err
	}
	changed = appendElements(env, changed, elems)
	changed[place] = a[1]
	return datum.NewArrayDims(elem, dims, changed), nil
}

// NoBound marks an omitted slice bound, which defaults to the array's own bound.
const NoBound = math.MinInt64

// dimRange is the zero-based range [first, last) that is assigned in one dimension.
type dimRange struct{ first, last int64 }

// sliceAssigned returns a copy of an array in which the elements within the bounds are replaced, in order, by the
// source elements. A one-dimensional array is extended if necessary, and gaps are filled with NULLs.
func sliceAssigned(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	elem, _ := c.Type().Elem()
	whole := a[0]
	if whole.IsNull() {
		whole = datum.NewArray(elem, nil)
	}
	if a[2].IsNull() || len(a[2].Array().Elems) < 2 || len(a[2].Array().Elems)%2 != 0 {
		return datum.Datum{}, arraySubscript("wrong number of array subscripts")
	}
	bounds := a[2].Array().Elems
	for _, b := range bounds {
		if b.IsNull() {
			return datum.Datum{}, sqlfn.ErrNullSubscript("array")
		}
	}
	if a[1].IsNull() { // as in PostgreSQL
		return whole, nil
	}
	dims, elems, source := whole.Array().Dims, whole.Array().Elems, a[1].Array().Elems
	if len(dims) == 0 && len(bounds) <= 2*datum.MaxDims {
		return newSlice(env, elem, bounds, source)
	}
	if len(dims) < len(bounds)/2 {
		return datum.Datum{}, arraySubscript("wrong number of array subscripts")
	}
	spans, size := make([]dimRange, len(dims)), int64(1)
	for i, d := range dims {
		lower, upper := int64(d.Lower), int64(d.Lower)+int64(d.Len)-1
		if 2*i < len(bounds) {
			if n := bounds[2*i].Int(); n != NoBound {
				lower = n
			}
			if n := bounds[2*i+1].Int(); n != NoBound {
				upper = n
			}
		}
		first, last := lower-int64(d.Lower), upper-int64(d.Lower)+1
		switch {
		case first >= last:
			return datum.Datum{}, arraySubscript("upper bound cannot be less than lower bound")
		case len(dims) > 1 && (first < 0 || last > int64(d.Len)):
			return datum.Datum{}, arraySubscript("array subscript out of range")
		}
		spans[i] = dimRange{first, last}
		if size = min(size*(last-first), sqlfn.MaxElements+1); size > int64(len(source)) {
			return datum.Datum{}, arraySubscript("source array too small")
		}
	}
	before, after := int64(0), int64(0) // elements added at each end of a one-dimensional array
	if len(dims) == 1 {
		before, after = max(-spans[0].first, 0), max(spans[0].last-int64(len(elems)), 0)
	}
	length := before + int64(len(elems)) + after
	changed, err := env.AllocElements(int(min(length, sqlfn.MaxElements+1)))
	if err != nil {
		return datum.Datum{}, err
	}
	changed = changed[:length]
	copyElements(env, changed[before:], elems)
	if len(dims) == 1 {
		copyElements(env, changed[spans[0].first+before:spans[0].last+before], source)
		dims = []datum.Dim{{Len: int32(length), Lower: int32(int64(dims[0].Lower) - before)}}
	} else {
		setWithin(env, changed, dims, spans, source)
	}
	v := datum.NewArrayDims(elem, dims, changed)
	return v, env.CheckArray(&v)
}

// setWithin copies elements from source into the given ranges of a multidimensional array. It returns the unused
// remainder of source.
func setWithin(e *sqlfn.Env, elems []datum.Datum, dims []datum.Dim, spans []dimRange, source []datum.Datum) []datum.Datum {
	if len(dims) == 1 {
		return source[copyElements(e, elems[spans[0].first:spans[0].last], source):]
	}
	size := int64(len(elems)) / int64(dims[0].Len)
	for i := spans[0].first; i < spans[0].last; i++ {
		source = setWithin(e, elems[i*size:(i+1)*size], dims[1:], spans[1:], source)
	}
	return source
}

// newSlice returns the result of assigning a slice to an empty array.
func newSlice(env *sqlfn.Env, elem datum.Type, bounds, source []datum.Datum) (datum.Datum, error) {
	dims, size := make([]datum.Dim, len(bounds)/2), int64(1)
	for i := range dims {
		lower, upper := bounds[2*i].Int(), bounds[2*i+1].Int()
		switch {
		case lower == NoBound || upper == NoBound:
			return datum.Datum{}, arraySubscript("array slice subscript must provide both boundaries").
				WithDetail("When assigning to a slice of an empty array value, slice boundaries must be fully specified.")
		case upper < lower:
			return datum.Datum{}, arraySubscript("upper bound cannot be less than lower bound")
		}
		if size = min(size*(upper-lower+1), sqlfn.MaxElements+1); size > int64(len(source)) {
			return datum.Datum{}, arraySubscript("source array too small")
		}
		dims[i] = datum.Dim{Len: int32(upper - lower + 1), Lower: int32(lower)}
	}
	v := datum.NewArrayDims(elem, dims, source[:size:size])
	return v, env.CheckArray(&v)
}
