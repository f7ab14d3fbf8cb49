package jsonfn

import (
	"math"
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// jsonWriter writes objects and arrays in the text format of jsonb.
type jsonWriter struct {
	sqlfn.TextBuilder
	first bool
}

func newJSONWriter(env *sqlfn.Env) *jsonWriter {
	return &jsonWriter{TextBuilder: sqlfn.TextBuilder{Env: env}}
}

func (w *jsonWriter) open(c byte) {
	w.Byte(c)
	w.first = true
}

func (w *jsonWriter) close(c byte) {
	w.Byte(c)
	w.first = false
}

func (w *jsonWriter) separate() {
	if !w.first {
		w.Write(", ")
	}
	w.first = false
}

func (w *jsonWriter) key(k string) {
	w.separate()
	w.JSONString(k)
	w.Write(": ")
}

func (w *jsonWriter) field(k, raw string) {
	w.key(k)
	w.Write(raw)
}

func (w *jsonWriter) element(raw string) {
	w.separate()
	w.Write(raw)
}

func (w *jsonWriter) result() (datum.Datum, error) { return WriteDocument(&w.TextBuilder, true) }

// jsonConcat implements jsonb || jsonb.
func jsonConcat(env *sqlfn.Env, a, b datum.Datum) (datum.Datum, error) {
	x, y := viewJSON(env, a), viewJSON(env, b)
	w := newJSONWriter(env)
	if x.Kind() == datum.JSONObject && y.Kind() == datum.JSONObject {
		w.open('{')
		for _, o := range []datum.JSONValue{x, y} { // the last of duplicate keys wins
			for k, v := range o.Fields() {
				w.field(k, v.Raw())
			}
		}
		w.close('}')
		return w.result()
	}
	w.open('[')
	for _, v := range []datum.JSONValue{x, y} {
		if v.Kind() != datum.JSONArrayKind {
			w.element(v.Raw())
			continue
		}
		for e := range v.Elements() {
			w.element(e.Raw())
		}
	}
	w.close(']')
	return w.result()
}

// jsonDelete implements jsonb - text and jsonb - text[].
func jsonDelete(env *sqlfn.Env, a, b datum.Datum) (datum.Datum, error) {
	keys := map[string]bool{}
	if b.Kind() == datum.KindArray {
		if len(b.Array().Dims) > 1 {
			return datum.Datum{}, sqlfn.ErrSubscripts()
		}
		for _, k := range b.Array().Elems {
			if !k.IsNull() {
				keys[k.Text()] = true
			}
		}
	} else {
		keys[b.Text()] = true
	}
	v := viewJSON(env, a)
	w := newJSONWriter(env)
	switch v.Kind() {
	case datum.JSONObject:
		w.open('{')
		for k, f := range v.Fields() {
			if !keys[k] {
				w.field(k, f.Raw())
			}
		}
		w.close('}')
	case datum.JSONArrayKind:
		w.open('[')
		for e := range v.Elements() {
			if s, ok, err := e.Text(); e.Kind() != datum.JSONString || !ok || err != nil || !keys[s] {
				w.element(e.Raw())
			}
		}
		w.close(']')
	default:
		return datum.Datum{}, ErrInvalidArgument("cannot delete from scalar")
	}
	return w.result()
}

// jsonDeleteIndex implements jsonb - integer.
func jsonDeleteIndex(env *sqlfn.Env, a, b datum.Datum) (datum.Datum, error) {
	v := viewJSON(env, a)
	switch v.Kind() {
	case datum.JSONObject:
		return datum.Datum{}, ErrInvalidArgument("cannot delete from object using integer index")
	case datum.JSONArrayKind:
	default:
		return datum.Datum{}, ErrInvalidArgument("cannot delete from scalar")
	}
	at := int(b.Int())
	if at < 0 {
		at += v.Len()
	}
	w := newJSONWriter(env)
	w.open('[')
	i := 0
	for e := range v.Elements() {
		if i != at {
			w.element(e.Raw())
		}
		i++
	}
	w.close(']')
	return w.result()
}

// pathChangeMode is the change that jsonb_set and related functions make at the end of a path.
type pathChangeMode uint8

const (
	changeSet pathChangeMode = iota
	changeCreate
	changeInsertBefore
	changeInsertAfter
	changeDelete
	changeAssign // subscript assignment in UPDATE; creates missing parts of the path
)

type pathChange struct {
	w     *jsonWriter
	path  []datum.Datum
	value string
	mode  pathChangeMode
}

func jsonSet(env *sqlfn.Env, _ sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	how := changeCreate
	if len(a) > 3 && !a[3].Bool() {
		how = changeSet
	}
	return changePath(env, a[0], a[1], a[2].Text(), how)
}

func jsonInsert(env *sqlfn.Env, _ sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	how := changeInsertBefore
	if len(a) > 3 && a[3].Bool() {
		how = changeInsertAfter
	}
	return changePath(env, a[0], a[1], a[2].Text(), how)
}

func jsonDeletePath(env *sqlfn.Env, a, b datum.Datum) (datum.Datum, error) {
	return changePath(env, a, b, "", changeDelete)
}

// jsonSetLax implements jsonb_set_lax, whose last argument selects how a NULL new value is treated.
func jsonSetLax(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	if a[0].IsNull() || a[1].IsNull() || len(a) > 3 && a[3].IsNull() {
		return datum.Datum{}, nil
	}
	if !a[2].IsNull() {
		return jsonSet(env, c, a[:min(len(a), 4)])
	}
	what := "use_json_null"
	if len(a) > 4 {
		what = a[4].Text()
	}
	switch what {
	case "use_json_null":
		b := append([]datum.Datum{}, a[:min(len(a), 4)]...)
		b[2] = datum.NewJSONB("null")
		return jsonSet(env, c, b)
	case "delete_key":
		return changePath(env, a[0], a[1], "", changeDelete)
	case "return_target":
		return a[0], nil
	case "raise_exception":
		return datum.Datum{}, pgerror.New(pgerror.NullValueNotAllowed, "JSON value must not be null").
			WithDetail("Exception was raised because null_value_treatment is \"raise_exception\".").
			WithHint("To avoid, either change the null_value_treatment argument or ensure that an SQL NULL is not passed.")
	}
	return datum.Datum{}, ErrInvalidArgument("null_value_treatment must be \"delete_key\", \"return_target\", \"use_json_null\", or \"raise_exception\"")
}

func changePath(env *sqlfn.Env, target, path datum.Datum, value string, how pathChangeMode) (datum.Datum, error) {
	v := viewJSON(env, target)
	if len(path.Array().Dims) > 1 {
		return datum.Datum{}, sqlfn.ErrSubscripts()
	}
	if isJSONScalar(v) {
		if how == changeDelete {
			return datum.Datum{}, ErrInvalidArgument("cannot delete path in scalar")
		}
		return datum.Datum{}, ErrInvalidArgument("cannot set path in scalar")
	}
	p := &pathChange{w: newJSONWriter(env), path: path.Array().Elems, value: value, mode: how}
	if len(p.path) == 0 || v.Len() == 0 && (how == changeSet || how == changeDelete) {
		return target, nil
	}
	if err := p.write(v, 0); err != nil {
		return datum.Datum{}, err
	}
	return p.w.result()
}

// write writes v with the change applied at path[level:].
func (p *pathChange) write(v datum.JSONValue, level int) error {
	if p.path[level].IsNull() {
		return pgerror.New(pgerror.NullValueNotAllowed, "path element at position %d is null", level+1)
	}
	switch v.Kind() {
	case datum.JSONObject:
		return p.object(v, level)
	case datum.JSONArrayKind:
		return p.array(v, level)
	}
	if p.mode == changeAssign {
		return pgerror.New(pgerror.InvalidParameterValue, "cannot replace existing key").
			WithDetail("The path assumes key is a composite object, but it is a scalar value.")
	}
	p.w.TextBuilder.Write(v.Raw())
	p.w.first = false
	return nil
}

func (p *pathChange) object(v datum.JSONValue, level int) error {
	name, last, found := p.path[level].Text(), level == len(p.path)-1, false
	p.w.open('{')
	for k, f := range v.Fields() {
		if k != name {
			p.w.field(k, f.Raw())
			continue
		}
		found = true
		switch {
		case !last:
			p.w.key(k)
			if err := p.write(f, level+1); err != nil {
				return err
			}
		case p.mode == changeInsertBefore || p.mode == changeInsertAfter:
			return ErrInvalidArgument("cannot replace existing key").
				WithHint("Try using the function jsonb_set to replace key value.")
		case p.mode != changeDelete:
			p.w.field(k, p.value)
		}
	}
	if !found && p.mode == changeAssign {
		p.w.key(name)
		if err := p.w.writeMissingPath(p.path[level+1:], p.value); err != nil {
			return err
		}
	} else if last && !found && p.mode != changeSet && p.mode != changeDelete {
		p.w.field(name, p.value)
	}
	p.w.close('}')
	return nil
}

func (p *pathChange) array(v datum.JSONValue, level int) error {
	at, err := pathIndex(p.path[level])
	if err != nil {
		return pgerror.New(pgerror.InvalidTextRepresentation, "path element at position %d is not an integer: \"%s\"",
			level+1, p.path[level].Text())
	}
	n, last := int64(v.Len()), level == len(p.path)-1
	if at < 0 {
		if at += n; at < 0 {
			if p.mode == changeAssign {
				return pgerror.New(pgerror.InvalidParameterValue, "path element at position %d is out of range: %d", level+1, at-n)
			}
			at = math.MinInt64
		}
	}
	adds := last && p.mode != changeSet && p.mode != changeDelete && p.mode != changeAssign
	p.w.open('[')
	if adds && at == math.MinInt64 {
		p.w.element(p.value)
	}
	i := int64(0)
	for e := range v.Elements() {
		if i != at {
			p.w.element(e.Raw())
		} else if err := p.element(e, level, last); err != nil {
			return err
		}
		i++
	}
	if adds && at >= n {
		p.w.element(p.value)
	}
	if p.mode == changeAssign && at >= n {
		if err := p.w.padWithNulls(at - n); err != nil {
			return err
		}
		if err := p.w.writeMissingPath(p.path[level+1:], p.value); err != nil {
			return err
		}
	}
	p.w.close(']')
	return nil
}

// element writes the array element that the path selects, with the change applied.
func (p *pathChange) element(e datum.JSONValue, level int, last bool) error {
	if !last {
		p.w.separate()
		return p.write(e, level+1)
	}
	switch p.mode {
	case changeInsertBefore:
		p.w.element(p.value)
		p.w.element(e.Raw())
	case changeInsertAfter:
		p.w.element(e.Raw())
		p.w.element(p.value)
	case changeSet, changeCreate, changeAssign:
		p.w.element(p.value)
	}
	return nil
}

// jsonStripNulls removes all object fields whose value is null.
func jsonStripNulls(env *sqlfn.Env, a datum.Datum) (datum.Datum, error) {
	w := sqlfn.TextBuilder{Env: env}
	writeWithoutNulls(&w, viewJSON(env, a))
	return WriteDocument(&w, a.Kind() == datum.KindJSONB)
}

func writeWithoutNulls(w *sqlfn.TextBuilder, v datum.JSONValue) {
	first := true
	next := func() {
		if !first {
			w.Byte(',')
		}
		first = false
	}
	switch v.Kind() {
	case datum.JSONObject:
		w.Byte('{')
		for k, f := range v.Fields() {
			if f.Kind() == datum.JSONNull {
				continue
			}
			next()
			w.JSONString(k)
			w.Byte(':')
			writeWithoutNulls(w, f)
		}
		w.Byte('}')
	case datum.JSONArrayKind:
		w.Byte('[')
		for e := range v.Elements() {
			next()
			writeWithoutNulls(w, e)
		}
		w.Byte(']')
	default:
		w.Write(v.Raw())
	}
}

func jsonPretty(env *sqlfn.Env, a datum.Datum) (datum.Datum, error) {
	w := sqlfn.TextBuilder{Env: env}
	writePretty(&w, viewJSON(env, a), 0)
	return w.Text()
}

func writePretty(w *sqlfn.TextBuilder, v datum.JSONValue, level int) {
	line := func(level int) {
		w.Byte('\n')
		w.Repeat("    ", int64(level))
	}
	first := true
	next := func() {
		if !first {
			w.Byte(',')
		}
		first = false
		line(level + 1)
	}
	switch v.Kind() {
	case datum.JSONObject:
		w.Byte('{')
		for k, f := range v.Fields() {
			next()
			w.JSONString(k)
			w.Write(": ")
			if writePretty(w, f, level+1); w.Err != nil {
				return
			}
		}
		line(level)
		w.Byte('}')
	case datum.JSONArrayKind:
		w.Byte('[')
		for e := range v.Elements() {
			next()
			if writePretty(w, e, level+1); w.Err != nil {
				return
			}
		}
		line(level)
		w.Byte(']')
	default:
		w.Write(v.Raw())
	}
}

// pathIndex parses a path element as an array index.
func pathIndex(element datum.Datum) (int64, error) {
	if len(element.Text()) > sqlfn.PieceBytes {
		return 0, strconv.ErrSyntax
	}
	return strconv.ParseInt(strings.TrimLeft(element.Text(), " "), 10, 32)
}
