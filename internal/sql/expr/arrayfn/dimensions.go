package arrayfn

import (
	"cmp"
	"slices"

	"github.com/ssmr/ssmr/internal/resource/timeslice"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// arrayCat implements array || array. The operands must have the same number of dimensions, or one must have the
// shape of an element of the other.
func arrayCat(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	switch {
	case a[0].IsNull():
		return a[1], nil
	case a[1].IsNull():
		return a[0], nil
	}
	x, y := a[0].Array(), a[1].Array()
	switch {
	case len(x.Elems) == 0:
		return a[1], nil
	case len(y.Elems) == 0:
		return a[0], nil
	}
	dims, ok := joinDims(x.Dims, y.Dims)
	if !ok {
		return datum.Datum{}, pgerror.New(pgerror.ArraySubscriptError, "cannot concatenate incompatible arrays")
	}
	list, err := env.AllocElements(len(x.Elems) + len(y.Elems))
	if err != nil {
		return datum.Datum{}, err
	}
	elem, _ := c.Type().Elem()
	return datum.NewArrayDims(elem, dims, appendElements(env, appendElements(env, list, x.Elems), y.Elems)), nil
}

func joinDims(x, y []datum.Dim) ([]datum.Dim, bool) {
	more := int32(1)
	switch len(x) - len(y) {
	case 0:
		more = y[0].Len
		y = y[1:]
	case -1: // x has the shape of an element of y
		x, y = y, x
	case 1:
	default:
		return nil, false
	}
	if !slices.Equal(x[1:], y) {
		return nil, false
	}
	dims := slices.Clone(x)
	dims[0].Len += more
	return dims, true
}

// trimArray implements trim_array(array, n), which removes the last n entries of the first dimension.
func trimArray(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	first := datum.Dim{Lower: 1}
	if dims := a[0].Array().Dims; len(dims) > 0 {
		first = dims[0]
	}
	n := a[1].Int()
	if n < 0 || n > int64(first.Len) {
		return datum.Datum{}, pgerror.New(pgerror.ArraySubscriptError, "number of elements to trim must be between 0 and %d", first.Len)
	}
	elem, _ := c.Type().Elem()
	return Slice(env, a[0], elem, []datum.Datum{{}, datum.NewInt(int64(first.Lower) + int64(first.Len) - 1 - n)})
}

// arrayFill implements array_fill(value, lengths, lower bounds).
func arrayFill(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	if a[1].IsNull() || len(a) > 2 && a[2].IsNull() {
		return datum.Datum{}, pgerror.New(pgerror.NullValueNotAllowed, "dimension array or low bound array cannot be null")
	}
	if err := sqlfn.CheckDims(len(a[1].Array().Elems)); err != nil {
		return datum.Datum{}, err
	}
	lengths, lowers := a[1].Array(), slices.Repeat([]datum.Datum{datum.NewInt(1)}, len(a[1].Array().Elems))
	if len(a) > 2 {
		lowers = a[2].Array().Elems
	}
	if len(lengths.Dims) > 1 || len(a) > 2 && len(a[2].Array().Dims) > 1 || len(lowers) != len(lengths.Elems) {
		return datum.Datum{}, sqlfn.ErrSubscripts()
	}
	dims, size := make([]datum.Dim, len(lowers)), int64(1)
	for i := range dims {
		if lengths.Elems[i].IsNull() || lowers[i].IsNull() {
			return datum.Datum{}, pgerror.New(pgerror.NullValueNotAllowed, "dimension values cannot be null")
		}
		n := lengths.Elems[i].Int()
		if size *= n; n < 0 || n > sqlfn.MaxElements || size > sqlfn.MaxElements {
			return datum.Datum{}, sqlfn.ErrTooManyElements()
		}
		dims[i] = datum.Dim{Len: int32(n), Lower: int32(lowers[i].Int())}
	}
	elem, _ := c.Type().Elem()
	if len(dims) == 0 || size == 0 {
		return datum.NewArray(elem, nil), nil
	}
	if bytes := int64(len(a[0].Text()) + len(a[0].ByteString())); bytes*size > sqlfn.MaxValueBytes {
		return datum.Datum{}, sqlfn.ErrArrayTooLarge()
	}
	list, err := env.AllocElements(int(size))
	if err != nil {
		return datum.Datum{}, err
	}
	for len(list) < int(size) {
		if err := env.InterruptedAt(len(list)); err != nil {
			return datum.Datum{}, err
		}
		list = append(list, a[0])
	}
	return datum.NewArrayDims(elem, dims, list), nil
}

// CheckAccumulable returns an error if the array v is NULL or empty, or if its dimensions differ from those of the
// first array. Arrays must pass this check to be stacked into a multidimensional array.
func CheckAccumulable(first, v datum.Datum) error {
	a := v.Array()
	switch {
	case a == nil:
		return pgerror.New(pgerror.NullValueNotAllowed, "cannot accumulate null arrays")
	case len(a.Dims) == 0:
		return pgerror.New(pgerror.ArraySubscriptError, "cannot accumulate empty arrays")
	case !slices.Equal(first.Array().Dims, a.Dims):
		return pgerror.New(pgerror.ArraySubscriptError, "cannot accumulate arrays of different dimensionality")
	}
	return nil
}

// Build builds an array of type t from list. If nested is true, list holds arrays of type t instead of elements.
func Build(e *sqlfn.Env, t datum.Type, list []datum.Datum, nested bool) (datum.Datum, error) {
	elem, _ := t.Elem()
	var v datum.Datum
	var err error
	switch {
	case nested:
		v, err = stackArrays(e, elem, list)
	case t.IsCatalogVector():
		v = datum.NewCatalogVector(t, list)
	default:
		v = datum.NewArray(elem, list)
	}
	if err == nil {
		err = e.CheckArray(&v)
	}
	return v, err
}

// stackArrays builds a multidimensional array from arrays that all have the same dimensions.
func stackArrays(e *sqlfn.Env, elem datum.Type, list []datum.Datum) (datum.Datum, error) {
	bad := func() error {
		return pgerror.New(pgerror.ArraySubscriptError, "multidimensional arrays must have array expressions with matching dimensions")
	}
	var dims []datum.Dim
	var elems []datum.Datum
	empty := 0
	for _, v := range list {
		a := v.Array()
		if a == nil || len(a.Dims) == 0 {
			empty++
			continue
		}
		if dims == nil {
			dims = append([]datum.Dim{{Len: int32(len(list)), Lower: 1}}, a.Dims...)
		} else if !slices.Equal(dims[1:], a.Dims) {
			return datum.Datum{}, bad()
		}
		err := datum.CheckElements(len(elems) + len(a.Elems))
		if err != nil {
			return datum.Datum{}, err
		}
		if elems, err = timeslice.Grow(e.Interrupt, elems, len(a.Elems)); err != nil {
			return datum.Datum{}, err
		}
		elems = appendElements(e, elems, a.Elems)
	}
	switch {
	case empty == len(list):
		return datum.NewArray(elem, nil), nil
	case empty > 0:
		return datum.Datum{}, bad()
	case len(dims) > datum.MaxDims:
		return datum.Datum{}, pgerror.New(pgerror.ProgramLimitExceeded,
			"number of array dimensions (%d) exceeds the maximum allowed (%d)", len(dims), datum.MaxDims)
	}
	return datum.NewArrayDims(elem, dims, elems), nil
}

// Slice returns the part of an array within bounds, which holds a lower and an upper bound for each leading
// dimension. A NULL bound defaults to the array's own bound.
func Slice(env *sqlfn.Env, a datum.Datum, elem datum.Type, bounds []datum.Datum) (datum.Datum, error) {
	v := a.Array()
	empty := datum.NewArray(elem, nil)
	if len(v.Dims) < len(bounds)/2 || len(v.Dims) == 0 {
		return empty, nil
	}
	from := make([]int, len(v.Dims))
	dims := make([]datum.Dim, len(v.Dims))
	size := 1
	for i, d := range v.Dims {
		lower, upper := int64(d.Lower), int64(d.Lower)+int64(d.Len)-1
		if 2*i < len(bounds) {
			if b := bounds[2*i]; !b.IsNull() {
				lower = max(lower, b.Int())
			}
			if b := bounds[2*i+1]; !b.IsNull() {
				upper = min(upper, b.Int())
			}
		}
		if lower > upper {
			return empty, nil
		}
		from[i] = int(lower - int64(d.Lower))
		dims[i] = datum.Dim{Len: int32(upper - lower + 1), Lower: 1}
		size *= int(dims[i].Len)
	}
	elems, err := timeslice.Grow(env.Interrupt, []datum.Datum{}, size)
	if err != nil {
		return datum.Datum{}, err
	}
	var take func(dim, at int)
	take = func(dim, at int) {
		at = at*int(v.Dims[dim].Len) + from[dim]
		n := int(dims[dim].Len)
		if dim == len(dims)-1 {
			elems = appendElements(env, elems, v.Elems[at:at+n])
			return
		}
		for i := range n {
			take(dim+1, at+i)
		}
	}
	take(0, 0)
	out := datum.NewArrayDims(elem, dims, elems)
	return out, cmp.Or(env.CacheSize(&out), env.Spend(1))
}
