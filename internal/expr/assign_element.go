package expr

import (
	"strconv"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// NewElementAssignment builds the value that UPDATE ... SET column[index] = value stores: the array or jsonb whole
// with one element replaced. value must already have the element type.
func NewElementAssignment(whole, value Expr, indexes []Expr) (Expr, error) {
	name, of := "array_assigned", datum.Int4
	if whole.Type() == datum.JSONB {
		name, of = "jsonb_assigned", datum.Text
	}
	list := make([]Expr, len(indexes))
	for i, x := range indexes {
		if of == datum.Int4 && !CanCoerce(x.Type(), of, Assignment) {
			return nil, pgerror.New(pgerror.DatatypeMismatch, "array subscript must have type integer")
		}
		var err error
		if list[i], err = NewCast(x, of); err != nil {
			return nil, err
		}
	}
	path, err := NewArray(nil, list...)
	if err != nil {
		return nil, err
	}
	return NewFunction(name, whole, value, path)
}

func nullSubscript(what string) error {
	return pgerror.New(pgerror.NullValueNotAllowed, "%s subscript in assignment must not be null", what)
}

func arraySubscript(format string, args ...any) *pgerror.Error {
	return pgerror.New("2202E", format, args...)
}

// arrayAssigned returns a copy of an array with one element replaced. A one-dimensional array is extended if
// necessary, and the gap is filled with NULLs.
func arrayAssigned(env *Env, c *Call, a []datum.Datum) (datum.Datum, error) {
	if a[2].IsNull() {
		return datum.Datum{}, nil
	}
	elem, _ := c.Typ.Elem()
	indexes := a[2].Array().Elems
	if err := checkDims(len(indexes)); err != nil {
		return datum.Datum{}, err
	}
	at := make([]int64, len(indexes))
	for i, x := range indexes {
		if x.IsNull() {
			return datum.Datum{}, nullSubscript("array")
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
		grown, err := env.allocElements(int(min(last-first+1, maxElements+1)))
		if err != nil {
			return datum.Datum{}, err
		}
		grown = grown[:last-first+1]
		env.copyElements(grown[lower-first:], elems)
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
	changed, err := env.allocElements(len(elems))
	if err != nil {
		return datum.Datum{}, err
	}
	changed = env.appendElements(changed, elems)
	changed[place] = a[1]
	return datum.NewArrayDims(elem, dims, changed), nil
}

// jsonbAssigned sets the value at a path, creating any missing objects and arrays along the path.
func jsonbAssigned(env *Env, _ *Call, a []datum.Datum) (datum.Datum, error) {
	if a[2].IsNull() {
		return datum.Datum{}, nil
	}
	value, path := "null", a[2].Array().Elems
	if !a[1].IsNull() {
		value = a[1].Text()
	}
	if len(path) > datum.MaxJSONDepth {
		return datum.Datum{}, pgerror.New("54001", "JSON value cannot be nested more than %d levels deep", datum.MaxJSONDepth)
	}
	for _, x := range path {
		if x.IsNull() {
			return datum.Datum{}, nullSubscript("jsonb")
		}
	}
	w := newJSONWriter(env)
	var err error
	if a[0].IsNull() || len(path) == 0 {
		err = w.writeMissingPath(path, value)
	} else {
		err = (&pathChange{w: w, path: path, value: value, mode: changeAssign}).write(env.viewJSON(a[0]), 0)
	}
	if err != nil {
		return datum.Datum{}, err
	}
	return w.result()
}

// writeMissingPath writes nested objects and arrays for a path that does not exist yet, with value at the end of
// the path.
func (w *jsonWriter) writeMissingPath(path []datum.Datum, value string) error {
	if len(path) == 0 {
		w.write(value)
		w.first = false
		return nil
	}
	name := path[0].Text()
	at, err := strconv.ParseInt(name, 10, 32)
	if err != nil {
		w.open('{')
		w.key(name)
		err := w.writeMissingPath(path[1:], value)
		w.close('}')
		return err
	}
	w.open('[')
	if err := w.padWithNulls(at); err != nil {
		return err
	}
	err = w.writeMissingPath(path[1:], value)
	w.close(']')
	return err
}

// padWithNulls writes n null elements to fill the gap between the end of an array and the element being assigned.
// It also writes the separator before that element.
func (w *jsonWriter) padWithNulls(n int64) error {
	if n > maxElements {
		return tooManyElements()
	}
	for range n {
		if w.spend(elementWork); w.err != nil {
			return w.err
		}
		w.element("null")
	}
	w.separate()
	return nil
}
