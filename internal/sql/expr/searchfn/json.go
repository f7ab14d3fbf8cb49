package searchfn

import (
	"cmp"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/textsearch/analyzer"
)

// jsonPart is a set of the kinds of tokens in a JSON text.
type jsonPart uint8

const (
	jsonKey jsonPart = 1 << iota
	jsonString
	jsonNumber
	jsonBoolean
	jsonSpace
	jsonOther // punctuation and null
)

// scanJSON calls visit for each token of a valid JSON text. Keys and strings are passed without quotes and escapes.
func scanJSON(env *sqlfn.Env, s string, visit func(part jsonPart, text string) error) error {
	// span returns the first offset from i on that does not have one of the given bytes.
	span := func(i int, set string) int {
		for i < len(s) && strings.IndexByte(set, s[i]) >= 0 && env.Spend(2) == nil {
			i++
		}
		return i
	}
	const space = " \t\r\n"
	for s != "" {
		part, end := jsonOther, 1
		switch c := s[0]; {
		case c == '"':
			for ; end < len(s) && s[end] != '"' && env.Spend(2) == nil; end++ {
				if s[end] == '\\' {
					end++
				}
			}
			if part, end = jsonString, min(end+1, len(s)); strings.HasPrefix(s[span(end, space):], ":") {
				part = jsonKey
			}
		case c == 't' || c == 'f':
			part, end = jsonBoolean, span(1, "ruleas")
		case c == '-' || c >= '0' && c <= '9':
			part, end = jsonNumber, span(1, "0123456789+-.eE")
		case c <= ' ':
			part, end = jsonSpace, span(1, space)
		}
		text, err := s[:end], env.Spend(sqlfn.CallWork)
		if err == nil && part&(jsonKey|jsonString) != 0 {
			if err = env.ReserveValue(int64(end)); err == nil {
				text, _, err = datum.ViewJSON(datum.NewJSON(text)).Metered(env).Text()
			}
		}
		if err == nil {
			err = visit(part, text)
		}
		if s = s[end:]; err != nil {
			return err
		}
	}
	return nil
}

// jsonToVector implements to_tsvector for JSON, and json_to_tsvector if it has a second argument.
func jsonToVector(env *sqlfn.Env, config *analyzer.Config, a []datum.Datum) (_ datum.Datum, err error) {
	wanted := jsonString
	if len(a) > 1 {
		if wanted, err = jsonFilter(env, a[1]); err != nil {
			return datum.Null, err
		}
	}
	x := config.NewIndexer(env)
	if err := scanJSON(env, a[0].Text(), func(part jsonPart, text string) error {
		if part&wanted == 0 {
			return nil
		}
		return x.Add(text)
	}); err != nil {
		return datum.Null, err
	}
	return result(x.Vector())
}

// jsonFilter parses the last argument of json_to_tsvector, which is one name or an array of names.
func jsonFilter(env *sqlfn.Env, d datum.Datum) (wanted jsonPart, err error) {
	const hint = `Possible values are: "string", "numeric", "boolean", "key", and "all".`
	add := func(v datum.JSONValue) error {
		if v.Kind() != datum.JSONString {
			return pgerror.New(pgerror.InvalidParameterValue, "flag array element is not a string").WithHint(hint)
		}
		name, _, err := v.Text()
		switch name = sqlfn.CutRunes(name, 1024); strings.ToLower(name) {
		case "key":
			wanted |= jsonKey
		case "string":
			wanted |= jsonString
		case "numeric":
			wanted |= jsonNumber
		case "boolean":
			wanted |= jsonBoolean
		case "all":
			wanted |= jsonKey | jsonString | jsonNumber | jsonBoolean
		default:
			return pgerror.New(pgerror.InvalidParameterValue, "wrong flag in flag array: \"%s\"", name).WithHint(hint)
		}
		return cmp.Or(err, env.Spend(sqlfn.CallWork))
	}
	switch v := datum.ViewJSON(d).Metered(env); v.Kind() {
	case datum.JSONObject:
		err = pgerror.New(pgerror.InvalidParameterValue, "wrong flag type, only arrays and scalars are allowed")
	case datum.JSONArrayKind:
		for e := range v.Elements() {
			if err = add(e); err != nil {
				break
			}
		}
	default:
		err = add(v)
	}
	return wanted, err
}

// mapJSONStrings replaces each string value of a json or jsonb. As in PostgreSQL, a json loses its white space.
func mapJSONStrings(env *sqlfn.Env, d datum.Datum, f func(string) (string, error)) (datum.Datum, error) {
	w, normalized := sqlfn.TextBuilder{Env: env}, d.Kind() == datum.KindJSONB
	err := scanJSON(env, d.Text(), func(part jsonPart, text string) (err error) {
		switch {
		case part == jsonString:
			text, err = f(text)
			w.JSONString(text)
		case part == jsonKey:
			w.JSONString(text)
		case part != jsonSpace || normalized:
			w.Write(text)
		}
		return cmp.Or(err, w.Err)
	})
	s := w.String()
	if err := cmp.Or(err, w.Err); err != nil || !normalized {
		return datum.NewJSON(s), err
	}
	return env.Parse(s, datum.JSONB)
}
