package expr

import (
	"slices"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// enumFunctions returns the enum functions, with their OIDs, types and properties from PostgreSQL 15's pg_proc.
// enum_labelled is specific to ssmr. It replaces a cast from text to an enum on partitions, which do not know the
// enum type.
func enumFunctions() []functionDef {
	return []functionDef{
		{3514, "enum_cmp", "anyenum,anyenum", "int4", "", fn2(enumCompare)},
		{3508, "enum_eq", "anyenum,anyenum", "bool", "", opEq},
		{3528, "enum_first", "anyenum", "anyenum", "snh", generalFn(enumFirst)},
		{3513, "enum_ge", "anyenum,anyenum", "bool", "", opGe},
		{3511, "enum_gt", "anyenum,anyenum", "bool", "", opGt},
		{3525, "enum_larger", "anyenum,anyenum", "anyenum", "", fn2(enumLarger)},
		{3529, "enum_last", "anyenum", "anyenum", "snh", generalFn(enumLast)},
		{3512, "enum_le", "anyenum,anyenum", "bool", "", opLe},
		{3510, "enum_lt", "anyenum,anyenum", "bool", "", opLt},
		{3509, "enum_ne", "anyenum,anyenum", "bool", "", opNe},
		{3531, "enum_range", "anyenum", "anyarray", "snh", generalFn(enumRange)},
		{3530, "enum_range", "anyenum,anyenum", "anyarray", "snh", generalFn(enumRange)},
		{3524, "enum_smaller", "anyenum,anyenum", "anyenum", "", fn2(enumSmaller)},
		{90150, "enum_labelled", "text,anyarray,text", "anyelement", "", generalFn(enumLabelled)},
		{90151, "enum_labelled", "_text,anyarray,text", "anyarray", "", generalFn(enumsLabelled)},
	}
}

func enumCompare(a, b datum.Datum) (datum.Datum, error) {
	return datum.NewInt(int64(datum.Compare(a, b))), nil
}

func enumLarger(a, b datum.Datum) (datum.Datum, error) {
	if datum.Compare(a, b) < 0 {
		return b, nil
	}
	return a, nil
}

func enumSmaller(a, b datum.Datum) (datum.Datum, error) {
	if datum.Compare(a, b) > 0 {
		return b, nil
	}
	return a, nil
}

// enumValues returns the values of the enum type of a call's first argument, in sort order.
func enumValues(env *Env, c *Call) ([]datum.Datum, error) {
	if env.Format == nil || env.Format.Names == nil {
		return nil, pgerror.NotSupported("function %s in a context without catalog access", c.Fn.Name)
	}
	_, values := env.Format.Names.EnumValues(c.Args[0].Type())
	return values, nil
}

func enumFirst(env *Env, c *Call, _ []datum.Datum) (datum.Datum, error) {
	values, err := enumValues(env, c)
	if err != nil || len(values) == 0 {
		return datum.Null, err
	}
	return values[0], nil
}

func enumLast(env *Env, c *Call, _ []datum.Datum) (datum.Datum, error) {
	values, err := enumValues(env, c)
	if err != nil || len(values) == 0 {
		return datum.Null, err
	}
	return values[len(values)-1], nil
}

// enumRange implements enum_range. It returns all values, or the values between two bounds. A NULL bound leaves
// that end open.
func enumRange(env *Env, c *Call, a []datum.Datum) (datum.Datum, error) {
	values, err := enumValues(env, c)
	if err != nil {
		return datum.Null, err
	}
	if len(a) == 2 {
		values = slices.DeleteFunc(slices.Clone(values), func(v datum.Datum) bool {
			return !a[0].IsNull() && datum.Compare(v, a[0]) < 0 || !a[1].IsNull() && datum.Compare(v, a[1]) > 0
		})
	}
	return datum.NewArray(c.Args[0].Type(), values), nil
}

// enumLabelled implements enum_labelled(label, values, type name). It returns the element of the values array that
// has the label.
func enumLabelled(_ *Env, _ *Call, a []datum.Datum) (datum.Datum, error) {
	for _, v := range a[1].Array().Elems {
		if v.Text() == a[0].Text() {
			return v, nil
		}
	}
	return datum.Null, datum.InvalidEnumLabel(a[2].Text(), a[0].Text())
}

// enumsLabelled applies enumLabelled to each element of an array of labels.
func enumsLabelled(env *Env, c *Call, a []datum.Datum) (datum.Datum, error) {
	labels := a[0].Array()
	list, err := env.allocElements(len(labels.Elems))
	if err != nil {
		return datum.Null, err
	}
	for _, v := range labels.Elems {
		if err = env.Spend(elementWork * int64(1+len(a[1].Array().Elems))); err == nil && !v.IsNull() {
			v, err = enumLabelled(env, c, []datum.Datum{v, a[1], a[2]})
		}
		if err != nil {
			return datum.Null, err
		}
		list = append(list, v)
	}
	return datum.NewArrayDims(elementType(c.Typ), labels.Dims, list), nil
}

// pushdownEnumCast builds a cast from text to an enum, or from a text array to an enum array, that a partition can
// evaluate without knowing the type. param turns the enum's values and name into parameters that the session
// computes.
func pushdownEnumCast(arg Expr, to datum.Type, param func(Expr) (Expr, error)) (Expr, error) {
	labels := datum.Text
	if to.IsArray() {
		labels, _ = labels.Array()
	}
	arg, err := Coerce(arg, labels, Explicit)
	if err != nil {
		return nil, err
	}
	to = elementType(to)
	values, err := NewFunction("enum_range", NewConst(datum.Null, to))
	if err == nil {
		values, err = param(values)
	}
	if err != nil {
		return nil, err
	}
	name, err := NewFunction("format_type", NewConst(datum.NewInt(int64(to.OID)), datum.OID), NewConst(datum.Null, datum.Int4))
	if err == nil {
		name, err = param(name)
	}
	if err != nil {
		return nil, err
	}
	return NewFunction("enum_labelled", arg, values, name)
}
