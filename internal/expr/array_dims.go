package expr

import (
	"slices"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// arrayCat implements array || array. The operands must have the same number of dimensions, or one must have the
// shape of an element of the other.
func arrayCat(env *Env, c *Call, a []datum.Datum) (datum.Datum, error) {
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
	list, err := env.allocElements(len(x.Elems) + len(y.Elems))
	if err != nil {
		return datum.Datum{}, err
	}
	elem, _ := c.Typ.Elem()
	return datum.NewArrayDims(elem, dims, env.appendElements(env.appendElements(list, x.Elems), y.Elems)), nil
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
func trimArray(env *Env, c *Call, a []datum.Datum) (datum.Datum, error) {
	first := datum.Dim{Lower: 1}
	if dims := a[0].Array().Dims; len(dims) > 0 {
		first = dims[0]
	}
	n := a[1].Int()
	if n < 0 || n > int64(first.Len) {
		return datum.Datum{}, pgerror.New(pgerror.ArraySubscriptError, "number of elements to trim must be between 0 and %d", first.Len)
	}
	elem, _ := c.Typ.Elem()
	return slice(env, a[0], elem, []datum.Datum{{}, datum.NewInt(int64(first.Lower) + int64(first.Len) - 1 - n)})
}

// arrayFill implements array_fill(value, lengths, lower bounds).
func arrayFill(env *Env, c *Call, a []datum.Datum) (datum.Datum, error) {
	if a[1].IsNull() || len(a) > 2 && a[2].IsNull() {
		return datum.Datum{}, pgerror.New(pgerror.NullValueNotAllowed, "dimension array or low bound array cannot be null")
	}
	if err := checkDims(len(a[1].Array().Elems)); err != nil {
		return datum.Datum{}, err
	}
	lengths, lowers := a[1].Array(), slices.Repeat([]datum.Datum{datum.NewInt(1)}, len(a[1].Array().Elems))
	if len(a) > 2 {
		lowers = a[2].Array().Elems
	}
	if len(lengths.Dims) > 1 || len(a) > 2 && len(a[2].Array().Dims) > 1 || len(lowers) != len(lengths.Elems) {
		return datum.Datum{}, errSubscripts()
	}
	dims, size := make([]datum.Dim, len(lowers)), int64(1)
	for i := range dims {
		if lengths.Elems[i].IsNull() || lowers[i].IsNull() {
			return datum.Datum{}, pgerror.New(pgerror.NullValueNotAllowed, "dimension values cannot be null")
		}
		n := lengths.Elems[i].Int()
		if size *= n; n < 0 || n > maxElements || size > maxElements {
			return datum.Datum{}, tooManyElements()
		}
		dims[i] = datum.Dim{Len: int32(n), Lower: int32(lowers[i].Int())}
	}
	elem, _ := c.Typ.Elem()
	if len(dims) == 0 || size == 0 {
		return datum.NewArray(elem, nil), nil
	}
	if bytes := int64(len(a[0].Text()) + len(a[0].ByteString())); bytes*size > MaxValueBytes {
		return datum.Datum{}, arrayTooLarge()
	}
	list, err := env.allocElements(int(size))
	if err != nil {
		return datum.Datum{}, err
	}
	for len(list) < int(size) {
		if err := env.interruptedAt(len(list)); err != nil {
			return datum.Datum{}, err
		}
		list = append(list, a[0])
	}
	return datum.NewArrayDims(elem, dims, list), nil
}

// errSubscripts returns the error for an array that has the wrong number of dimensions for a function.
func errSubscripts() error {
	return pgerror.New(pgerror.ArraySubscriptError, "wrong number of array subscripts")
}
