package expr

import (
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/arrayfn"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/extension/hstore"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// NewElementAssignment builds the new column value for UPDATE ... SET column[index] = value. The first argument is
// the original array, jsonb or hstore, and the result is a copy with one element replaced. The new element must already have
// the element type.
func NewElementAssignment(whole, value Expr, indexes []Expr) (Expr, error) {
	if whole.Type() == hstore.Type {
		key, err := hstoreKey(indexes)
		if err != nil {
			return nil, err
		}
		return NewFunction(hstore.AssignFunction, whole, key, value)
	}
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

// NewSliceAssignment builds the new column value for UPDATE ... SET column[from:to] = array. The result is a copy of
// the first array, in which the elements within the bounds are replaced by those of the second array. The bounds
// have the same layout as Slice.Bounds.
func NewSliceAssignment(whole, part Expr, bounds []Expr) (Expr, error) {
	if !whole.Type().IsArray() {
		return NewSlice(whole) // returns the error that the type does not support slices
	}
	bounds, err := arrayIndexes(bounds)
	if err != nil {
		return nil, err
	}
	if err := sqlfn.CheckDims(len(bounds) / 2); err != nil {
		return nil, err
	}
	for i, x := range bounds {
		if x == nil {
			bounds[i] = NewConst(datum.NewInt(arrayfn.NoBound), datum.Int8)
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
