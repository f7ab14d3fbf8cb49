package expr

import (
	"math"
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// json returns the written text, which must be valid JSON, as a json value, or as a jsonb value if binary is true.
func (w *textWriter) json(binary bool) (datum.Datum, error) {
	s := w.string()
	if w.err != nil {
		return datum.Datum{}, w.err
	}
	if !binary {
		return datum.NewJSON(s), nil
	}
	return w.env.parse(s, datum.JSONB)
}

// viewJSON is like datum.ViewJSON, but reads through the view are charged to e.
func (e *Env) viewJSON(d datum.Datum) datum.JSONValue { return datum.ViewJSON(d).Metered(e) }

// jsonDatumLike converts v to a datum of the same type (json or jsonb) as like.
func jsonDatumLike(v datum.JSONValue, like datum.Datum) datum.Datum {
	if like.Kind() == datum.KindJSONB {
		return datum.NewJSONB(v.Raw())
	}
	return datum.NewJSON(v.Raw())
}

// jsonLookupResult returns the result of an extraction operator that looked up v in from. The result is NULL if ok
// is false, text if asText is true, and otherwise has the type of from.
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
	return text(s)
}

// jsonField implements -> and ->> with a field name.
func jsonField(asText bool) meteredFn2 {
	return func(env *Env, a, b datum.Datum) (datum.Datum, error) {
		v, ok := env.viewJSON(a).Field(b.Text())
		return jsonLookupResult(v, ok, asText, a)
	}
}

// jsonElement implements -> and ->> with an array index.
func jsonElement(asText bool) meteredFn2 {
	return func(env *Env, a, b datum.Datum) (datum.Datum, error) {
		v, at := env.viewJSON(a), int(b.Int())
		if a.Kind() == datum.KindJSONB && isJSONScalar(v) { // PostgreSQL treats a jsonb scalar as a one-element array
			return jsonLookupResult(v, at == 0 || at == -1, asText, a)
		}
		v, ok := v.Element(at)
		return jsonLookupResult(v, ok, asText, a)
	}
}

// jsonExtractPath implements #> and #>>, and json_extract_path, which takes the path as separate arguments.
func jsonExtractPath(asText bool) generalFn {
	return func(env *Env, _ *Call, a []datum.Datum) (datum.Datum, error) {
		path := a[1:]
		if len(path) == 1 && path[0].Kind() == datum.KindArray {
			path = path[0].Array().Elems
		}
		v, ok := followJSONPath(env.viewJSON(a[0]), path)
		return jsonLookupResult(v, ok, asText, a[0])
	}
}

func followJSONPath(v datum.JSONValue, path []datum.Datum) (datum.JSONValue, bool) {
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
		return text("object")
	case datum.JSONArrayKind:
		return text("array")
	case datum.JSONString:
		return text("string")
	case datum.JSONNumber:
		return text("number")
	case datum.JSONBool:
		return text("boolean")
	}
	return text("null")
}

func jsonError(format string, args ...any) *pgerror.Error {
	return pgerror.New(pgerror.InvalidParameterValue, format, args...)
}

func jsonArrayLength(env *Env, a datum.Datum) (datum.Datum, error) {
	v := env.viewJSON(a)
	switch v.Kind() {
	case datum.JSONArrayKind:
		return datum.NewInt(int64(v.Len())), nil
	case datum.JSONObject:
		return datum.Datum{}, jsonError("cannot get array length of a non-array")
	}
	return datum.Datum{}, jsonError("cannot get array length of a scalar")
}

// isJSONScalar reports whether a value is neither an object nor an array.
func isJSONScalar(v datum.JSONValue) bool {
	return v.Kind() != datum.JSONObject && v.Kind() != datum.JSONArrayKind
}

func sameScalar(a, b datum.JSONValue) bool {
	return a.Kind() == b.Kind() && datum.Equal(datum.NewJSONB(a.Raw()), datum.NewJSONB(b.Raw()))
}

// jsonContains implements @>.
func jsonContains(env *Env, a, b datum.Datum) (datum.Datum, error) {
	c := containmentCheck{env}
	found := c.containsTop(env.viewJSON(a), env.viewJSON(b))
	return datum.NewBool(found), env.Spend(1)
}

func jsonContained(env *Env, a, b datum.Datum) (datum.Datum, error) { return jsonContains(env, b, a) }

// containmentCheck holds the state of one evaluation of @>. The work is charged to env, because every element of
// one array may be compared with every element of another.
type containmentCheck struct{ env *Env }

// containsTop is like contains for top-level values. Only at the top level can an array contain a bare scalar.
func (c *containmentCheck) containsTop(a, b datum.JSONValue) bool {
	if a.Kind() == datum.JSONArrayKind && isJSONScalar(b) {
		return c.hasElement(a, b)
	}
	if isJSONScalar(a) && isJSONScalar(b) {
		return sameScalar(a, b)
	}
	return c.contains(a, b)
}

func (c *containmentCheck) contains(a, b datum.JSONValue) bool {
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
	return sameScalar(a, b)
}

func (c *containmentCheck) hasElement(a, want datum.JSONValue) bool {
	for have := range a.Elements() {
		if c.env.Spend(callWork+int64(len(have.Raw()))) != nil {
			return false
		}
		if c.contains(have, want) {
			return true
		}
	}
	return false
}

func hasKey(v datum.JSONValue, key string) bool {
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
	return hasText(v, key)
}

func hasText(v datum.JSONValue, key string) bool {
	s, ok, err := v.Text()
	return v.Kind() == datum.JSONString && ok && err == nil && s == key
}

func jsonExists(env *Env, a, b datum.Datum) (datum.Datum, error) {
	return datum.NewBool(hasKey(env.viewJSON(a), b.Text())), nil
}

func jsonExistsAny(env *Env, a, b datum.Datum) (datum.Datum, error) {
	for _, k := range b.Array().Elems {
		if env.Spend(callWork) != nil {
			break
		}
		if !k.IsNull() && hasKey(env.viewJSON(a), k.Text()) {
			return datum.NewBool(true), nil
		}
	}
	return datum.NewBool(false), nil
}

func jsonExistsAll(env *Env, a, b datum.Datum) (datum.Datum, error) {
	for _, k := range b.Array().Elems {
		if env.Spend(callWork) != nil {
			break
		}
		if !k.IsNull() && !hasKey(env.viewJSON(a), k.Text()) {
			return datum.NewBool(false), nil
		}
	}
	return datum.NewBool(true), nil
}

// jsonValue writes a value of type t as JSON.
func (w *textWriter) jsonValue(v datum.Datum, t datum.Type) {
	if v.IsNull() {
		w.write("null")
		return
	}
	switch v.Kind() {
	case datum.KindBool:
		w.write(strconv.FormatBool(v.Bool()))
		return
	case datum.KindJSON, datum.KindJSONB:
		w.write(v.Text())
		return
	case datum.KindArray:
		w.jsonArray(v.Array(), t, "")
		return
	case datum.KindRecord:
		w.jsonRow(v, "")
		return
	case datum.KindDate, datum.KindTimestamp, datum.KindTimestampTZ:
		w.jsonString(isoText(w.env, v, t))
		return
	}
	s, err := w.env.textOf(v, t)
	switch {
	case err != nil:
		w.err = err
	case t.IsNumeric() && numberText(v):
		w.write(s)
	default:
		w.jsonString(s)
	}
}

// numberText reports whether a number can be written in JSON without quotes.
func numberText(v datum.Datum) bool {
	switch v.Kind() {
	case datum.KindFloat:
		return !math.IsNaN(v.Float()) && !math.IsInf(v.Float(), 0)
	case datum.KindNumeric:
		return !isNonFinite(v.Numeric())
	}
	return true
}

// isoText returns a date or timestamp in ISO 8601 format, with a T between the date and the time.
func isoText(env *Env, v datum.Datum, t datum.Type) string {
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

func (w *textWriter) jsonArray(a *datum.Array, t datum.Type, newline string) {
	elem, ok := t.Elem()
	if !ok {
		elem = a.Elem
	}
	if len(a.Dims) > 1 {
		w.jsonDims(elem, a.Dims, a.Elems, newline)
		return
	}
	w.byte('[')
	for i, x := range a.Elems {
		if i > 0 {
			w.byte(',')
			w.write(newline)
		}
		w.jsonValue(x, elem)
		if w.spend(callWork); w.err != nil {
			return
		}
	}
	w.byte(']')
}

// jsonDims writes a multidimensional array as nested JSON arrays. newline is written between the elements of the
// outermost dimension.
func (w *textWriter) jsonDims(elem datum.Type, dims []datum.Dim, elems []datum.Datum, newline string) {
	w.byte('[')
	n := int(dims[0].Len)
	for i := 0; i < n && w.err == nil; i++ {
		if i > 0 {
			w.byte(',')
			w.write(newline)
		}
		part := elems[i*len(elems)/n : (i+1)*len(elems)/n]
		if len(dims) > 1 {
			w.jsonDims(elem, dims[1:], part, "")
		} else {
			w.jsonValue(part[0], elem)
			w.spend(callWork)
		}
	}
	w.byte(']')
}

func toJSON(binary bool) generalFn {
	return func(env *Env, c *Call, a []datum.Datum) (datum.Datum, error) {
		w := textWriter{env: env}
		w.jsonValue(a[0], argType(c, 0))
		return w.json(binary)
	}
}

func arrayToJSON(env *Env, c *Call, a []datum.Datum) (datum.Datum, error) {
	w := textWriter{env: env}
	w.jsonArray(a[0].Array(), argType(c, 0), stringIf(len(a) > 1 && a[1].Bool(), "\n "))
	return w.json(false)
}

func jsonBuildArray(binary bool) generalFn {
	return func(env *Env, c *Call, a []datum.Datum) (datum.Datum, error) {
		w := textWriter{env: env}
		w.byte('[')
		for i, v := range a {
			if i > 0 {
				w.write(", ")
			}
			w.jsonValue(v, argType(c, i))
		}
		w.byte(']')
		return w.json(binary)
	}
}

func jsonBuildObject(binary bool) generalFn {
	return func(env *Env, c *Call, a []datum.Datum) (datum.Datum, error) {
		name := "json_build_object"
		if binary {
			name = "jsonb_build_object"
		}
		if len(a)%2 != 0 {
			return datum.Datum{}, jsonError("argument list must have even number of elements").
				WithHint("The arguments of %s() must consist of alternating keys and values.", name)
		}
		w := textWriter{env: env}
		w.byte('{')
		for i := 0; i < len(a); i += 2 {
			if a[i].IsNull() {
				if binary {
					return datum.Datum{}, jsonError("argument %d: key must not be null", i+1)
				}
				return datum.Datum{}, jsonError("argument %d cannot be null", i+1).WithHint("Object keys should be text.")
			}
			if i > 0 {
				w.write(", ")
			}
			w.jsonField(a[i], argType(c, i), a[i+1], argType(c, i+1))
		}
		w.byte('}')
		return w.json(binary)
	}
}

// jsonField writes a field of an object.
func (w *textWriter) jsonField(name datum.Datum, nameType datum.Type, v datum.Datum, t datum.Type) {
	s, err := w.env.textOf(name, nameType)
	switch name.Kind() {
	case datum.KindDate, datum.KindTimestamp, datum.KindTimestampTZ:
		s = isoText(w.env, name, nameType)
	case datum.KindBool:
		s = strconv.FormatBool(name.Bool())
	case datum.KindArray, datum.KindRecord, datum.KindJSON, datum.KindJSONB:
		err = jsonError("key value must be scalar, not array, composite, or json")
	}
	if err != nil {
		w.err = err
		return
	}
	w.jsonString(s)
	w.write(" : ")
	w.jsonValue(v, t)
}

// jsonObject implements json_object, which takes either one array of key-value pairs or separate arrays of keys and
// values.
func jsonObject(binary bool) generalFn {
	return func(env *Env, _ *Call, a []datum.Datum) (datum.Datum, error) {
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
		w := textWriter{env: env}
		w.byte('{')
		for i := 0; i < len(keys); i += step {
			k := keys[i]
			if w.spend(callWork); w.err != nil {
				break
			}
			if k.IsNull() {
				return datum.Datum{}, pgerror.New(pgerror.NullValueNotAllowed, "null value not allowed for object key")
			}
			if i > 0 {
				w.write(", ")
			}
			w.jsonField(k, datum.Text, values[i], datum.Text)
		}
		w.byte('}')
		return w.json(binary)
	}
}

// jsonObjectDims rejects arrays whose dimensions json_object does not accept.
func jsonObjectDims(a []datum.Datum) error {
	dims := a[0].Array().Dims
	switch {
	case len(a) == 2 && (len(dims) > 1 || len(dims) != len(a[1].Array().Dims)), len(dims) > 2:
		return errSubscripts()
	case len(dims) == 2 && dims[1].Len != 2:
		return pgerror.New(pgerror.ArraySubscriptError, "array must have two columns")
	}
	return nil
}

// jsonAgg is the accumulator for json_agg, json_object_agg and their jsonb versions.
type jsonAgg struct {
	w      textWriter
	types  [2]datum.Type
	binary bool
	object bool
}

func startJSONAgg(env *Env, a *Aggregate) Accumulator {
	return &jsonAgg{w: textWriter{env: env}, types: [2]datum.Type{a.Args[0].Type()}, binary: a.Typ.OID == datum.JSONB.OID}
}

func startJSONObjectAgg(env *Env, a *Aggregate) Accumulator {
	return &jsonAgg{
		w:      textWriter{env: env},
		types:  [2]datum.Type{a.Args[0].Type(), a.Args[1].Type()},
		binary: a.Typ.OID == datum.JSONB.OID, object: true,
	}
}

func (s *jsonAgg) Add(args []datum.Datum) error {
	switch {
	case s.w.len() > 0:
		s.w.write(", ")
		if (s.types[0].IsArray() || s.types[0].Is(datum.Record)) && !s.object && !args[0].IsNull() {
			s.w.write("\n ")
		}
	case s.object:
		s.w.write("{ ")
	default:
		s.w.byte('[')
	}
	if !s.object {
		s.w.jsonValue(args[0], s.types[0])
		return s.w.err
	}
	if args[0].IsNull() {
		return jsonError("field name must not be null")
	}
	s.w.jsonField(args[0], s.types[0], args[1], s.types[1])
	return s.w.err
}

func (s *jsonAgg) Final() (datum.Datum, error) {
	if s.w.len() == 0 {
		return datum.Datum{}, nil
	}
	s.w.write(map[bool]string{false: "]", true: " }"}[s.object])
	return s.w.json(s.binary)
}

func (s *jsonAgg) AppendPartial(dst []datum.Datum) []datum.Datum { return dst }
func (s *jsonAgg) Merge([]datum.Datum) error                     { return noPartial() }
func (s *jsonAgg) Size() int                                     { return 64 + s.w.memoryBytes() }
