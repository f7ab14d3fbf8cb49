package lexer

import (
	"bytes"
	"cmp"
	"strings"
	"unicode/utf8"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// quoted consumes the quoted text that starts at l.pos and returns its content. Each doubled quote becomes a single
// one.
func (l *lexer) quoted(quote byte, start int, unterminated string) (string, error) {
	var before strings.Builder // the content up to the last doubled quote
	for i := l.pos + 1; l.has(i); {
		n := l.index(i, quote)
		if n < 0 {
			break
		}
		if l.at(i+n+1) != quote {
			if l.pos = i + n + 1; before.Len() == 0 {
				return l.src[i : i+n], nil
			}
			before.WriteString(l.src[i : i+n])
			return before.String(), nil
		}
		before.WriteString(l.src[i : i+n+1])
		i += n + 2
	}
	return "", l.errorAt(unterminated, start, len(l.src))
}

// continuation reports whether the string literal is continued, that is, whether white space containing a line
// break follows, and then another quote. If so, it advances to that quote.
func (l *lexer) continuation() bool {
	newline := false
	i := l.pos
	for l.has(i) {
		c := l.src[i]
		switch {
		case c == '\n' || c == '\r':
			newline = true
			i++
		case isSpace(c):
			i++
		case c == '-' && l.at(i+1) == '-':
			i = l.lineEnd(i)
		default:
			if !newline || c != '\'' {
				return false
			}
			l.pos = i
			return true
		}
	}
	return false
}

const unterminatedString = "unterminated quoted string"

// continuedString reads the string literal that starts at l.pos, including its continuations on later lines, and
// returns the concatenated content. Each doubled quote becomes a single one.
func (l *lexer) continuedString(start int, unterminated string) (string, error) {
	raw, err := l.quoted('\'', start, unterminated)
	if err != nil {
		return "", err
	}
	if !l.continuation() {
		return raw, nil
	}
	var b strings.Builder
	b.WriteString(raw)
	for {
		raw, err := l.quoted('\'', start, unterminated)
		if err != nil {
			return "", err
		}
		b.WriteString(raw)
		if !l.continuation() {
			return b.String(), nil
		}
	}
}

// plainString reads '...', in which a backslash is an ordinary character.
func (l *lexer) plainString(t *Token) (err error) {
	t.Kind = KindString
	t.Text, err = l.continuedString(l.pos, unterminatedString)
	return err
}

// quotedIdent reads "...".
func (l *lexer) quotedIdent(t *Token) error {
	start := l.pos
	raw, err := l.quoted('"', start, "unterminated quoted identifier")
	if err != nil {
		return err
	}
	if raw == "" {
		return l.errorAt("zero-length delimited identifier", start, l.pos)
	}
	t.Kind, t.Text = KindIdent, truncateIdent(raw)
	return nil
}

// bitString reads B'...' and X'...'.
func (l *lexer) bitString(t *Token) error {
	start := l.pos
	t.Kind = KindHex
	what, name := "unterminated hexadecimal string literal", "hexadecimal"
	digits := "0123456789abcdefABCDEF"
	if c := l.src[start]; c == 'b' || c == 'B' {
		t.Kind = KindBits
		what, name = "unterminated bit string literal", "binary"
		digits = "01"
	}
	l.pos++
	text, err := l.continuedString(start, what)
	if err != nil {
		return err
	}
	for i := range len(text) {
		if err := l.step(); err != nil {
			return err
		}
		if strings.IndexByte(digits, text[i]) < 0 {
			r, _ := utf8.DecodeRuneInString(text[i:])
			return pgerror.New(pgerror.InvalidTextRepresentation, "\"%c\" is not a valid %s digit", r, name).
				At(charPosition(l.src, start))
		}
	}
	t.Text = text
	return nil
}

// escapeString reads E'...'.
func (l *lexer) escapeString(t *Token) error {
	start := l.pos
	l.pos++
	var b []byte
	for {
		l.pos++ // skip the opening quote
		var err error
		if b, err = l.escapePiece(b, start); err != nil {
			return err
		}
		if !l.continuation() {
			break
		}
	}
	if !utf8.Valid(b) || bytes.IndexByte(b, 0) >= 0 {
		return invalidBytes(b).At(charPosition(l.src, start))
	}
	t.Kind, t.Text = KindString, string(b)
	return nil
}

func invalidBytes(b []byte) *pgerror.Error {
	for len(b) > 0 {
		r, size := utf8.DecodeRune(b)
		if r == 0 || r == utf8.RuneError && size == 1 {
			break
		}
		b = b[size:]
	}
	if len(b) == 0 {
		b = []byte{0}
	}
	return pgerror.New(pgerror.CharacterNotInRepertoire, `invalid byte sequence for encoding "UTF8": 0x%02x`, b[0])
}

// escapePiece reads one quoted segment of an E'...' literal, including its closing quote, and appends the decoded
// bytes to b.
func (l *lexer) escapePiece(b []byte, start int) ([]byte, error) {
	for l.has(l.pos) {
		c := l.src[l.pos]
		switch {
		case c == '\'' && l.at(l.pos+1) == '\'':
			b = append(b, '\'')
			l.pos += 2
		case c == '\'':
			l.pos++
			return b, nil
		case c == '\\' && l.pos+1 < len(l.src):
			var err error
			if b, err = l.escape(b); err != nil {
				return nil, err
			}
		default:
			b = append(b, c)
			l.pos++
		}
	}
	return nil, l.errorAt(unterminatedString, start, len(l.src))
}

// escape reads one backslash escape.
func (l *lexer) escape(b []byte) ([]byte, error) {
	c := l.src[l.pos+1]
	switch {
	case c == 'u' || c == 'U':
		return l.unicodeEscape(b)
	case '0' <= c && c <= '7':
		value, n := l.digits(l.pos+1, 8, 3)
		l.pos += 1 + n
		return append(b, byte(value)), nil
	case c == 'x':
		value, n := l.digits(l.pos+2, 16, 2)
		if n > 0 {
			l.pos += 2 + n
			return append(b, byte(value)), nil
		}
	}
	l.pos += 2
	if i := strings.IndexByte("bfnrt", c); i >= 0 {
		c = "\b\f\n\r\t"[i]
	}
	return append(b, c), nil
}

// digits decodes the digits in the given base that start at offset at. It reads no more than maxDigits digits, and
// returns their value and their count.
func (l *lexer) digits(at, base, maxDigits int) (value rune, n int) {
	for n < maxDigits {
		d := strings.IndexByte("0123456789abcdef", lowerByte(l.at(at+n)))
		if d < 0 || d >= base {
			break
		}
		value = value*rune(base) + rune(d)
		n++
	}
	return value, n
}

// unicodeEscape reads \uXXXX or \UXXXXXXXX, or two such escapes that form a surrogate pair.
func (l *lexer) unicodeEscape(b []byte) ([]byte, error) {
	at := l.pos
	first, err := l.unicodeUnit()
	if err != nil {
		return nil, err
	}
	if isLowSurrogate(first) {
		return nil, l.surrogateError(at)
	}
	if isHighSurrogate(first) {
		if l.at(l.pos) != '\\' || l.at(l.pos+1)|0x20 != 'u' {
			return nil, l.surrogateError(at)
		}
		second, err := l.unicodeUnit()
		if err != nil {
			return nil, err
		}
		if !isLowSurrogate(second) {
			return nil, l.surrogateError(at)
		}
		first = combineSurrogates(first, second)
	}
	return l.appendUnicode(b, first, at)
}

func (l *lexer) unicodeUnit() (rune, error) {
	want := 4
	if l.src[l.pos+1] == 'U' {
		want = 8
	}
	value, n := l.digits(l.pos+2, 16, want)
	if n < want {
		return 0, pgerror.New(pgerror.InvalidEscapeSequence, "invalid Unicode escape").
			WithHint(`Unicode escapes must be \uXXXX or \UXXXXXXXX.`).At(charPosition(l.src, l.pos))
	}
	l.pos += 2 + n
	return value, nil
}

func isHighSurrogate(r rune) bool { return 0xD800 <= r && r <= 0xDBFF }
func isLowSurrogate(r rune) bool  { return 0xDC00 <= r && r <= 0xDFFF }

func combineSurrogates(high, low rune) rune { return (high-0xD800)<<10 + (low - 0xDC00) + 0x10000 }

func (l *lexer) surrogateError(at int) error {
	return pgerror.New(pgerror.SyntaxError, "invalid Unicode surrogate pair").At(charPosition(l.src, at))
}

func (l *lexer) appendUnicode(b []byte, r rune, at int) ([]byte, error) {
	if r <= 0 || r > utf8.MaxRune || !utf8.ValidRune(r) {
		return nil, pgerror.New(pgerror.SyntaxError, "invalid Unicode escape value").At(charPosition(l.src, at))
	}
	return utf8.AppendRune(b, r), nil
}

// unicodeString reads U&'...' [UESCAPE 'c'].
func (l *lexer) unicodeString(t *Token) error {
	start := l.pos
	l.pos += 2
	raw, err := l.continuedString(start, unterminatedString)
	if err != nil {
		return err
	}
	t.Kind = KindString
	t.Text, err = l.decodeUnicode(raw, start)
	return err
}

// unicodeIdent reads U&"..." [UESCAPE 'c'].
func (l *lexer) unicodeIdent(t *Token) error {
	start := l.pos
	l.pos += 2
	if err := l.quotedIdent(t); err != nil {
		return err
	}
	text, err := l.decodeUnicode(t.Text, start)
	t.Text = truncateIdent(text)
	return err
}

// uescape reads an optional UESCAPE clause and returns the escape character, which defaults to a backslash. While
// looking ahead, it avoids scanning another U& literal, because that would call uescape recursively.
func (l *lexer) uescape() (byte, error) {
	rest, word := *l, Token{}
	defer func() { l.steps, l.canceled = rest.steps, rest.canceled }()
	if rest.skipSpace() == nil {
		rest.ident(&word)
	}
	if !word.IsWord("uescape") {
		return '\\', nil
	}
	err := rest.skipSpace()
	value := Token{Char: int32(rest.charAt(rest.pos))}
	if err == nil && lowerByte(rest.at(rest.pos)) != 'u' {
		value, err = rest.next()
	}
	if err != nil {
		return 0, err
	}
	if value.Kind != KindString {
		return 0, pgerror.New(pgerror.SyntaxError, "UESCAPE must be followed by a simple string literal").At(int(value.Char))
	}
	if len(value.Text) != 1 || strings.IndexByte("0123456789abcdefABCDEF+'\" \t\n\r\f", value.Text[0]) >= 0 {
		return 0, pgerror.New(pgerror.SyntaxError, "invalid Unicode escape character").At(int(value.Char))
	}
	l.pos = rest.pos
	return value.Text[0], nil
}

// decodeUnicode decodes the escapes in a U& string or identifier.
func (l *lexer) decodeUnicode(raw string, start int) (string, error) {
	esc, err := l.uescape()
	if err != nil {
		return "", err
	}
	if strings.IndexByte(raw, esc) < 0 {
		return raw, nil
	}
	inner := newLexer(l.ctx, raw)
	var b []byte
	var high rune
	defer func() { l.canceled = cmp.Or(l.canceled, inner.canceled) }()
	for inner.has(inner.pos) {
		c := raw[inner.pos]
		var r rune
		switch {
		case c != esc:
			inner.pos++
			if high != 0 {
				return "", l.surrogateError(start)
			}
			b = append(b, c)
			continue
		case inner.at(inner.pos+1) == esc:
			inner.pos += 2
			if high != 0 {
				return "", l.surrogateError(start)
			}
			b = append(b, esc)
			continue
		default:
			skip, want := 1, 4
			if inner.at(inner.pos+1) == '+' {
				skip, want = 2, 6
			}
			value, n := inner.digits(inner.pos+skip, 16, want)
			if n < want {
				return "", pgerror.New(pgerror.InvalidEscapeSequence, "invalid Unicode escape").
					WithHint(`Unicode escapes must be \XXXX or \+XXXXXX.`).At(charPosition(l.src, start))
			}
			inner.pos += skip + n
			r = value
		}
		switch {
		case high != 0 && isLowSurrogate(r):
			r, high = combineSurrogates(high, r), 0
		case high != 0 || isLowSurrogate(r):
			return "", l.surrogateError(start)
		case isHighSurrogate(r):
			high = r
			continue
		}
		if b, err = l.appendUnicode(b, r, start); err != nil {
			return "", err
		}
	}
	if high != 0 {
		return "", l.surrogateError(start)
	}
	return string(b), nil
}
