package expr

import (
	"math"

	"github.com/ssmr/ssmr/internal/datum"
)

// noBound marks an omitted slice bound, which defaults to the array's own bound.
const noBound = math.MinInt64

// NewSliceAssignment builds the value that UPDATE ... SET column[from:to] = array stores: whole with the elements
// within the bounds replaced by those of part. bounds has the same layout as Slice.Bounds.
func NewSliceAssignment(whole, part Expr, bounds []Expr) (Expr, error) {
	if whole.Type() == datum.JSONB {
		return NewSlice(whole) // returns the error that jsonb does not support slices
	}
	bounds, err := arrayIndexes(bounds)
	if err != nil {
		return nil, err
	}
	if err := checkDims(len(bounds) / 2); err != nil {
		return nil, err
	}
	for i, x := range bounds {
		if x == nil {
			bounds[i] = NewConst(datum.NewInt(noBound), datum.Int8)
		} else if bounds[i], err = Coerce(x, datum.Int8, Implicit); err != nil {
			return nil, err
		}
	}
	list, err := NewArray(nil, bounds...)
	if err != nil {
		return nil, err
	}
	return NewFunction("slice_assigned", whole, part, list)
}

// dimRange is the zero-based range [first, last) that is assigned in one dimension.
type dimRange struct{ first, last int64 }

// sliceAssigned returns a copy of an array in which the elements within the bounds are replaced, in order, by the
// source elements. A one-dimensional array is extended if necessary, and gaps are filled with NULLs.
func sliceAssigned(env *Env, c *Call, a []datum.Datum) (datum.Datum, error) {
	elem, _ := c.Typ.Elem()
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
			return datum.Datum{}, nullSubscript("array")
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
			if n := bounds[2*i].Int(); n != noBound {
				lower = n
			}
			if n := bounds[2*i+1].Int(); n != noBound {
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
		if size = min(size*(last-first), maxElements+1); size > int64(len(source)) {
			return datum.Datum{}, arraySubscript("source array too small")
		}
	}
	before, after := int64(0), int64(0) // elements added at each end of a one-dimensional array
	if len(dims) == 1 {
		before, after = max(-spans[0].first, 0), max(spans[0].last-int64(len(elems)), 0)
	}
	length := before + int64(len(elems)) + after
	changed, err := env.allocElements(int(min(length, maxElements+1)))
	if err != nil {
		return datum.Datum{}, err
	}
	changed = changed[:length]
	env.copyElements(changed[before:], elems)
	if len(dims) == 1 {
		env.copyElements(changed[spans[0].first+before:spans[0].last+before], source)
		dims = []datum.Dim{{Len: int32(length), Lower: int32(int64(dims[0].Lower) - before)}}
	} else {
		env.setWithin(changed, dims, spans, source)
	}
	v := datum.NewArrayDims(elem, dims, changed)
	return v, env.checkArray(&v)
}

// setWithin copies elements from source into the given ranges of a multidimensional array. It returns the unused
// remainder of source.
func (e *Env) setWithin(elems []datum.Datum, dims []datum.Dim, spans []dimRange, source []datum.Datum) []datum.Datum {
	if len(dims) == 1 {
		return source[e.copyElements(elems[spans[0].first:spans[0].last], source):]
	}
	size := int64(len(elems)) / int64(dims[0].Len)
	for i := spans[0].first; i < spans[0].last; i++ {
		source = e.setWithin(elems[i*size:(i+1)*size], dims[1:], spans[1:], source)
	}
	return source
}

// newSlice returns the result of assigning a slice to an empty array.
func newSlice(env *Env, elem datum.Type, bounds, source []datum.Datum) (datum.Datum, error) {
	dims, size := make([]datum.Dim, len(bounds)/2), int64(1)
	for i := range dims {
		lower, upper := bounds[2*i].Int(), bounds[2*i+1].Int()
		switch {
		case lower == noBound || upper == noBound:
			return datum.Datum{}, arraySubscript("array slice subscript must provide both boundaries").
				WithDetail("When assigning to a slice of an empty array value, slice boundaries must be fully specified.")
		case upper < lower:
			return datum.Datum{}, arraySubscript("upper bound cannot be less than lower bound")
		}
		if size = min(size*(upper-lower+1), maxElements+1); size > int64(len(source)) {
			return datum.Datum{}, arraySubscript("source array too small")
		}
		dims[i] = datum.Dim{Len: int32(upper - lower + 1), Lower: int32(lower)}
	}
	v := datum.NewArrayDims(elem, dims, source[:size:size])
	return v, env.checkArray(&v)
}
