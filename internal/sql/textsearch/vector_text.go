package textsearch

import (
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// scanner reads the text form of a tsvector or a tsquery. If the budget fails, the input appears to end, and the
// caller must report the budget's error.
type scanner struct {
	budget   Budget
	typeName string
	input    string
	at       int
}

// peek returns the next byte, or 0 at the end.
func (s *scanner) peek() byte {
	if s.at >= len(s.input) {
		return 0
	}
	return s.input[s.at]
}

func (s *scanner) advance(n int) {
	if s.at += n; s.budget.Spend(4*int64(n)) != nil {
		s.at = len(s.input)
	}
}

func (s *scanner) accept(c byte) bool {
	if s.peek() != c {
		return false
	}
	s.advance(1)
	return true
}

// spaceLen returns the length of the next character if it is white space, and 0 otherwise.
func (s *scanner) spaceLen() int {
	if r, n := utf8.DecodeRuneInString(s.input[s.at:]); IsSpace(r) {
		return n
	}
	return 0
}

// IsSpace reports whether r separates words. No-break spaces do not.
func IsSpace(r rune) bool {
	return unicode.IsSpace(r) && r != 0x85 && r != 0xa0 && r != 0x2007 && r != 0x202f
}

func (s *scanner) skipSpace() {
	for n := s.spaceLen(); n > 0; n = s.spaceLen() {
		s.advance(n)
	}
}

// number reads decimal digits. Values above 1<<20 are reduced to that.
func (s *scanner) number() (n int, ok bool) {
	for c := s.peek(); c >= '0' && c <= '9'; c = s.peek() {
		n, ok = min(n*10+int(c-'0'), 1<<20), true
		s.advance(1)
	}
	return n, ok
}

// fail returns a syntax error. format has a verb for the input.
func (s *scanner) fail(format string) error {
	if err := s.budget.Spend(0); err != nil {
		return err
	}
	return pgerror.New(pgerror.SyntaxError, format, s.excerpt())
}

// excerpt returns the input for an error message, shortened if it is long.
func (s *scanner) excerpt() string {
	return strings.ToValidUTF8(s.input[:min(len(s.input), 8<<10)], "")
}

func (s *scanner) syntaxError() error { return s.fail("syntax error in " + s.typeName + ": \"%s\"") }

// word reads a lexeme. Unless it is quoted, it ends before white space or, from the second byte on, before one of the
// delimiters.
func (s *scanner) word(delimiters string) (string, error) {
	quoted := s.accept('\'')
	var text []byte
	memory := Allocations{Budget: s.budget}
	for {
		c := s.peek()
		if !quoted && (c == 0 || s.spaceLen() > 0 || len(text) > 0 && strings.IndexByte(delimiters, c) >= 0) {
			break
		}
		if c == 0 {
			return "", s.syntaxError()
		}
		if s.advance(1); quoted && c == '\'' && !s.accept('\'') {
			break
		}
		if c == '\\' {
			if c = s.peek(); c == 0 {
				return "", s.fail("there is no escaped character: \"%s\"")
			}
			s.advance(1)
		}
		if text = append(text, c); len(text)%4096 == 0 {
			if err := memory.Add(3 * 4096); err != nil {
				return "", err
			}
		}
	}
	if len(text) == 0 {
		return "", s.syntaxError()
	}
	return string(text), nil
}

// ParseVector parses the text form of a tsvector. text must be valid UTF-8 without zero bytes.
func ParseVector(b Budget, text string) (Vector, error) {
	s, out := scanner{budget: b, typeName: "tsvector", input: text}, NewBuilder(b)
	for s.skipSpace(); s.peek() != 0; s.skipSpace() {
		lexeme, err := s.word(":")
		if err != nil {
			return "", err
		}
		if err := out.Add(lexeme); err != nil {
			return "", err
		}
		for more := s.accept(':'); more; more = s.accept(',') {
			p, err := s.position()
			if err == nil {
				err = out.Add(lexeme, p)
			}
			if err != nil {
				return "", err
			}
		}
	}
	if err := b.Spend(0); err != nil {
		return "", err
	}
	return out.Vector()
}

// position reads a word number and its optional weight.
func (s *scanner) position() (Position, error) {
	word, ok := s.number()
	if !ok {
		return 0, s.syntaxError()
	}
	if word == 0 {
		return 0, s.fail("wrong position info in tsvector: \"%s\"")
	}
	var weight Weight
	for c := s.peek(); c != 0 && c != ',' && s.spaceLen() == 0; c = s.peek() {
		w, isWeight := WeightOf(c)
		if c == '*' {
			w, isWeight = 3, true
		}
		switch {
		case isWeight && weight == 0:
			weight = w
		case c < '0' || c > '9':
			return 0, s.syntaxError()
		}
		s.advance(1)
	}
	return NewPosition(word, weight), nil
}

func appendQuoted(dst []byte, lexeme string) []byte {
	dst = append(dst, '\'')
	for _, c := range []byte(lexeme) {
		if c == '\'' || c == '\\' {
			dst = append(dst, c)
		}
		dst = append(dst, c)
	}
	return append(dst, '\'')
}

// AppendText appends the text form of v.
func (v Vector) AppendText(dst []byte) []byte {
	start := len(dst)
	for e := range v.Entries() {
		if len(dst) > start {
			dst = append(dst, ' ')
		}
		dst = appendQuoted(dst, e.Lexeme)
		separator := byte(':')
		for i := range e.Len() {
			dst, separator = strconv.AppendInt(append(dst, separator), int64(e.At(i).Word()), 10), ','
			if w := e.At(i).Weight(); w != 0 {
				dst = append(dst, w.letter())
			}
		}
	}
	return dst
}
