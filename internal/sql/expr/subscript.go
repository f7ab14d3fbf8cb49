package expr

import (
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/arrayfn"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/extension/hstore"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// Subscript is Array[i][j]..., which selects one element.
type Subscript struct {
	Array   Expr
	Indexes []Expr     // one for each dimension
	Typ     datum.Type // the element's type
	ext     treeExtent
}

// Slice is Array[lower:upper]..., which selects a part of an array. The lower bounds of the result are 1.
type Slice struct {
	Array  Expr
	Bounds []Expr // lower and upper bound for each dimension; nil if omitted
	ext    treeExtent
}

// NewSubscript builds array[i][j].... For a jsonb operand it builds the equivalent json #> '{i,j}'.
func NewSubscript(array Expr, indexes ...Expr) (Expr, error) {
	t, ok := array.Type().Elem()
	if !ok {
		if array.Type() == datum.Name && len(indexes) == 1 {
			return letterOf(array, indexes[0])
		}
		if array.Type() == datum.Point && len(indexes) == 1 {
			return coordinateOf(array, indexes)
		}
		if array.Type() == hstore.Type {
			key, err := hstoreKey(indexes)
			if err != nil {
				return nil, err
			}
			return NewFunction(hstore.FetchFunction, array, key)
		}
		if array.Type() != datum.JSONB {
			return nil, notSubscripted(array)
		}
		path := make([]Expr, len(indexes))
		for i, x := range indexes {
			to := datum.Text
			if x.Type() != datum.Unknown && !x.Type().IsString() {
				to = datum.Int4
			}
			if !CanCoerce(x.Type(), to, Implicit) {
				return nil, pgerror.New(pgerror.DatatypeMismatch, "subscript type %s is not supported", x.Type()).
					WithHint("jsonb subscript must be coercible to either integer or text.")
			}
			var err error
			if x, err = Coerce(x, to, Assignment); err == nil {
				path[i], err = Coerce(x, datum.Text, Explicit)
			}
			if err != nil {
				return nil, err
			}
		}
		keys, err := NewArray(nil, path...)
		if err != nil {
			return nil, err
		}
		return NewOperator("#>", array, keys)
	}
	indexes, err := arrayIndexes(indexes)
	if err != nil {
		return nil, err
	}
	return makeSubscript(array, indexes, t)
}

// AssignableElement returns the type of the part of a value that a subscript selects in an assignment. It returns false if
// the type allows no such assignment.
func AssignableElement(t datum.Type) (datum.Type, bool) {
	switch t.OID {
	case datum.JSONB.OID:
		return t, true
	case hstore.Type.OID:
		return datum.Text, true
	}
	return t.Elem()
}

func errHstoreSubscripts() error {
	return pgerror.New(pgerror.FeatureNotSupported, "hstore allows only one subscript")
}

func hstoreKey(indexes []Expr) (Expr, error) {
	if len(indexes) != 1 {
		return nil, errHstoreSubscripts()
	}
	return Coerce(indexes[0], datum.Text, Assignment)
}

// coordinateOf builds point[index], which selects x for 0 and y for 1.
func coordinateOf(point Expr, indexes []Expr) (Expr, error) {
	indexes, err := arrayIndexes(indexes)
	if err != nil {
		return nil, err
	}
	return NewFunction("point_coordinate", point, indexes[0])
}

// letterOf builds name[index], which selects one character of a name, counted from 0, as a "char".
func letterOf(name, index Expr) (Expr, error) {
	after, err := NewOperator("+", index, NewConst(datum.NewInt(1), datum.Int4))
	if err != nil {
		return nil, err
	}
	if name, err = Coerce(name, datum.Text, Explicit); err != nil {
		return nil, err
	}
	letter, err := NewFunction("substr", name, after, NewConst(datum.NewInt(1), datum.Int4))
	if err != nil {
		return nil, err
	}
	return Coerce(letter, datum.QuotedChar, Explicit)
}

// NewSlice builds array[lower:upper].... bounds has the same layout as Slice.Bounds.
func NewSlice(array Expr, bounds ...Expr) (Expr, error) {
	if !array.Type().IsArray() {
		if array.Type() == datum.JSONB {
			return nil, pgerror.New(pgerror.DatatypeMismatch, "jsonb subscript does not support slices")
		}
		if array.Type() == hstore.Type {
			return nil, errHstoreSubscripts()
		}
		return nil, notSubscripted(array)
	}
	bounds, err := arrayIndexes(bounds)
	if err != nil {
		return nil, err
	}
	return makeSlice(array, bounds)
}

func notSubscripted(x Expr) error {
	return pgerror.New(pgerror.DatatypeMismatch, "cannot subscript type %s because it does not support subscripting", x.Type())
}

func arrayIndexes(list []Expr) ([]Expr, error) {
	out := make([]Expr, len(list))
	for i, x := range list {
		if x == nil {
			continue
		}
		if !CanCoerce(x.Type(), datum.Int4, Assignment) {
			return nil, pgerror.New(pgerror.DatatypeMismatch, "array subscript must have type integer")
		}
		var err error
		if out[i], err = Coerce(x, datum.Int4, Assignment); err != nil {
			return nil, err
		}
	}
	return out, nil
}

func makeSubscript(array Expr, indexes []Expr, t datum.Type) (Expr, error) {
	if err := sqlfn.CheckDims(len(indexes)); err != nil {
		return nil, err
	}
	d, err := extentOver(append([]Expr{array}, indexes...)...)
	if err != nil {
		return nil, err
	}
	return &Subscript{Array: array, Indexes: indexes, Typ: t, ext: d}, nil
}

func makeSlice(array Expr, bounds []Expr) (Expr, error) {
	if err := sqlfn.CheckDims(len(bounds) / 2); err != nil {
		return nil, err
	}
	d, err := extentOver(append([]Expr{array}, bounds...)...)
	if err != nil {
		return nil, err
	}
	return &Slice{Array: array, Bounds: bounds, ext: d}, nil
}

// Type returns the element's type.
func (e *Subscript) Type() datum.Type { return e.Typ }

// Type returns the array's type.
func (e *Slice) Type() datum.Type { return e.Array.Type() }

// Eval returns NULL if an index is out of bounds, or if the number of indexes differs from the number of
// dimensions.
func (e *Subscript) Eval(env *Env) (datum.Datum, error) {
	a, err := e.Array.Eval(env)
	if err != nil || a.IsNull() {
		return datum.Datum{}, err
	}
	v := a.Array()
	at, inside := int64(0), len(v.Dims) == len(e.Indexes)
	for dim, x := range e.Indexes {
		i, err := env.evalAfter(e.Array, &a, x)
		if err != nil || i.IsNull() {
			return datum.Datum{}, err
		}
		if !inside {
			continue
		}
		n := i.Int() - int64(v.Dims[dim].Lower)
		inside = n >= 0 && n < int64(v.Dims[dim].Len)
		at = at*int64(v.Dims[dim].Len) + n
	}
	if !inside {
		return datum.Datum{}, nil
	}
	if env.mayShare(&v.Elems[at]) {
		return env.Clone(v.Elems[at])
	}
	return v.Elems[at], nil
}

// Eval returns an empty array if no element is within the bounds.
func (e *Slice) Eval(env *Env) (datum.Datum, error) {
	a, err := e.Array.Eval(env)
	if err != nil || a.IsNull() {
		return datum.Datum{}, err
	}
	bounds := make([]datum.Datum, len(e.Bounds))
	for i, x := range e.Bounds {
		if x == nil {
			continue
		}
		if bounds[i], err = env.evalAfter(e.Array, &a, x); err != nil || bounds[i].IsNull() {
			return datum.Datum{}, err
		}
	}
	if err := env.Spend(sqlfn.CallWork + sqlfn.Weight(&a)); err != nil {
		return datum.Datum{}, err
	}
	elem, _ := e.Type().Elem()
	v, err := arrayfn.Slice(&env.Env, a, elem, bounds)
	if err == nil && env.mayShare(&v) {
		return env.detach(v, a)
	}
	return v, err
}

func (e *Subscript) children() []Expr { return append([]Expr{e.Array}, e.Indexes...) }

func (e *Slice) children() []Expr { return append([]Expr{e.Array}, e.Bounds...) }

func (e *Subscript) extent() treeExtent { return e.ext }

func (e *Slice) extent() treeExtent { return e.ext }

func (e *Subscript) withChildren(_ Interrupter, c []Expr) (Expr, error) {
	return makeSubscript(c[0], c[1:], e.Typ)
}

func (e *Slice) withChildren(_ Interrupter, c []Expr) (Expr, error) { return makeSlice(c[0], c[1:]) }
