package datum

import (
	"bytes"
	"cmp"
	"strings"

	"github.com/cespare/xxhash/v2"

	"github.com/cockroachdb/apd/v3"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// NormalizeJSON converts JSON text to PostgreSQL's output form of jsonb. Invalid JSON is a 22P02 error.
func NormalizeJSON(s string) (string, error) { return normalizeJSON(s, nil) }

func normalizeJSON(s string, f *Format) (string, error) {
	m := f.meter()
	l := jsonLexer{text: s, decode: true, meter: m}
	if err := l.check(); err != nil {
		return "", err
	}
	n := jsonNormalizer{rest: s, format: f, meter: m}
	n.reserved = len(s) + len(s)/8
	if err := f.reserve(2 * int64(n.reserved)); err != nil { // for the buffer and the final string
		return "", err
	}
	n.out = make([]byte, 0, n.reserved)
	err := n.value()
	if err = cmp.Or(ChargeBytes(m, len(s)), err); err != nil {
		return "", err
	}
	if string(n.out) == s {
		return s, nil
	}
	return string(n.out), nil
}

// MaxJSONBSize limits the size of a normalized jsonb value, in bytes.
const MaxJSONBSize = 64 << 20

// jsonNormalizer converts valid JSON text to the normalized jsonb form in one pass.
type jsonNormalizer struct {
	rest       string
	out        []byte
	format     *Format
	meter      WorkMeter // format.Meter, or nil
	chargedLen int       // length of out up to which the meter has been charged
	reserved   int       // length of out for which memory is reserved
}

// jsonMember holds the offsets of one object field in the output. colon is the end of its key.
type jsonMember struct{ start, colon, end int32 }

func (n *jsonNormalizer) skipSpace() {
	if n.rest != "" && isJSONSpace(n.rest[0]) {
		n.rest = n.rest[jsonSpace(n.rest, n.meter):]
	}
}

// accept consumes the punctuation character c if it comes next, and reports whether it did.
func (n *jsonNormalizer) accept(c byte) bool {
	n.skipSpace()
	if n.rest == "" || n.rest[0] != c {
		return false
	}
	n.rest = n.rest[1:]
	return true
}

// scalar consumes and returns a string, number, boolean or null.
func (n *jsonNormalizer) scalar() string {
	n.skipSpace()
	end := jsonValueLen(n.rest, n.meter)
	s := n.rest[:end]
	n.rest = n.rest[end:]
	return s
}

func (n *jsonNormalizer) value() error {
	if len(n.out) > MaxJSONBSize {
		return pgerror.New(pgerror.ProgramLimitExceeded, "size of jsonb exceeds the maximum of %d bytes", MaxJSONBSize)
	}
	if len(n.out)-n.chargedLen > meterChunkBytes {
		if n.meter != nil {
			if err := n.meter.Spend(4 * int64(len(n.out)-n.chargedLen)); err != nil {
				return err
			}
		}
		n.chargedLen = len(n.out)
		if len(n.out) > n.reserved {
			if err := n.format.reserve(2 * int64(n.reserved)); err != nil {
				return err
			}
			n.reserved *= 2
		}
	}
	n.skipSpace()
	switch (JSONValue{raw: n.rest}).Kind() {
	case JSONObject:
		n.rest = n.rest[1:]
		return n.object()
	case JSONArrayKind:
		n.rest = n.rest[1:]
		return n.array()
	case JSONString:
		return n.string(n.scalar())
	case JSONNumber:
		var ok bool
		if n.out, ok = appendCanonicalNumber(n.out, n.scalar()); !ok {
			return numericOverflow()
		}
	default:
		n.out = append(n.out, n.scalar()...)
	}
	return nil
}

// string appends a valid, quoted JSON string, converting its escapes to those that AppendJSONString uses.
func (n *jsonNormalizer) string(raw string) error {
	if err := ChargeBytes(n.meter, len(raw)); err != nil { // raw is incomplete if the meter has already failed
		return err
	}
	pace := meteredProgress{meter: n.meter}
	for i := 0; i < len(raw); {
		if err := pace.reached(i); err != nil {
			return err
		}
		if raw[i] != '\\' {
			plain, _, _ := strings.Cut(raw[i:min(i+meterChunkBytes, len(raw))], `\`)
			n.out, i = append(n.out, plain...), i+len(plain)
			continue
		}
		switch i += 2; raw[i-1] {
		case '/':
			n.out = append(n.out, '/')
		case 'u':
			r, size := unquoteRune(raw[i:])
			n.out, i = appendEscaped(n.out, string(r)), i+size
		default:
			n.out = append(n.out, raw[i-2:i]...)
		}
	}
	return nil
}

func (n *jsonNormalizer) array() error {
	n.out = append(n.out, '[')
	for first := true; !n.accept(']') && n.rest != ""; first = false {
		if !first && n.accept(',') {
			n.out = append(n.out, ", "...)
		}
		if err := n.value(); err != nil {
			return err
		}
	}
	n.out = append(n.out, ']')
	return nil
}

func (n *jsonNormalizer) object() error {
	n.out = append(n.out, '{')
	start := len(n.out)
	var members []jsonMember
	ordered, last := true, ""
	for !n.accept('}') && n.rest != "" {
		if len(members) > 0 && n.accept(',') {
			n.out = append(n.out, ", "...)
		}
		m := jsonMember{start: int32(len(n.out))}
		raw := n.scalar()
		name, _ := unquoteJSON(raw, n.meter)
		if err := n.string(raw); err != nil {
			return err
		}
		m.colon = int32(len(n.out))
		n.out = append(n.out, ": "...)
		n.accept(':')
		if err := n.value(); err != nil {
			return err
		}
		m.end = int32(len(n.out))
		ordered = ordered && (len(members) == 0 || compareNames(last, name) < 0)
		members, last = append(members, m), name
	}
	if !ordered {
		if err := n.reorder(start, members); err != nil {
			return err
		}
	}
	n.out = append(n.out, '}')
	return nil
}

// reorder sorts the object fields in n.out[start:] by key. For duplicate keys it keeps only the last field.
func (n *jsonNormalizer) reorder(start int, members []jsonMember) error {
	byName := func(a, b jsonMember) int {
		return compareQuoted(n.out[a.start:a.colon], n.out[b.start:b.colon])
	}
	if err := Sort(n.meter, members, byName); err != nil {
		return err
	}
	// Charge for the copy, because nested objects are copied again at every level.
	pace := meteredProgress{meter: n.meter, charged: start}
	if err := pace.reached(len(n.out)); err != nil {
		return err
	}
	sorted := make([]byte, 0, len(n.out)-start)
	for i, m := range members {
		if i+1 < len(members) && byName(m, members[i+1]) == 0 {
			continue
		}
		if len(sorted) > 0 {
			sorted = append(sorted, ", "...)
		}
		sorted = append(sorted, n.out[m.start:m.end]...)
	}
	n.out = append(n.out[:start], sorted...)
	return nil
}

// compareNames orders jsonb keys: by length, then bytewise.
func compareNames(a, b string) int {
	if len(a) != len(b) {
		return cmpOrdered(len(a), len(b))
	}
	return strings.Compare(a, b)
}

// compareQuoted is like compareNames, for keys that are still quoted and escaped.
func compareQuoted(a, b []byte) int {
	if bytes.IndexByte(a, '\\') < 0 && bytes.IndexByte(b, '\\') < 0 {
		if len(a) != len(b) {
			return cmpOrdered(len(a), len(b))
		}
		return bytes.Compare(a, b)
	}
	x, _ := unquoteJSON(string(a), nil)
	y, _ := unquoteJSON(string(b), nil)
	return compareNames(x, y)
}

// compareJSONB compares two normalized jsonb values in PostgreSQL's order.
func compareJSONB(a, b string, m WorkMeter) int {
	if a == b {
		return 0
	}
	va, vb := JSONValue{a, m}.trimmed(), JSONValue{b, m}.trimmed()
	ka, kb := va.Kind(), vb.Kind()
	// At the top level, a scalar counts as a one-element array. It is greater than the empty array and less than
	// all other arrays.
	switch {
	case ka == JSONArrayKind && kb < JSONArrayKind:
		if va.Len() == 0 {
			return -1
		}
		return 1
	case kb == JSONArrayKind && ka < JSONArrayKind:
		return -compareJSONB(b, a, m)
	}
	return compareJSONValues(va, vb, 0)
}

func compareJSONValues(a, b JSONValue, depth int) int {
	ka, kb := a.Kind(), b.Kind()
	if ka != kb || depth > MaxJSONDepth {
		return cmpOrdered(ka, kb)
	}
	switch ka {
	case JSONString:
		x, _ := unquoteJSON(a.raw, a.meter)
		y, _ := unquoteJSON(b.raw, b.meter)
		return strings.Compare(x, y)
	case JSONNumber:
		var x, y apd.Decimal
		_ = parseDecimal(&x, a.raw, a.meter)
		_ = parseDecimal(&y, b.raw, b.meter)
		return compareNumeric(&x, &y)
	case JSONBool:
		return strings.Compare(a.raw, b.raw) // "false" sorts before "true"
	case JSONArrayKind, JSONObject:
		return compareContainers(a, b, depth)
	}
	return 0
}

// compareContainers compares two arrays or objects by their length, and then member by member.
func compareContainers(a, b JSONValue, depth int) int {
	if c := cmpOrdered(a.Len(), b.Len()); c != 0 {
		return c
	}
	wa, wb := a.walk(), b.walk()
	for {
		na, va, ok := wa.next()
		nb, vb, _ := wb.next()
		if !ok {
			return 0
		}
		if c := strings.Compare(na, nb); c != 0 {
			return c
		}
		if c := compareJSONValues(va, vb, depth+1); c != 0 {
			return c
		}
	}
}

// hashJSONB hashes a jsonb value. Equal numbers, such as 1.0 and 1, have the same hash.
func hashJSONB(h uint64, s string, m WorkMeter) uint64 {
	return hashJSONValue(h, JSONValue{s, m}.trimmed(), 0)
}

func hashJSONValue(h uint64, v JSONValue, depth int) uint64 {
	k := v.Kind()
	h = mix(h ^ uint64(k))
	if depth > MaxJSONDepth {
		return h
	}
	switch k {
	case JSONString:
		text, _ := unquoteJSON(v.raw, v.meter)
		return mix(h ^ xxhash.Sum64String(text))
	case JSONNumber:
		var d apd.Decimal
		_ = parseDecimal(&d, v.raw, v.meter)
		return mix(h ^ xxhash.Sum64(appendNumericKey(nil, &d)))
	case JSONBool:
		return mix(h ^ uint64(len(v.raw)))
	case JSONArrayKind, JSONObject:
		w := v.walk()
		for {
			name, value, ok := w.next()
			if !ok {
				return mix(h)
			}
			h = hashJSONValue(mix(h^xxhash.Sum64String(name)), value, depth+1)
		}
	}
	return h
}
