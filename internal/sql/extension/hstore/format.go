package hstore

import (
	"encoding/binary"
	"iter"
	"math"
	"strings"
	"unicode/utf8"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// Type is the type hstore.
var Type = datum.Define(datum.Definition{Extension: "hstore", Name: "hstore", Number: 1, LongInput: true,
	Parse: parse, ParseBinary: parseBinary, AppendText: appendText, AppendBinary: appendBinary,
	Fields: fields})

// scanner reads the text form. Its errors are those of PostgreSQL 16, because version 15 reports internal errors.
type scanner struct {
	text   string
	at     int
	budget datum.Budget
	err    error
}

// peek returns the next byte, or 0 at the end and after an error.
func (s *scanner) peek() byte {
	if s.err != nil || s.at == len(s.text) {
		return 0
	}
	return s.text[s.at]
}

func (s *scanner) advance() {
	s.at++
	if s.at%sqlfn.PieceBytes == 0 {
		s.err = s.budget.Spend(sqlfn.PieceBytes)
	}
}

func isSpace(c byte) bool { return c == ' ' || c == '\t' || c == '\n' || c == '\r' || c == '\f' }

func (s *scanner) skipSpace() {
	for isSpace(s.peek()) {
		s.advance()
	}
}

// fail records a syntax error at the next byte.
func (s *scanner) fail() {
	switch {
	case s.err != nil:
	case s.at == len(s.text):
		s.err = pgerror.New(pgerror.SyntaxError, "syntax error in hstore: unexpected end of string")
	default:
		r, _ := utf8.DecodeRuneInString(s.text[s.at:])
		s.err = pgerror.New(pgerror.SyntaxError, "syntax error in hstore, near \"%c\" at position %d", r, s.at)
	}
}

func (s *scanner) expect(c byte) {
	if s.peek() != c {
		s.fail()
		return
	}
	s.advance()
}

// word reads a key or a value. Without quotes, it ends before white space, or before the byte end unless that is its first.
func (s *scanner) word(end byte) (word string, quoted bool) {
	if quoted = s.peek() == '"'; quoted {
		s.advance()
	}
	var out []byte
	for c := s.peek(); c != 0; c = s.peek() {
		if quoted && c == '"' || !quoted && (isSpace(c) || c == end && len(out) > 0) {
			break
		}
		if c == '\\' {
			s.advance()
			if c = s.peek(); c == 0 {
				s.fail()
				break
			}
		}
		out = append(out, c)
		s.advance()
	}
	if quoted {
		s.expect('"')
	} else if len(out) == 0 {
		s.fail()
	}
	return string(out), quoted
}

func (s *scanner) pair() (p pair) {
	if s.peek() == '=' {
		s.fail()
	}
	p.key, _ = s.word('=')
	s.skipSpace()
	s.expect('=')
	s.expect('>')
	s.skipSpace()
	value, quoted := s.word(',')
	if p.null = !quoted && strings.EqualFold(value, "null"); !p.null {
		p.value = value
	}
	return p
}

func parse(text string, budget datum.Budget) (string, error) {
	s := scanner{text: text, budget: budget, err: budget.ReserveValue(2 * int64(len(text)))}
	b := builder{budget: budget}
	for s.skipSpace(); s.peek() != 0 && b.add(s.pair()); s.skipSpace() {
		s.skipSpace()
		if s.peek() != 0 {
			s.expect(',')
		}
	}
	if s.err != nil {
		return "", s.err
	}
	return b.stored()
}

func appendText(dst []byte, stored string) []byte {
	separator := ""
	for p := range view(stored).all {
		dst = append(appendQuoted(append(dst, separator...), p.key), "=>"...)
		if p.null {
			dst = append(dst, "NULL"...)
		} else {
			dst = appendQuoted(dst, p.value)
		}
		separator = ", "
	}
	return dst
}

func appendQuoted(dst []byte, s string) []byte {
	dst = append(dst, '"')
	for i := range len(s) {
		if s[i] == '"' || s[i] == '\\' {
			dst = append(dst, '\\')
		}
		dst = append(dst, s[i])
	}
	return append(dst, '"')
}

func errNullKey() error {
	return pgerror.New(pgerror.NullValueNotAllowed, "null value not allowed for hstore key")
}

// parseBinary reads the number of pairs, and then each key and value after its length. The length of NULL is -1.
func parseBinary(in *datum.BinaryInput, budget datum.Budget) (string, error) {
	b := builder{budget: budget, err: budget.ReserveValue(int64(in.Len()))}
	read := func() (text string, null bool) {
		n := int32(in.Uint(4))
		if n >= 0 && b.err == nil {
			text, b.err = in.Text(int(n), budget)
		}
		return text, n < 0
	}
	for count := in.Uint(4); count > 0 && b.err == nil && !in.Short(); count-- {
		key, nullKey := read()
		if nullKey {
			return "", errNullKey()
		}
		value, null := read()
		b.add(pair{key, value, null})
	}
	return b.stored()
}

func appendBinary(dst []byte, stored string) []byte {
	s := view(stored)
	dst = binary.BigEndian.AppendUint32(dst, uint32(s.len()))
	for i := range 2 * s.len() {
		if text, null := s.text(i); null {
			dst = binary.BigEndian.AppendUint32(dst, math.MaxUint32)
		} else {
			dst = append(binary.BigEndian.AppendUint32(dst, uint32(len(text))), text...)
		}
	}
	return dst
}

func fields(stored string) iter.Seq2[string, datum.Datum] {
	return func(yield func(string, datum.Datum) bool) {
		view(stored).all(func(p pair) bool { return yield(p.key, p.valueDatum()) })
	}
}
