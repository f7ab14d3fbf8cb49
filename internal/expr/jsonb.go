package expr

import (
	"math"
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// jsonWriter writes objects and arrays in the text format of jsonb.
type jsonWriter struct {
	textWriter
	first bool
}

func newJSONWriter(env *Env) *jsonWriter { return &jsonWriter{textWriter: textWriter{env: env}} }

func (w *jsonWriter) open(c byte) {
	w.byte(c)
	w.first = true
}

func (w *jsonWriter) close(c byte) {
	w.byte(c)
	w.first = false
}

func (w *jsonWriter) separate() {
	if !w.first {
		w.write(", ")
	}
	w.first = false
}

func (w *jsonWriter) key(k string) {
	w.separate()
	w.jsonString(k)
	w.write(": ")
}

func (w *jsonWriter) field(k, raw string) {
	w.key(k)
	w.write(raw)
}

func (w *jsonWriter) element(raw string) {
	w.separate()
	w.write(raw)
}

func (w *jsonWriter) result() (datum.Datum, error) { return w.json(true) }

// jsonConcat implements jsonb || jsonb.
func jsonConcat(env *Env, a, b datum.Datum) (datum.Datum, error) {
	x, y := env.viewJSON(a), env.viewJSON(b)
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
func jsonDelete(env *Env, a, b datum.Datum) (datum.Datum, error) {
	keys := map[string]bool{}
	if b.Kind() == datum.KindArray {
		if len(b.Array().Dims) > 1 {
			return datum.Datum{}, errSubscripts()
		}
		for _, k := range b.Array().Elems {
			if !k.IsNull() {
				keys[k.Text()] = true
			}
		}
	} else {
		keys[b.Text()] = true
	}
	v := env.viewJSON(a)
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
		return datum.Datum{}, jsonError("cannot delete from scalar")
	}
	return w.result()
}

// jsonDeleteIndex implements jsonb - integer.
func jsonDeleteIndex(env *Env, a, b datum.Datum) (datum.Datum, error) {
	v := env.viewJSON(a)
	switch v.Kind() {
	case datum.JSONObject:
		return datum.Datum{}, jsonError("cannot delete from object using integer index")
	case datum.JSONArrayKind:
	default:
		return datum.Datum{}, jsonError("cannot delete from scalar")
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

func jsonSet(env *Env, _ *Call, a []datum.Datum) (datum.Datum, error) {
	how := changeCreate
	if len(a) > 3 && !a[3].Bool() {
		how = changeSet
	}
	return changePath(env, a[0], a[1], a[2].Text(), how)
}

func jsonInsert(env *Env, _ *Call, a []datum.Datum) (datum.Datum, error) {
	how := changeInsertBefore
	if len(a) > 3 && a[3].Bool() {
		how = changeInsertAfter
	}
	return changePath(env, a[0], a[1], a[2].Text(), how)
}

func jsonDeletePath(env *Env, a, b datum.Datum) (datum.Datum, error) {
	return changePath(env, a, b, "", changeDelete)
}

// jsonSetLax implements jsonb_set_lax, whose last argument selects how a NULL new value is treated.
func jsonSetLax(env *Env, c *Call, a []datum.Datum) (datum.Datum, error) {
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
	return datum.Datum{}, jsonError("null_value_treatment must be \"delete_key\", \"return_target\", \"use_json_null\", or \"raise_exception\"")
}

func changePath(env *Env, target, path datum.Datum, value string, how pathChangeMode) (datum.Datum, error) {
	v := env.viewJSON(target)
	if len(path.Array().Dims) > 1 {
		return datum.Datum{}, errSubscripts()
	}
	if isJSONScalar(v) {
		if how == changeDelete {
			return datum.Datum{}, jsonError("cannot delete path in scalar")
		}
		return datum.Datum{}, jsonError("cannot set path in scalar")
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
	p.w.textWriter.write(v.Raw())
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
			return jsonError("cannot replace existing key").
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
func jsonStripNulls(env *Env, a datum.Datum) (datum.Datum, error) {
	w := textWriter{env: env}
	w.stripNulls(env.viewJSON(a))
	return w.json(a.Kind() == datum.KindJSONB)
}

func (w *textWriter) stripNulls(v datum.JSONValue) {
	first := true
	next := func() {
		if !first {
			w.byte(',')
		}
		first = false
	}
	switch v.Kind() {
	case datum.JSONObject:
		w.byte('{')
		for k, f := range v.Fields() {
			if f.Kind() == datum.JSONNull {
				continue
			}
			next()
			w.jsonString(k)
			w.byte(':')
			w.stripNulls(f)
		}
		w.byte('}')
	case datum.JSONArrayKind:
		w.byte('[')
		for e := range v.Elements() {
			next()
			w.stripNulls(e)
		}
		w.byte(']')
	default:
		w.write(v.Raw())
	}
}

func jsonPretty(env *Env, a datum.Datum) (datum.Datum, error) {
	w := textWriter{env: env}
	w.pretty(env.viewJSON(a), 0)
	return w.text()
}

func (w *textWriter) pretty(v datum.JSONValue, level int) {
	line := func(level int) {
		w.byte('\n')
		w.repeat("    ", int64(level))
	}
	first := true
	next := func() {
		if !first {
			w.byte(',')
		}
		first = false
		line(level + 1)
	}
	switch v.Kind() {
	case datum.JSONObject:
		w.byte('{')
		for k, f := range v.Fields() {
			next()
			w.jsonString(k)
			w.write(": ")
			if w.pretty(f, level+1); w.err != nil {
				return
			}
		}
		line(level)
		w.byte('}')
	case datum.JSONArrayKind:
		w.byte('[')
		for e := range v.Elements() {
			next()
			if w.pretty(e, level+1); w.err != nil {
				return
			}
		}
		line(level)
		w.byte(']')
	default:
		w.write(v.Raw())
	}
}

// pathIndex parses a path element as an array index.
func pathIndex(element datum.Datum) (int64, error) {
	if len(element.Text()) > pieceBytes {
		return 0, strconv.ErrSyntax
	}
	return strconv.ParseInt(strings.TrimLeft(element.Text(), " "), 10, 32)
}
