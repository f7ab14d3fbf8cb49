// Package ltree implements the extension ltree: paths of labels, and two types of queries that match them.
//
// A label consists of letters, digits, underscores and hyphens, and has at most 1,000 characters. These are the rules of
// PostgreSQL 16, which accept every path of version 15.
package ltree

import (
	"iter"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// The types. The stored form of a query is its text output.
var (
	Type          = define(datum.Definition{Name: "ltree", Number: 2, LongInput: true, Parse: parsePath, AppendText: appendPath})
	PatternType   = define(datum.Definition{Name: "lquery", Number: 3, Incomparable: true, Parse: normalizePattern, AppendText: appendString})
	TextQueryType = define(datum.Definition{Name: "ltxtquery", Number: 4, Incomparable: true, Parse: normalizeTextQuery, AppendText: appendString})
)

// define adds the binary form, which is a version number followed by the text form.
func define(d datum.Definition) datum.Type {
	const version = 1
	d.Extension = "ltree"
	d.AppendBinary = func(dst []byte, stored string) []byte { return d.AppendText(append(dst, version), stored) }
	d.ParseBinary = func(in *datum.BinaryInput, b datum.Budget) (string, error) {
		if v := in.Uint(1); v != version {
			return "", pgerror.New(pgerror.InvalidBinaryRepresentation, "unsupported %s version number %d", d.Name, v)
		}
		text, err := in.Text(in.Len(), b)
		if err != nil {
			return "", err
		}
		return d.Parse(text, b)
	}
	return datum.Define(d)
}

func appendString(dst []byte, stored string) []byte { return append(dst, stored...) }

// path is the stored form of an ltree, in which every label is followed by labelEnd. That byte sorts before those of
// labels, so paths sort level by level. The stored form of an ancestor is a prefix of its descendant's.
type path string

const (
	labelEnd = "\x01"

	maxLevels     = 65535
	maxLabelChars = 1000
	// labelWork is the work of handling a label, in addition to its bytes.
	labelWork = 16
)

func pathOf(d datum.Datum) path { return path(d.ByteString()) }

func (p path) datum() datum.Datum { return datum.NewByteString(string(p)) }

func (p path) levels() int { return strings.Count(string(p), labelEnd) }

func (p path) labels() iter.Seq[string] {
	return func(yield func(string) bool) {
		for rest := string(p); rest != ""; {
			var label string
			if label, rest, _ = strings.Cut(rest, labelEnd); !yield(label) {
				return
			}
		}
	}
}

// first returns the ancestor with n levels, or p if it has no more than that.
func (p path) first(n int) path {
	end := 0
	for ; n > 0 && end < len(p); n-- {
		end += strings.Index(string(p[end:]), labelEnd) + 1
	}
	return p[:end]
}

// ancestors yields the empty path, the other ancestors of p, and p itself.
func (p path) ancestors(yield func(path) bool) {
	for end := 0; yield(p[:end]); {
		n := strings.Index(string(p[end:]), labelEnd)
		if n < 0 {
			return
		}
		end += n + 1
	}
}

func appendPath(dst []byte, stored string) []byte {
	return append(dst, strings.ReplaceAll(strings.TrimSuffix(stored, labelEnd), labelEnd, ".")...)
}

func errLevels(what string, n int) error {
	return pgerror.New(pgerror.ProgramLimitExceeded, "number of %s (%d) exceeds the maximum allowed (%d)", what, n, maxLevels)
}

func parsePath(text string, b datum.Budget) (string, error) {
	if text == "" {
		return "", nil
	}
	if n := strings.Count(text, ".") + 1; n > maxLevels {
		return "", errLevels("ltree labels", n)
	}
	if err := b.ReserveValue(2 * int64(len(text))); err != nil {
		return "", err
	}
	s := scanner{typeName: "ltree", text: text}
	for more := true; more; more = s.accept('.') {
		label, err := s.label()
		if err == nil {
			err = b.Spend(int64(4*len(label) + labelWork))
		}
		if err != nil {
			return "", err
		}
	}
	if !s.atEnd() {
		return "", s.syntaxError()
	}
	return strings.ReplaceAll(text, ".", labelEnd) + labelEnd, nil
}

// scanner reads the text form of one of the types.
type scanner struct {
	typeName string
	text     string
	at       int
}

func (s *scanner) atEnd() bool { return s.at == len(s.text) }

func (s *scanner) accept(c byte) bool {
	found := !s.atEnd() && s.text[s.at] == c
	if found {
		s.at++
	}
	return found
}

// position returns the number of the next character, counted from 1.
func (s *scanner) position() int { return utf8.RuneCountInString(s.text[:s.at]) + 1 }

func (s *scanner) syntaxError() *pgerror.Error {
	if s.atEnd() {
		return pgerror.New(pgerror.SyntaxError, "%s syntax error", s.typeName).WithDetail("Unexpected end of input.")
	}
	return s.syntaxErrorHere()
}

func (s *scanner) syntaxErrorHere() *pgerror.Error {
	return pgerror.New(pgerror.SyntaxError, "%s syntax error at character %d", s.typeName, s.position())
}

func isLabelChar(r rune) bool {
	return r == '_' || r == '-' || unicode.IsLetter(r) || unicode.IsDigit(r)
}

func (s *scanner) atLabel() bool {
	r, _ := utf8.DecodeRuneInString(s.text[s.at:])
	return isLabelChar(r)
}

func (s *scanner) label() (string, error) {
	start, chars := s.at, 0
	for ; s.atLabel(); chars++ {
		if chars == maxLabelChars {
			return "", pgerror.New(pgerror.NameTooLong, "label string is too long").
				WithDetail("Label length must be at most %d, at character %d.", maxLabelChars, s.position())
		}
		_, size := utf8.DecodeRuneInString(s.text[s.at:])
		s.at += size
	}
	if chars == 0 {
		return "", s.syntaxError()
	}
	return s.text[start:s.at], nil
}
