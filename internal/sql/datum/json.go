package datum

import (
	"iter"
	"strings"
)

// JSONKind is the type of a JSON value. The constants are in jsonb sort order.
type JSONKind uint8

// The kinds of JSON values.
const (
	JSONNull JSONKind = iota
	JSONString
	JSONNumber
	JSONBool
	JSONArrayKind
	JSONObject
)

// String returns the name that jsonb_typeof uses for the kind.
func (k JSONKind) String() string {
	names := [...]string{"null", "string", "number", "boolean", "array", "object"}
	if int(k) < len(names) {
		return names[k]
	}
	return "unknown"
}

// JSONValue is a view of a value within valid JSON text. It is parsed lazily, and navigating it does not allocate.
type JSONValue struct {
	raw   string    // without surrounding white space
	meter WorkMeter // may be nil
}

// Metered returns a view that charges m for everything that is read through it.
func (v JSONValue) Metered(m WorkMeter) JSONValue {
	v.meter = m
	return v
}

// ViewJSON returns a view of a json or jsonb value. For other kinds it returns a view of JSON null.
func ViewJSON(d Datum) JSONValue {
	if d.kind != KindJSON && d.kind != KindJSONB {
		return JSONValue{raw: "null"}
	}
	return JSONValue{raw: d.s}.trimmed()
}

func (v JSONValue) trimmed() JSONValue {
	s := v.raw
	for s != "" && isJSONSpace(s[0]) {
		s = s[1:]
	}
	for s != "" && isJSONSpace(s[len(s)-1]) {
		s = s[:len(s)-1]
	}
	return JSONValue{s, v.meter}
}

func isJSONSpace(c byte) bool { return c == ' ' || c == '\n' || c == '\t' || c == '\r' }

// Kind returns the JSON type of the value.
func (v JSONValue) Kind() JSONKind {
	if v.raw == "" {
		return JSONNull
	}
	switch v.raw[0] {
	case '{':
		return JSONObject
	case '[':
		return JSONArrayKind
	case '"':
		return JSONString
	case 't', 'f':
		return JSONBool
	case 'n':
		return JSONNull
	}
	return JSONNumber
}

// Raw returns the unmodified JSON text of the value.
func (v JSONValue) Raw() string { return v.raw }

// Text returns the value as the ->> operator does: the contents of a string, or the JSON text of any other value.
// ok is false for null. A string that cannot be represented as text (\u0000) is a 22P05 error.
func (v JSONValue) Text() (s string, ok bool, err error) {
	switch v.Kind() {
	case JSONNull:
		return "", false, nil
	case JSONString:
		if s, ok = unquoteJSON(v.raw, v.meter); !ok {
			l := jsonLexer{text: v.raw, decode: true}
			if err = l.string(); err == nil {
				err = nulEscape()
			}
			return "", false, err
		}
		return s, true, nil
	}
	return v.raw, true, nil
}

// Len returns the number of elements of an array or fields of an object, and 0 for a scalar. Duplicate keys in a
// json value are counted each time.
func (v JSONValue) Len() int {
	n := 0
	w := v.walk()
	for {
		if _, ok := w.skip(); !ok {
			return n
		}
		n++
	}
}

// Field returns the named field of an object. With duplicate keys it returns the last, as PostgreSQL does. It
// returns false if the field is missing or v is not an object.
func (v JSONValue) Field(name string) (JSONValue, bool) {
	if v.Kind() != JSONObject {
		return JSONValue{}, false
	}
	var found JSONValue
	ok := false
	w := v.walk()
	for {
		value, more := w.skip()
		if !more {
			return found, ok
		}
		if w.isNamed(name) {
			found, ok = value, true
		}
	}
}

// Element returns the array element at the zero-based index i. A negative index counts from the end. It returns
// false if i is out of range or v is not an array.
func (v JSONValue) Element(i int) (JSONValue, bool) {
	if v.Kind() != JSONArrayKind {
		return JSONValue{}, false
	}
	if i < 0 {
		i += v.Len()
		if i < 0 {
			return JSONValue{}, false
		}
	}
	w := v.walk()
	return w.nth(i)
}

// Elements iterates over an array.
func (v JSONValue) Elements() iter.Seq[JSONValue] {
	return func(yield func(JSONValue) bool) {
		if v.Kind() != JSONArrayKind {
			return
		}
		w := v.walk()
		for {
			value, ok := w.skip()
			if !ok || !yield(value) {
				return
			}
		}
	}
}

// Fields iterates over the unescaped keys and the values of an object.
func (v JSONValue) Fields() iter.Seq2[string, JSONValue] {
	return func(yield func(string, JSONValue) bool) {
		if v.Kind() != JSONObject {
			return
		}
		w := v.walk()
		for {
			name, value, ok := w.next()
			if !ok || !yield(name, value) {
				return
			}
		}
	}
}

// jsonIterator iterates over the members of an array or object.
type jsonIterator struct {
	rest   string // text that has not been read yet
	object bool
	name   string // key of the current member, still quoted
	meter  WorkMeter
}

func (v JSONValue) walk() jsonIterator {
	k := v.Kind()
	if k != JSONObject && k != JSONArrayKind {
		return jsonIterator{}
	}
	return jsonIterator{rest: v.raw[1:], object: k == JSONObject, meter: v.meter}
}

// next returns the next member with its unescaped key. In an array the key is empty.
func (w *jsonIterator) next() (name string, v JSONValue, ok bool) {
	if v, ok = w.skip(); ok && w.object {
		name, _ = unquoteJSON(w.name, w.meter)
	}
	return name, v, ok
}

// skip returns the next member without unescaping its key, which it leaves in w.name.
func (w *jsonIterator) skip() (JSONValue, bool) {
	w.punctuation()
	before := len(w.rest)
	if w.rest == "" || w.rest[0] == ']' || w.rest[0] == '}' {
		w.rest = ""
		return JSONValue{}, false
	}
	if w.object {
		n := jsonValueLen(w.rest, w.meter)
		w.name, w.rest = w.rest[:n], w.rest[n:]
		w.punctuation()
	}
	n := jsonValueLen(w.rest, w.meter)
	v := JSONValue{w.rest[:n], w.meter}
	w.rest = w.rest[n:]
	if chargeFails(w.meter, before-len(w.rest)+8) {
		w.rest = ""
		return JSONValue{}, false
	}
	return v, true
}

// nth skips n members and returns the next one.
func (w *jsonIterator) nth(n int) (JSONValue, bool) {
	for ; ; n-- {
		if value, ok := w.skip(); !ok || n == 0 {
			return value, ok
		}
	}
}

func (w *jsonIterator) punctuation() {
	for w.rest != "" && (isJSONSpace(w.rest[0]) || w.rest[0] == ',' || w.rest[0] == ':') {
		w.rest = w.rest[1:]
	}
}

func (w *jsonIterator) isNamed(name string) bool {
	if strings.IndexByte(w.name, '\\') < 0 {
		return len(w.name) == len(name)+2 && w.name[1:len(w.name)-1] == name
	}
	decoded, ok := unquoteJSON(w.name, w.meter)
	return ok && decoded == name
}

// jsonValueLen returns the length of the valid JSON value at the start of s.
func jsonValueLen(s string, m WorkMeter) int {
	depth, look := 0, meterChunkBytes
	for i := 0; i < len(s); i++ {
		if i >= look {
			if look = i + meterChunkBytes; chargeFails(m, meterChunkBytes) {
				return len(s)
			}
		}
		switch s[i] {
		case '"':
			for i++; i < len(s) && s[i] != '"'; i++ {
				if s[i] == '\\' {
					i++
				}
				if i >= look {
					if look = i + meterChunkBytes; chargeFails(m, meterChunkBytes) {
						return len(s)
					}
				}
			}
			if depth == 0 {
				return min(i+1, len(s))
			}
		case '{', '[':
			depth++
		case '}', ']':
			if depth--; depth <= 0 {
				return i + max(depth+1, 0)
			}
		case ',', ':', ' ', '\n', '\t', '\r':
			if depth == 0 {
				return i
			}
		}
	}
	return len(s)
}
