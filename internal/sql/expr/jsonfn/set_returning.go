package jsonfn

import (
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// jsonMemberPart selects whether jsonList returns the names, the JSON values or the text values of the members.
type jsonMemberPart uint8

const (
	memberNames jsonMemberPart = iota
	memberValues
	memberTexts
)

// jsonList returns a function that converts the members of a JSON container to a SQL array. kind says whether the
// container must be an array or an object. If the argument is of another kind, the function fails. The error message
// is ofScalar for a scalar, and the parameter named otherwise for the wrong kind of container.
func jsonList(kind datum.JSONKind, take jsonMemberPart, otherwise, ofScalar string) sqlfn.GeneralFn {
	return func(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
		v := viewJSON(env, a[0])
		switch {
		case v.Kind() == kind:
		case isJSONScalar(v):
			return datum.Datum{}, ErrInvalidArgument("%s", ofScalar)
		default:
			return datum.Datum{}, ErrInvalidArgument("%s", otherwise)
		}
		list, err := env.AllocElements(v.Len())
		if err != nil {
			return datum.Datum{}, err
		}
		add := func(name string, e datum.JSONValue) bool {
			d := datum.NewText(name)
			switch take {
			case memberValues:
				d = jsonDatumLike(e, a[0])
			case memberTexts:
				d, err = jsonLookupResult(e, true, true, a[0])
			}
			list = append(list, d)
			return err == nil && env.Spend(sqlfn.CallWork) == nil
		}
		if kind == datum.JSONArrayKind {
			v.Elements()(func(e datum.JSONValue) bool { return add("", e) })
		} else {
			v.Fields()(add)
		}
		elem, _ := c.Type().Elem()
		return datum.NewArray(elem, list), err
	}
}

// jsonObjects returns a function that converts a JSON array of objects to a SQL array. name is the SQL function to
// mention in error messages.
func jsonObjects(name string) sqlfn.GeneralFn {
	list := jsonList(datum.JSONArrayKind, memberValues, "cannot call "+name+" on a non-array", "cannot call "+name+" on a scalar")
	return func(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
		objects, err := list(env, c, a)
		if err != nil {
			return objects, err
		}
		for _, e := range objects.Array().Elems {
			if viewJSON(env, e).Kind() != datum.JSONObject {
				return datum.Datum{}, ErrInvalidArgument("argument of %s must be an array of objects", name)
			}
		}
		return objects, nil
	}
}

// jsonRecord checks that its argument is an object, whose fields will become columns, and returns it unchanged.
func jsonRecord(env *sqlfn.Env, a datum.Datum) (datum.Datum, error) {
	switch v := viewJSON(env, a); {
	case v.Kind() == datum.JSONObject:
		return a, nil
	case isJSONScalar(v):
		return datum.Datum{}, ErrInvalidArgument("cannot call populate_composite on a scalar")
	}
	return datum.Datum{}, ErrInvalidArgument("cannot call populate_composite on an array")
}

// jsonFieldOf is like ->, but returns SQL NULL for a JSON null.
func jsonFieldOf(env *sqlfn.Env, a, name datum.Datum) (datum.Datum, error) {
	v, ok := viewJSON(env, a).Field(name.Text())
	return jsonLookupResult(v, ok && v.Kind() != datum.JSONNull, false, a)
}

// jsonArray returns a function that converts the JSON array in a field of an object to a SQL array. The elements
// are text if asText is true, and JSON values otherwise. The nesting depth of the first element determines the
// number of dimensions.
func jsonArray(asText bool) sqlfn.GeneralFn {
	return func(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
		v, ok := viewJSON(env, a[0]).Field(a[1].Text())
		if !ok || v.Kind() == datum.JSONNull {
			return datum.Null, nil
		}
		if v.Kind() == datum.JSONString {
			s, _, err := v.Text()
			if err != nil {
				return datum.Datum{}, err
			}
			return datum.ParseText(s, c.Type(), env.Format)
		}
		var dims []datum.Dim
		for first, more := v, true; more && first.Kind() == datum.JSONArrayKind; first, more = first.Element(0) {
			dims = append(dims, datum.Dim{Len: int32(first.Len()), Lower: 1})
			if err := sqlfn.CheckDims(len(dims)); err != nil {
				return datum.Datum{}, err
			}
		}
		var list []datum.Datum
		if err := jsonElements(env, v, dims, func(e datum.JSONValue) error {
			d, err := jsonLookupResult(e, e.Kind() != datum.JSONNull, asText, a[0])
			if list = append(list, d); err != nil {
				return err
			}
			return env.Spend(sqlfn.CallWork + sqlfn.Weight(&d))
		}); err != nil {
			return datum.Datum{}, err
		}
		elem, _ := c.Type().Elem()
		if len(list) == 0 {
			return datum.NewArray(elem, nil), nil
		}
		return datum.NewArrayDims(elem, dims, list), nil
	}
}

// jsonElements calls f for each innermost element of a nested JSON array, and checks that the array has the
// dimensions dims.
func jsonElements(env *sqlfn.Env, v datum.JSONValue, dims []datum.Dim, f func(datum.JSONValue) error) (err error) {
	if v.Kind() != datum.JSONArrayKind {
		return pgerror.New(pgerror.InvalidTextRepresentation, "expected JSON array")
	}
	if v.Len() != int(dims[0].Len) {
		return pgerror.New(pgerror.InvalidTextRepresentation, "malformed JSON array").
			WithDetail("Multidimensional arrays must have sub-arrays with matching dimensions.")
	}
	v.Elements()(func(e datum.JSONValue) bool {
		if len(dims) > 1 {
			err = jsonElements(env, e, dims[1:], f)
		} else {
			err = f(e)
		}
		return err == nil
	})
	return err
}

// jsonLists returns the internal functions that implement json_array_elements and the other set-returning
// functions.
func jsonLists() []sqlfn.Def {
	return []sqlfn.Def{
		sqlfn.Define(90132, "json_elements", "json", "_json", "", jsonList(datum.JSONArrayKind, memberValues, "cannot call json_array_elements on a non-array", "cannot call json_array_elements on a scalar")),
		sqlfn.Define(90133, "json_elements_text", "json", "_text", "", jsonList(datum.JSONArrayKind, memberTexts, "cannot call json_array_elements_text on a non-array", "cannot call json_array_elements_text on a scalar")),
		sqlfn.Define(90134, "json_keys", "json", "_text", "", jsonList(datum.JSONObject, memberNames, "cannot call json_object_keys on an array", "cannot call json_object_keys on a scalar")),
		sqlfn.Define(90135, "json_names", "json", "_text", "", jsonList(datum.JSONObject, memberNames, "cannot deconstruct an array as an object", "cannot deconstruct a scalar")),
		sqlfn.Define(90136, "json_values", "json", "_json", "", jsonList(datum.JSONObject, memberValues, "cannot deconstruct an array as an object", "cannot deconstruct a scalar")),
		sqlfn.Define(90137, "json_texts", "json", "_text", "", jsonList(datum.JSONObject, memberTexts, "cannot deconstruct an array as an object", "cannot deconstruct a scalar")),
		sqlfn.Define(90138, "jsonb_elements", "jsonb", "_jsonb", "", jsonList(datum.JSONArrayKind, memberValues, "cannot extract elements from an object", "cannot extract elements from a scalar")),
		sqlfn.Define(90139, "jsonb_elements_text", "jsonb", "_text", "", jsonList(datum.JSONArrayKind, memberTexts, "cannot extract elements from an object", "cannot extract elements from a scalar")),
		sqlfn.Define(90140, "jsonb_keys", "jsonb", "_text", "", jsonList(datum.JSONObject, memberNames, "cannot call jsonb_object_keys on an array", "cannot call jsonb_object_keys on a scalar")),
		sqlfn.Define(90141, "jsonb_names", "jsonb", "_text", "", jsonList(datum.JSONObject, memberNames, "cannot call jsonb_each on a non-object", "cannot call jsonb_each on a non-object")),
		sqlfn.Define(90142, "jsonb_values", "jsonb", "_jsonb", "", jsonList(datum.JSONObject, memberValues, "cannot call jsonb_each on a non-object", "cannot call jsonb_each on a non-object")),
		sqlfn.Define(90143, "jsonb_texts", "jsonb", "_text", "", jsonList(datum.JSONObject, memberTexts, "cannot call jsonb_each_text on a non-object", "cannot call jsonb_each_text on a non-object")),
		sqlfn.Define(90310, "json_objects", "json", "_json", "", jsonObjects("json_to_recordset")),
		sqlfn.Define(90311, "jsonb_objects", "jsonb", "_jsonb", "", jsonObjects("jsonb_to_recordset")),
		sqlfn.Define(90312, "json_record", "json", "json", "", jsonRecord),
		sqlfn.Define(90313, "json_record", "jsonb", "jsonb", "", jsonRecord),
		sqlfn.Define(90318, "json_field", "json,text", "json", "", jsonFieldOf),
		sqlfn.Define(90319, "json_field", "jsonb,text", "jsonb", "", jsonFieldOf),
		sqlfn.Define(90314, "json_array_of_texts", "json,text", "_text", "", jsonArray(true)),
		sqlfn.Define(90315, "json_array_of_texts", "jsonb,text", "_text", "", jsonArray(true)),
		sqlfn.Define(90316, "json_array_of_values", "json,text", "_json", "", jsonArray(false)),
		sqlfn.Define(90317, "json_array_of_values", "jsonb,text", "_jsonb", "", jsonArray(false)),
	}
}
