package jsonfn

import (
	"iter"
	"math"
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/mathfn"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// WriteDocument returns the written text, which must be valid JSON, as a json value, or as a jsonb value if
// binary is true.
func WriteDocument(w *sqlfn.TextBuilder, binary bool) (datum.Datum, error) {
	s := w.String()
	if w.Err != nil {
		return datum.Datum{}, w.Err
	}
	if !binary {
		return datum.NewJSON(s), nil
	}
	return w.Env.Parse(s, datum.JSONB)
}

// viewJSON is like datum.ViewJSON, but reads through the view are charged to e.
func viewJSON(e *sqlfn.Env, d datum.Datum) datum.JSONValue { return datum.ViewJSON(d).Metered(e) }

// searchJSON is like viewJSON, for looking up members. It ignores the index of a large value if LimitWork is in effect, because the
// work charged would then depend on earlier evaluations.
func searchJSON(e *sqlfn.Env, d datum.Datum) datum.JSONDocument {
	if e.WorkIsLimited() {
		return datum.JSONDocument{JSONValue: viewJSON(e, d)}
	}
	return datum.SearchJSON(d, e)
}

// jsonMemberResult is like jsonLookupResult, but a jsonb result keeps its index for the next operator of a chain.
func jsonMemberResult(v datum.JSONDocument, ok, asText bool, from datum.Datum) (datum.Datum, error) {
	if ok && !asText && from.Kind() == datum.KindJSONB {
		return v.JSONB(), nil
	}
	return jsonLookupResult(v.JSONValue, ok, asText, from)
}

// jsonDatumLike converts v to a datum of the same type as the second argument, which is either json or jsonb.
func jsonDatumLike(v datum.JSONValue, like datum.Datum) datum.Datum {
	if like.Kind() == datum.KindJSONB {
		return datum.NewJSONB(v.Raw())
	}
	return datum.NewJSON(v.Raw())
}

// jsonLookupResult returns the SQL result of an extraction operator such as ->. from is the document, and v is the
// value that was found in it. The result is NULL if ok is false, and text if asText is true. Otherwise it has the
// document's type, json or jsonb.
func jsonLookupResult(v datum.JSONValue, ok, asText bool, from datum.Datum) (datum.Datum, error) {
	if !ok {
		return datum.Datum{}, nil
	}
	if !asText {
		return jsonDatumLike(v, from), nil
	}
	s, ok, err := v.Text()
	if err != nil || !ok {
		return datum.Datum{}, err
	}
	return sqlfn.CheckedText(s)
}

// jsonField implements -> and ->> with a field name.
func jsonField(asText bool) sqlfn.MeteredFn2 {
	return func(env *sqlfn.Env, a, b datum.Datum) (datum.Datum, error) {
		v, ok := searchJSON(env, a).Field(b.Text())
		return jsonMemberResult(v, ok, asText, a)
	}
}

// jsonElement implements -> and ->> with an array index.
func jsonElement(asText bool) sqlfn.MeteredFn2 {
	return func(env *sqlfn.Env, a, b datum.Datum) (datum.Datum, error) {
		v, at := searchJSON(env, a), int(b.Int())
		if a.Kind() == datum.KindJSONB && isJSONScalar(v.JSONValue) { // PostgreSQL treats a jsonb scalar as a one-element array
			return jsonMemberResult(v, at == 0 || at == -1, asText, a)
		}
		v, ok := v.Element(at)
		return jsonMemberResult(v, ok, asText, a)
	}
}

// jsonExtractPath implements #> and #>>, and json_extract_path, which takes the path as separate arguments.
func jsonExtractPath(asText bool) sqlfn.GeneralFn {
	return func(env *sqlfn.Env, _ sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
		path := a[1:]
		if len(path) == 1 && path[0].Kind() == datum.KindArray {
			path = path[0].Array().Elems
		}
		v, ok := followJSONPath(searchJSON(env, a[0]), path)
		return jsonMemberResult(v, ok, asText, a[0])
	}
}

func followJSONPath(v datum.JSONDocument, path []datum.Datum) (datum.JSONDocument, bool) {
	for _, p := range path {
		if p.IsNull() {
			return v, false
		}
		ok := false
		switch v.Kind() {
		case datum.JSONObject:
			v, ok = v.Field(p.Text())
		case datum.JSONArrayKind:
			i, err := pathIndex(p)
			if err != nil {
				return v, false
			}
			v, ok = v.Element(int(i))
		}
		if !ok {
			return v, false
		}
	}
	return v, true
}

func jsonTypeof(a datum.Datum) (datum.Datum, error) {
	switch datum.ViewJSON(a).Kind() {
	case datum.JSONObject:
		return sqlfn.CheckedText("object")
	case datum.JSONArrayKind:
		return sqlfn.CheckedText("array")
	case datum.JSONString:
		return sqlfn.CheckedText("string")
	case datum.JSONNumber:
		return sqlfn.CheckedText("number")
	case datum.JSONBool:
		return sqlfn.CheckedText("boolean")
	}
	return sqlfn.CheckedText("null")
}

// ErrInvalidArgument returns an error with SQLSTATE 22023.
func ErrInvalidArgument(format string, args ...any) *pgerror.Error {
	return pgerror.New(pgerror.InvalidParameterValue, format, args...)
}

func jsonArrayLength(env *sqlfn.Env, a datum.Datum) (datum.Datum, error) {
	v := searchJSON(env, a)
	switch v.Kind() {
	case datum.JSONArrayKind:
		return datum.NewInt(int64(v.Len())), nil
	case datum.JSONObject:
		return datum.Datum{}, ErrInvalidArgument("cannot get array length of a non-array")
	}
	return datum.Datum{}, ErrInvalidArgument("cannot get array length of a scalar")
}

// isJSONScalar reports whether a value is neither an object nor an array.
func isJSONScalar(v datum.JSONValue) bool {
	return v.Kind() != datum.JSONObject && v.Kind() != datum.JSONArrayKind
}

func sameScalar(a, b datum.JSONValue) bool {
	return a.Kind() == b.Kind() && datum.Equal(datum.NewJSONB(a.Raw()), datum.NewJSONB(b.Raw()))
}

// jsonContains implements @>.
func jsonContains(env *sqlfn.Env, a, b datum.Datum) (datum.Datum, error) {
	c := containmentCheck{env}
	found := c.containsTop(searchJSON(env, a), viewJSON(env, b))
	return datum.NewBool(found), env.Spend(1)
}

func jsonContained(env *sqlfn.Env, a, b datum.Datum) (datum.Datum, error) {
	return jsonContains(env, b, a)
}

// containmentCheck holds the state of one evaluation of @>. The work is charged to env, because every element of
// one array may be compared with every element of another.
type containmentCheck struct{ env *sqlfn.Env }

// containsTop is like contains for top-level values. Only at the top level can an array contain a bare scalar.
func (c *containmentCheck) containsTop(a datum.JSONDocument, b datum.JSONValue) bool {
	if a.Kind() == datum.JSONArrayKind && isJSONScalar(b) {
		return c.hasElement(a, b)
	}
	return c.contains(a, b)
}

func (c *containmentCheck) contains(a datum.JSONDocument, b datum.JSONValue) bool {
	if a.Kind() != b.Kind() {
		return false
	}
	switch a.Kind() {
	case datum.JSONObject:
		for k, want := range b.Fields() {
			have, ok := a.Field(k)
			if !ok || !c.contains(have, want) {
				return false
			}
		}
		return true
	case datum.JSONArrayKind:
		for want := range b.Elements() {
			if !c.hasElement(a, want) {
				return false
			}
		}
		return true
	}
	return sameScalar(a.JSONValue, b)
}

func (c *containmentCheck) hasElement(a datum.JSONDocument, want datum.JSONValue) bool {
	for have := range a.Elements() {
		if c.env.Spend(sqlfn.CallWork+int64(len(have.Raw()))) != nil {
			return false
		}
		if c.contains(a.Member(have), want) {
			return true
		}
	}
	return false
}

func hasKey(v datum.JSONDocument, key string) bool {
	switch v.Kind() {
	case datum.JSONObject:
		_, ok := v.Field(key)
		return ok
	case datum.JSONArrayKind:
		for e := range v.Elements() {
			if hasText(e, key) {
				return true
			}
		}
		return false
	}
	return hasText(v.JSONValue, key)
}

func hasText(v datum.JSONValue, key string) bool {
	s, ok, err := v.Text()
	return v.Kind() == datum.JSONString && ok && err == nil && s == key
}

func jsonExists(env *sqlfn.Env, a, b datum.Datum) (datum.Datum, error) {
	return datum.NewBool(hasKey(searchJSON(env, a), b.Text())), nil
}

func jsonExistsAny(env *sqlfn.Env, a, b datum.Datum) (datum.Datum, error) {
	for _, k := range b.Array().Elems {
		if env.Spend(sqlfn.CallWork) != nil {
			break
		}
		if !k.IsNull() && hasKey(searchJSON(env, a), k.Text()) {
			return datum.NewBool(true), nil
		}
	}
	return datum.NewBool(false), nil
}

func jsonExistsAll(env *sqlfn.Env, a, b datum.Datum) (datum.Datum, error) {
	for _, k := range b.Array().Elems {
		if env.Spend(sqlfn.CallWork) != nil {
			break
		}
		if !k.IsNull() && !hasKey(searchJSON(env, a), k.Text()) {
			return datum.NewBool(false), nil
		}
	}
	return datum.NewBool(true), nil
}

// WriteValue writes a value of type t as JSON.
func WriteValue(w *sqlfn.TextBuilder, v datum.Datum, t datum.Type) {
	if v.IsNull() {
		w.Write("null")
		return
	}
	switch v.Kind() {
	case datum.KindBool:
		w.Write(strconv.FormatBool(v.Bool()))
		return
	case datum.KindJSON, datum.KindJSONB:
		w.Write(v.Text())
		return
	case datum.KindArray:
		writeArray(w, v.Array(), t, "")
		return
	case datum.KindRecord:
		writeRow(w, v, "")
		return
	case datum.KindDate, datum.KindTimestamp, datum.KindTimestampTZ:
		w.JSONString(isoText(w.Env, v, t))
		return
	case datum.KindBytes:
		if fields := t.Fields(); fields != nil {
			WriteObject(w, fields(v.ByteString()), func(field datum.Datum) { WriteValue(w, field, datum.Text) })
			return
		}
	}
	s, err := w.Env.TextOf(v, t)
	switch {
	case err != nil:
		w.Err = err
	case t.IsNumeric() && numberText(v):
		w.Write(s)
	default:
		w.JSONString(s)
	}
}

// WriteObject writes an object. It calls writeValue for the value of each field.
func WriteObject(w *sqlfn.TextBuilder, fields iter.Seq2[string, datum.Datum], writeValue func(datum.Datum)) {
	w.Byte('{')
	separator := ""
	for name, v := range fields {
		w.Write(separator)
		w.JSONString(name)
		w.Write(": ")
		writeValue(v)
		w.Spend(sqlfn.CallWork)
		if w.Err != nil {
			return
		}
		separator = ", "
	}
	w.Byte('}')
}

// numberText reports whether a number can be written in JSON without quotes.
func numberText(v datum.Datum) bool {
	switch v.Kind() {
	case datum.KindFloat:
		return !math.IsNaN(v.Float()) && !math.IsInf(v.Float(), 0)
	case datum.KindNumeric:
		return !mathfn.IsNonFinite(v.Numeric())
	}
	return true
}

// isoText returns a date or timestamp in ISO 8601 format, with a T between the date and the time.
func isoText(env *sqlfn.Env, v datum.Datum, t datum.Type) string {
	iso := datum.Format{}
	if env.Format != nil {
		iso.Location = env.Format.Location
	}
	s := datum.TextOf(v, t, &iso)
	if v.Kind() == datum.KindDate {
		return s
	}
	s = strings.Replace(s, " ", "T", 1)
	if v.Kind() == datum.KindTimestampTZ && len(s) > 3 && (s[len(s)-3] == '+' || s[len(s)-3] == '-') {
		s += ":00"
	}
	return s
}

func writeArray(w *sqlfn.TextBuilder, a *datum.Array, t datum.Type, newline string) {
	elem, ok := t.Elem()
	if !ok {
		elem = a.Elem
	}
	if len(a.Dims) > 1 {
		writeDims(w, elem, a.Dims, a.Elems, newline)
		return
	}
	w.Byte('[')
	for i, x := range a.Elems {
		if i > 0 {
			w.Byte(',')
			w.Write(newline)
		}
		WriteValue(w, x, elem)
		if w.Spend(sqlfn.CallWork); w.Err != nil {
			return
		}
	}
	w.Byte(']')
}

// writeDims writes a multidimensional array as nested JSON arrays. newline is written between the elements of the
// outermost dimension.
func writeDims(w *sqlfn.TextBuilder, elem datum.Type, dims []datum.Dim, elems []datum.Datum, newline string) {
	w.Byte('[')
	n := int(dims[0].Len)
	for i := 0; i < n && w.Err == nil; i++ {
		if i > 0 {
			w.Byte(',')
			w.Write(newline)
		}
		part := elems[i*len(elems)/n : (i+1)*len(elems)/n]
		if len(dims) > 1 {
			writeDims(w, elem, dims[1:], part, "")
		} else {
			WriteValue(w, part[0], elem)
			w.Spend(sqlfn.CallWork)
		}
	}
	w.Byte(']')
}

func toJSON(binary bool) sqlfn.GeneralFn {
	return func(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
		w := sqlfn.TextBuilder{Env: env}
		WriteValue(&w, a[0], c.ArgType(0))
		return WriteDocument(&w, binary)
	}
}

func arrayToJSON(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	w := sqlfn.TextBuilder{Env: env}
	writeArray(&w, a[0].Array(), c.ArgType(0), lineBreak(a))
	return WriteDocument(&w, false)
}

func jsonBuildArray(binary bool) sqlfn.GeneralFn {
	return func(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
		w := sqlfn.TextBuilder{Env: env}
		w.Byte('[')
		for i, v := range a {
			if i > 0 {
				w.Write(", ")
			}
			WriteValue(&w, v, c.ArgType(i))
		}
		w.Byte(']')
		return WriteDocument(&w, binary)
	}
}

func jsonBuildObject(binary bool) sqlfn.GeneralFn {
	return func(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
		name := "json_build_object"
		if binary {
			name = "jsonb_build_object"
		}
		if len(a)%2 != 0 {
			return datum.Datum{}, ErrInvalidArgument("argument list must have even number of elements").
				WithHint("The arguments of %s() must consist of alternating keys and values.", name)
		}
		w := sqlfn.TextBuilder{Env: env}
		w.Byte('{')
		for i := 0; i < len(a); i += 2 {
			if a[i].IsNull() {
				if binary {
					return datum.Datum{}, ErrInvalidArgument("argument %d: key must not be null", i+1)
				}
				return datum.Datum{}, ErrInvalidArgument("argument %d cannot be null", i+1).WithHint("Object keys should be text.")
			}
			if i > 0 {
				w.Write(", ")
			}
			WriteField(&w, a[i], c.ArgType(i), a[i+1], c.ArgType(i+1))
		}
		w.Byte('}')
		return WriteDocument(&w, binary)
	}
}

// WriteField writes a field of an object.
func WriteField(w *sqlfn.TextBuilder, name datum.Datum, nameType datum.Type, v datum.Datum, t datum.Type) {
	s, err := w.Env.TextOf(name, nameType)
	switch name.Kind() {
	case datum.KindDate, datum.KindTimestamp, datum.KindTimestampTZ:
		s = isoText(w.Env, name, nameType)
	case datum.KindBool:
		s = strconv.FormatBool(name.Bool())
	case datum.KindBytes:
		if nameType.Fields() == nil {
			break
		}
		fallthrough
	case datum.KindArray, datum.KindRecord, datum.KindJSON, datum.KindJSONB:
		err = ErrInvalidArgument("key value must be scalar, not array, composite, or json")
	}
	if err != nil {
		w.Err = err
		return
	}
	w.JSONString(s)
	w.Write(" : ")
	WriteValue(w, v, t)
}

// jsonObject implements json_object, which takes either one array of key-value pairs or separate arrays of keys and
// values.
func jsonObject(binary bool) sqlfn.GeneralFn {
	return func(env *sqlfn.Env, _ sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
		keys := a[0].Array().Elems
		var values []datum.Datum
		step := 1
		if err := jsonObjectDims(a); err != nil {
			return datum.Datum{}, err
		}
		if len(a) == 2 {
			values = a[1].Array().Elems
			if len(keys) != len(values) {
				return datum.Datum{}, pgerror.New(pgerror.ArraySubscriptError, "mismatched array dimensions")
			}
		} else {
			if len(keys)%2 != 0 {
				return datum.Datum{}, pgerror.New(pgerror.ArraySubscriptError, "array must have even number of elements")
			}
			values, step = keys[min(1, len(keys)):], 2
		}
		w := sqlfn.TextBuilder{Env: env}
		w.Byte('{')
		for i := 0; i < len(keys); i += step {
			k := keys[i]
			if w.Spend(sqlfn.CallWork); w.Err != nil {
				break
			}
			if k.IsNull() {
				return datum.Datum{}, pgerror.New(pgerror.NullValueNotAllowed, "null value not allowed for object key")
			}
			if i > 0 {
				w.Write(", ")
			}
			WriteField(&w, k, datum.Text, values[i], datum.Text)
		}
		w.Byte('}')
		return WriteDocument(&w, binary)
	}
}

// jsonObjectDims rejects arrays whose dimensions json_object does not accept.
func jsonObjectDims(a []datum.Datum) error {
	dims := a[0].Array().Dims
	switch {
	case len(a) == 2 && (len(dims) > 1 || len(dims) != len(a[1].Array().Dims)), len(dims) > 2:
		return sqlfn.ErrSubscripts()
	case len(dims) == 2 && dims[1].Len != 2:
		return pgerror.New(pgerror.ArraySubscriptError, "array must have two columns")
	}
	return nil
}

// rowToJSON implements row_to_json. In pretty mode it writes a line break between fields.
func rowToJSON(env *sqlfn.Env, _ sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	w := sqlfn.TextBuilder{Env: env}
	writeRow(&w, a[0], lineBreak(a))
	return WriteDocument(&w, false)
}

func writeRow(w *sqlfn.TextBuilder, row datum.Datum, newline string) {
	t, fields := row.Record()
	w.Byte('{')
	for i, v := range fields {
		if i > 0 {
			w.Byte(',')
			w.Write(newline)
		}
		w.JSONString(t.Names[i])
		w.Byte(':')
		WriteValue(w, v, t.Types[i])
		if w.Spend(sqlfn.CallWork); w.Err != nil {
			return
		}
	}
	w.Byte('}')
}

// lineBreak returns the text that array_to_json and row_to_json write after a comma, given their arguments.
func lineBreak(args []datum.Datum) string {
	if len(args) > 1 && args[1].Bool() {
		return "\n "
	}
	return ""
}
