package enumfn

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// Functions returns the enum functions, with their OIDs, types and properties from PostgreSQL 15's pg_proc.
// enum_labelled is specific to ssmr. Partitions do not know the enum types, so a pushed-down expression calls
// enum_labelled instead of casting text to an enum.
func Functions() []sqlfn.Def {
	return []sqlfn.Def{
		sqlfn.Define(3514, "enum_cmp", "anyenum,anyenum", "int4", "", sqlfn.CompareValues),
		sqlfn.Define(3508, "enum_eq", "anyenum,anyenum", "bool", "", sqlfn.OpEq),
		sqlfn.Define(3528, "enum_first", "anyenum", "anyenum", "snh", enumFirst),
		sqlfn.Define(3513, "enum_ge", "anyenum,anyenum", "bool", "", sqlfn.OpGe),
		sqlfn.Define(3511, "enum_gt", "anyenum,anyenum", "bool", "", sqlfn.OpGt),
		sqlfn.Define(3525, "enum_larger", "anyenum,anyenum", "anyenum", "", sqlfn.Larger),
		sqlfn.Define(3529, "enum_last", "anyenum", "anyenum", "snh", enumLast),
		sqlfn.Define(3512, "enum_le", "anyenum,anyenum", "bool", "", sqlfn.OpLe),
		sqlfn.Define(3510, "enum_lt", "anyenum,anyenum", "bool", "", sqlfn.OpLt),
		sqlfn.Define(3509, "enum_ne", "anyenum,anyenum", "bool", "", sqlfn.OpNe),
		sqlfn.Define(3531, "enum_range", "anyenum", "anyarray", "snh", enumRange),
		sqlfn.Define(3530, "enum_range", "anyenum,anyenum", "anyarray", "snh", enumRange),
		sqlfn.Define(3524, "enum_smaller", "anyenum,anyenum", "anyenum", "", sqlfn.Smaller),
		sqlfn.Define(90150, "enum_labelled", "text,anyarray,text", "anyelement", "", enumLabelled),
		sqlfn.Define(90151, "enum_labelled", "_text,anyarray,text", "anyarray", "", enumsLabelled),
	}
}

// enumValues returns the values of the enum type of a call's first argument, in sort order.
func enumValues(env *sqlfn.Env, c sqlfn.Call) ([]datum.Datum, error) {
	if env.Format == nil || env.Format.Names == nil {
		return nil, pgerror.NotSupported("function %s in a context without catalog access", c.FunctionName())
	}
	_, values := env.Format.Names.EnumValues(c.ArgType(0))
	return values, nil
}

func enumFirst(env *sqlfn.Env, c sqlfn.Call, _ []datum.Datum) (datum.Datum, error) {
	values, err := enumValues(env, c)
	if err != nil || len(values) == 0 {
		return datum.Null, err
	}
	return values[0], nil
}

func enumLast(env *sqlfn.Env, c sqlfn.Call, _ []datum.Datum) (datum.Datum, error) {
	values, err := enumValues(env, c)
	if err != nil || len(values) == 0 {
		return datum.Null, err
	}
	return values[len(values)-1], nil
}

// enumRange implements enum_range. It returns all values, or the values between two bounds. A NULL bound leaves
// that end open.
func enumRange(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	values, err := enumValues(env, c)
	if err != nil {
		return datum.Null, err
	}
	if len(a) == 2 {
		values = slices.DeleteFunc(slices.Clone(values), func(v datum.Datum) bool {
			return !a[0].IsNull() && datum.Compare(v, a[0]) < 0 || !a[1].IsNull() && datum.Compare(v, a[1]) > 0
		})
	}
	return datum.NewArray(c.ArgType(0), values), nil
}

// enumLabelled implements enum_labelled(label, values, type name). It returns the element of the values array that
// has the label.
func enumLabelled(env *sqlfn.Env, _ sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	values := a[1].Array()
	for _, v := range values.Elems {
		if env.Format.Label(&v, values.Elem) == a[0].Text() {
			return v, nil
		}
	}
	return datum.Null, datum.InvalidEnumLabel(a[2].Text(), a[0].Text())
}

// enumsLabelled applies enumLabelled to each element of an array of labels.
func enumsLabelled(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	labels := a[0].Array()
	list, err := env.AllocElements(len(labels.Elems))
	if err != nil {
		return datum.Null, err
	}
	for _, v := range labels.Elems {
		if err = env.Spend(sqlfn.ElementWork * int64(1+len(a[1].Array().Elems))); err == nil && !v.IsNull() {
			v, err = enumLabelled(env, c, []datum.Datum{v, a[1], a[2]})
		}
		if err != nil {
			return datum.Null, err
		}
		list = append(list, v)
	}
	elem, _ := c.Type().Elem()
	return datum.NewArrayDims(elem, labels.Dims, list), nil
}
