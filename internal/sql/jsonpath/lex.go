package jsonpath

import (
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// token is a lexical token of a path. kind is 's' for a string, 'v' for a variable, 'n' for a number, 'w' for a
// word, 'o' for an operator or punctuation, and 0 at the end of the input.
type token struct {
	kind byte
	text string
	at   int // start offset in the source
}

type lexer struct {
	src string
	pos int
	tok token
	// tokens and digits count the tokens and the digits read so far. They are checked against maxTokens and
	// maxDigits.
	tokens, digits int
}

func (l *lexer) syntaxError(why string) error {
	if l.tok.kind == 0 && l.pos >= len(l.src) {
		return pgerror.New(pgerror.SyntaxError, "%s at end of jsonpath input", why)
	}
	return pgerror.New(pgerror.SyntaxError, "%s at or near \"%s\" of jsonpath input", why, l.src[l.tok.at:min(max(l.pos, l.tok.at+1), len(l.src))])
}

// special lists the characters that end an unquoted word.
const special = "?%$.[]{}()|&!=<>@#,*:-+/\\\" \t\n\r\f"

// next reads the next token into l.tok.
func (l *lexer) next() error {
	if l.tokens++; l.tokens > maxTokens {
		return pgerror.New(pgerror.ProgramLimitExceeded, "jsonpath cannot have more than %d tokens", maxTokens)
	}
	for {
		rest := strings.TrimLeft(l.src[l.pos:], " \t\n\r\f")
		l.pos = len(l.src) - len(rest)
		if !strings.HasPrefix(rest, "/*") {
			break
		}
		end := strings.Index(rest[2:], "*/")
		if end < 0 {
			l.tok, l.pos = token{}, len(l.src)
			return l.syntaxError("unexpected end of comment")
		}
		l.pos += end + 4
	}
	l.tok = token{kind: 'o', at: l.pos}
	if l.pos == len(l.src) {
		l.tok.kind = 0
		return nil
	}
	rest := l.src[l.pos:]
	for _, op := range []string{"&&", "||", "==", "!=", "<>", "<=", ">=", "**"} {
		if strings.HasPrefix(rest, op) {
			l.tok.text = op
			l.pos += 2
			return nil
		}
	}
	c := rest[0]
	switch {
	case c == '"':
		l.tok.kind = 's'
		return l.word(true)
	case c == '$' && len(rest) > 1 && (rest[1] == '"' || strings.IndexByte(special, rest[1]) < 0):
		l.tok.kind = 'v'
		l.pos++
		return l.word(rest[1] == '"')
	case c >= '0' && c <= '9' || c == '.' && len(rest) > 1 && rest[1] >= '0' && rest[1] <= '9':
		return l.number()
	case c == '\\' || strings.IndexByte(special, c) < 0:
		l.tok.kind = 'w'
		return l.word(false)
	}
	l.tok.text = rest[:1]
	l.pos++
	return nil
}

func digits(s string) int {
	n := 0
	for n < len(s) && s[n] >= '0' && s[n] <= '9' {
		n++
	}
	return n
}

func (l *lexer) number() error {
	rest := l.src[l.pos:]
	whole := digits(rest)
	n := whole
	if n < len(rest) && rest[n] == '.' && !strings.HasPrefix(rest[n:], ".*") {
		n += 1 + digits(rest[n+1:])
	}
	if n < len(rest) && (rest[n] == 'e' || rest[n] == 'E') {
		e := n + 1
		if e < len(rest) && (rest[e] == '+' || rest[e] == '-') {
			e++
		}
		if digits(rest[e:]) == 0 {
			l.pos += e
			return l.syntaxError("trailing junk after numeric literal")
		}
		n = e + digits(rest[e:])
		if exponent, err := strconv.Atoi(rest[e:n]); err == nil && exponent <= maxDigits { // a larger exponent is printed without being expanded
			l.digits += exponent
		}
	}
	if l.digits += n; l.digits > maxDigits {
		return pgerror.New(pgerror.ProgramLimitExceeded, "numbers in a jsonpath cannot have more than %d digits in total", maxDigits)
	}
	l.tok.kind, l.tok.text = 'n', rest[:n]
	l.pos += n
	if n < len(rest) && strings.IndexByte(special, rest[n]) < 0 || whole > 1 && rest[0] == '0' {
		l.pos = min(l.pos+1, len(l.src))
		return l.syntaxError("trailing junk after numeric literal")
	}
	return nil
}

// word reads a bare word or a quoted string, and decodes its escapes.
func (l *lexer) word(quoted bool) error {
	if quoted {
		l.pos++
	}
	var b strings.Builder
	for l.pos < len(l.src) {
		c := l.src[l.pos]
		switch {
		case c == '"' && quoted:
			l.pos++
			l.tok.text = b.String()
			return nil
		case c == '\\':
			if err := l.escape(&b); err != nil {
				return err
			}
			continue
		case !quoted && strings.IndexByte(special, c) >= 0:
			l.tok.text = b.String()
			return nil
		}
		_, n := utf8.DecodeRuneInString(l.src[l.pos:])
		b.WriteString(l.src[l.pos : l.pos+n])
		l.pos += n
	}
	l.tok.text = b.String()
	if quoted {
		l.tok.kind = 0
		return l.syntaxError("unterminated quoted string")
	}
	return nil
}

// escape decodes a backslash escape.
func (l *lexer) escape(b *strings.Builder) error {
	if l.pos+1 >= len(l.src) {
		l.pos = len(l.src)
		return l.syntaxError("unexpected end after backslash")
	}
	c := l.src[l.pos+1]
	l.pos += 2
	switch i := strings.IndexByte("bfnrtv", c); {
	case i >= 0:
		b.WriteByte("\b\f\n\r\t\v"[i])
	case c == 'x':
		return l.character(b, 2, "invalid hexadecimal character sequence")
	case c == 'u':
		return l.character(b, 4, "invalid Unicode escape sequence")
	default:
		l.pos--
		r, n := utf8.DecodeRuneInString(l.src[l.pos:])
		l.pos += n
		b.WriteRune(r)
	}
	return nil
}

// character decodes the hex digits of a \x or \u escape, including the second half of a surrogate pair.
func (l *lexer) character(b *strings.Builder, width int, wrong string) error {
	read := func() (rune, bool) {
		rest, n := l.src[l.pos:], width
		if width == 4 && strings.HasPrefix(rest, "{") {
			n = strings.IndexByte(rest, '}')
			if n < 2 || n > 7 {
				return 0, false
			}
			v, err := strconv.ParseUint(rest[1:n], 16, 32)
			l.pos += n + 1
			return rune(v), err == nil
		}
		if len(rest) < n {
			return 0, false
		}
		v, err := strconv.ParseUint(rest[:n], 16, 32)
		l.pos += n
		return rune(v), err == nil
	}
	r, ok := read()
	if ok && r >= 0xd800 && r < 0xdc00 && strings.HasPrefix(l.src[l.pos:], `\u`) {
		l.pos += 2
		low, second := read()
		ok = second && low >= 0xdc00 && low < 0xe000
		r = 0x10000 + (r-0xd800)<<10 + low - 0xdc00
	} else if ok && r >= 0xd800 && r < 0xe000 {
		return pgerror.New(pgerror.InvalidTextRepresentation, "invalid input syntax for type jsonpath").
			WithDetail("Unicode high surrogate must not follow a high surrogate, and a low one must follow it.")
	}
	switch {
	case !ok || r > utf8.MaxRune:
		return l.syntaxError(wrong)
	case r == 0:
		return pgerror.New("22P05", "unsupported Unicode escape sequence").WithDetail("\\u0000 cannot be converted to text.")
	}
	b.WriteRune(r)
	return nil
}
