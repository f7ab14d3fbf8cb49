package lexer

import (
	"context"
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// Fingerprint is the text of a statement with its literals removed. Statements that an application sends repeatedly
// with different values have the same fingerprint text.
type Fingerprint struct {
	// Text has a marker in place of each literal: a zero byte, which cannot occur in a statement, followed by a
	// letter for the literal's type. Two statements with the same Text parse the same way, apart from the literals'
	// values.
	Text     string
	Literals []Literal // in order of appearance
	source   string
}

// Literal is a number or string in a statement's text.
type Literal struct {
	Kind ast.LiteralKind // Integer, Numeric or String
	Text string          // as in ast.Literal, but without a minus sign
	Int8 bool            // true for an integer that does not fit in int4
	// Position is the 1-based character position of the literal. Minus is the position of a "-" directly before the
	// literal, or 0 if there is none. That "-" may be either the literal's sign or a subtraction.
	Position, Minus int

	start, end int32
}

// TakeFingerprint extracts the literals from a statement. It returns false if the statement has no literals, has
// more literals than maxLiterals, has parameters, or cannot be tokenized. Bit strings and integers that do not fit in int8
// stay in the text.
func TakeFingerprint(text string, maxLiterals int) (Fingerprint, bool) {
	if checkText(context.Background(), text) != nil {
		return Fingerprint{}, false
	}
	l := newLexer(context.Background(), text)
	out := make([]byte, 0, len(text)+16)
	s := Fingerprint{source: text}
	kept, minus := 0, 0
	for {
		t, err := l.next()
		if err != nil || t.Kind == KindParam {
			return Fingerprint{}, false
		}
		if t.Kind == KindEnd {
			break
		}
		if kind, mark := literalOf(&t); mark != 0 {
			if len(s.Literals) >= maxLiterals {
				return Fingerprint{}, false
			}
			s.Literals = append(s.Literals, Literal{Kind: kind, Text: t.Text, Int8: mark == 'b', Position: int(t.Char), Minus: minus, start: t.Start, end: t.End})
			out = append(append(out, text[kept:t.Start]...), 0, mark)
			kept = int(t.End)
		}
		minus = 0
		if t.IsSymbol("-") {
			minus = int(t.Char)
		}
	}
	if len(s.Literals) == 0 {
		return Fingerprint{}, false
	}
	s.Text = string(append(out, text[kept:]...))
	return s, true
}

// literalOf returns the literal kind of t and its marker letter. The marker is 0 if t stays in the text. int4 and
// int8 values have different markers.
func literalOf(t *Token) (ast.LiteralKind, byte) {
	switch t.Kind {
	case KindString:
		return ast.String, 's'
	case KindNumeric:
		return ast.Numeric, 'n'
	case KindInteger:
		if _, err := strconv.ParseInt(t.Text, 10, 32); err == nil {
			return ast.Integer, 'i'
		}
		if _, err := strconv.ParseInt(t.Text, 10, 64); err == nil {
			return ast.Integer, 'b'
		}
	}
	return 0, 0
}

// WithLiterals returns the fingerprint text with some literals restored to their original spelling. It restores
// literal i if stays(i) is true.
func (s Fingerprint) WithLiterals(stays func(literal int) bool) string {
	var b strings.Builder
	b.Grow(len(s.Text))
	at := 0 // offset in s.Text
	for i := range s.Literals {
		n := strings.IndexByte(s.Text[at:], 0)
		b.WriteString(s.Text[at : at+n])
		if at += n + 2; stays(i) {
			b.WriteString(s.source[s.Literals[i].start:s.Literals[i].end])
		} else {
			b.WriteString(s.Text[at-2 : at])
		}
	}
	b.WriteString(s.Text[at:])
	return b.String()
}
