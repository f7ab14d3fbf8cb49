package datum

import (
	"cmp"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// MaxJSONDepth limits the nesting of a JSON value. Deeper values are rejected with 54001.
const MaxJSONDepth = 1000

func checkJSON(s string, m WorkMeter) error { return (&jsonLexer{text: s, meter: m}).check() }

// check validates the entire text.
func (l *jsonLexer) check() error {
	err := CheckTextMetered(l.text, l.meter)
	if err != nil {
		return err
	}
	if err = l.value(0); err == nil {
		err = l.end()
	}
	return cmp.Or(ChargeBytes(l.meter, len(l.text)), err)
}

// jsonLexer scans and validates JSON text.
type jsonLexer struct {
	text string
	pos  int
	// decode enables the checks needed to convert strings to text: surrogates must be paired, and \u0000 is not
	// allowed.
	decode     bool
	meter      WorkMeter
	chargedPos int // position up to which the meter has been charged
}

// spend charges the meter for the text scanned since the last charge.
func (l *jsonLexer) spend() error {
	units := 4 * int64(l.pos-l.chargedPos)
	if l.chargedPos = l.pos; l.meter == nil {
		return nil
	}
	return l.meter.Spend(units)
}

func (l *jsonLexer) syntaxError(detail string, args ...any) error {
	return pgerror.New(pgerror.InvalidTextRepresentation, "invalid input syntax for type %s", "json").
		WithDetail(detail, args...)
}

func (l *jsonLexer) skipSpace() {
	if l.pos < len(l.text) && isJSONSpace(l.text[l.pos]) {
		l.pos += jsonSpace(l.text[l.pos:], l.meter)
	}
}

// jsonSpace returns the length of the leading whitespace in s. If the meter fails, it returns len(s).
func jsonSpace(s string, m WorkMeter) int {
	for i := range len(s) {
		if !isJSONSpace(s[i]) {
			return i
		}
		if i%meterChunkBytes == meterChunkBytes-1 && chargeFails(m, meterChunkBytes) {
			break
		}
	}
	return len(s)
}

// token returns the token at the current position, for error messages. ok reports whether it is a valid JSON token.
func (l *jsonLexer) token() (text string, ok bool) {
	rest := l.text[l.pos:]
	switch c := rest[0]; {
	case c == '{' || c == '}' || c == '[' || c == ']' || c == ',' || c == ':':
		return rest[:1], true
	case c == '"':
		m := jsonLexer{text: l.text, pos: l.pos}
		if m.string() != nil {
			return rest, false
		}
		return l.text[l.pos:m.pos], true
	case c == '-' || isDigit(c):
		n, ok := numberEnd(rest)
		return rest[:n], ok
	case isWord(c):
		n := 0
		for n < len(rest) && isWord(rest[n]) {
			n++
		}
		w := rest[:n]
		return w, w == "true" || w == "false" || w == "null"
	}
	return rest[:1], false
}

// isWord reports whether c can be part of a bare word, such as true or an invalid token.
func isWord(c byte) bool {
	return isAlpha(c) || isDigit(c) || c == '_' || c >= 0x80
}

// expected returns the syntax error for an unexpected token at the current position. The argument describes the
// token that was expected.
func (l *jsonLexer) expected(what string) error {
	l.skipSpace()
	if l.pos >= len(l.text) {
		return l.syntaxError("The input string ended unexpectedly.")
	}
	text, ok := l.token()
	if !ok {
		if text[0] == '"' {
			m := jsonLexer{text: l.text, pos: l.pos}
			return m.string()
		}
		return l.syntaxError("Token \"%s\" is invalid.", text)
	}
	return l.syntaxError("Expected %s, but found \"%s\".", what, text)
}

// end checks that only whitespace remains.
func (l *jsonLexer) end() error {
	l.skipSpace()
	if l.pos < len(l.text) {
		return l.expected("end of input")
	}
	return nil
}

// accept consumes the punctuation character c if it comes next, and reports whether it did.
func (l *jsonLexer) accept(c byte) bool {
	l.skipSpace()
	if l.pos < len(l.text) && l.text[l.pos] == c {
		l.pos++
		return true
	}
	return false
}

// value validates and skips one value.
func (l *jsonLexer) value(depth int) error {
	if depth > MaxJSONDepth {
		return pgerror.New("54001", "stack depth limit exceeded").
			WithDetail("A JSON value may be nested %d levels deep.", MaxJSONDepth)
	}
	if l.pos-l.chargedPos > meterChunkBytes {
		if err := l.spend(); err != nil {
			return err
		}
	}
	l.skipSpace()
	if l.pos >= len(l.text) {
		return l.expected("")
	}
	switch c := l.text[l.pos]; {
	case c == '{':
		return l.object(depth)
	case c == '[':
		return l.array(depth)
	case c == '"':
		return l.string()
	case c == '-' || isDigit(c):
		n, ok := numberEnd(l.text[l.pos:])
		if !ok {
			return l.expected("JSON value")
		}
		l.pos += n
		return nil
	case isWord(c):
		if text, ok := l.token(); ok {
			l.pos += len(text)
			return nil
		}
	}
	return l.expected("JSON value")
}

func (l *jsonLexer) object(depth int) error {
	l.pos++
	if l.accept('}') {
		return nil
	}
	for what := "string or \"}\""; ; what = "string" {
		l.skipSpace()
		if l.pos >= len(l.text) || l.text[l.pos] != '"' {
			return l.expected(what)
		}
		if err := l.string(); err != nil {
			return err
		}
		if !l.accept(':') {
			return l.expected("\":\"")
		}
		if err := l.value(depth + 1); err != nil {
			return err
		}
		if l.accept('}') {
			return nil
		}
		if !l.accept(',') {
			return l.expected("\",\" or \"}\"")
		}
	}
}

func (l *jsonLexer) array(depth int) error {
	l.pos++
	if l.accept(']') {
		return nil
	}
	for {
		if err := l.value(depth + 1); err != nil {
			return err
		}
		if l.accept(']') {
			return nil
		}
		if !l.accept(',') {
			return l.expected("\",\" or \"]\"")
		}
	}
}

// numberEnd returns the length of the number token at the start of s. ok is false if it is not a valid JSON number.
func numberEnd(s string) (n int, ok bool) {
	digits := func() bool {
		start := n
		for n < len(s) && isDigit(s[n]) {
			n++
		}
		return n > start
	}
	ok = true
	if s[0] == '-' {
		n++
	}
	if n < len(s) && s[n] == '0' {
		n++
	} else {
		ok = digits()
	}
	if n < len(s) && s[n] == '.' {
		n++
		ok = digits() && ok
	}
	if n < len(s) && s[n]|0x20 == 'e' {
		n++
		if n < len(s) && (s[n] == '+' || s[n] == '-') {
			n++
		}
		ok = digits() && ok
	}
	for n < len(s) && isWord(s[n]) {
		n++
		ok = false
	}
	return n, ok
}
