package datum

import (
	"errors"
	"strings"
	"unicode/utf8"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// errSyntax means that input is not valid for its type. It is converted to an error that quotes the input before it
// leaves the package.
var errSyntax = errors.New("syntax")

// badSyntax returns the 22P02 error for input that is not valid for the type.
func badSyntax(typ, s string) error {
	return pgerror.New(pgerror.InvalidTextRepresentation, "invalid input syntax for type %s: \"%s\"", typ, s)
}

func outOfRange(typ, s string) error {
	return pgerror.New(pgerror.NumericValueOutOfRange, "value \"%s\" is out of range for type %s", s, typ)
}

func isDigit(c byte) bool { return c-'0' <= 9 }

func isSpace(c byte) bool { return c == ' ' || c-'\t' <= '\r'-'\t' }

func isAlpha(c byte) bool { return c|0x20 >= 'a' && c|0x20 <= 'z' }

func trimSpace(s string) string {
	for s != "" && isSpace(s[0]) {
		s = s[1:]
	}
	for s != "" && isSpace(s[len(s)-1]) {
		s = s[:len(s)-1]
	}
	return s
}

// equalFold reports whether s equals lower, ignoring the case of ASCII letters in s. lower must be lowercase.
func equalFold(s, lower string) bool {
	if len(s) != len(lower) {
		return false
	}
	for i := range len(s) {
		c := s[i]
		if c >= 'A' && c <= 'Z' {
			c |= 0x20
		}
		if c != lower[i] {
			return false
		}
	}
	return true
}

// CheckText returns a 22021 error if s is not valid UTF-8 or contains a NUL byte.
func CheckText(s string) error { return CheckTextMetered(s, nil) }

// CheckTextMetered is like CheckText, but charges m, which may be nil, for a long string. It fails if m does.
func CheckTextMetered(s string, m WorkMeter) error {
	for {
		piece := firstChunk(s)
		if !utf8.ValidString(piece) || strings.IndexByte(piece, 0) >= 0 {
			return badEncoding(s)
		}
		if s = s[len(piece):]; s == "" {
			return nil
		}
		if err := ChargeBytes(m, len(piece)); err != nil {
			return err
		}
	}
}

// firstChunk returns a prefix of s that has at most meterChunkBytes and ends on a character boundary.
func firstChunk(s string) string {
	if len(s) <= meterChunkBytes {
		return s
	}
	for n := meterChunkBytes; n > meterChunkBytes-utf8.UTFMax; n-- {
		if utf8.RuneStart(s[n]) {
			return s[:n]
		}
	}
	return s[:meterChunkBytes] // no boundary nearby, so s is invalid UTF-8
}

// badEncoding returns the error for the first invalid byte sequence in s. As in PostgreSQL, it shows as many bytes
// as the sequence's first byte announces.
func badEncoding(s string) error {
	for i := 0; i < len(s); {
		r, n := utf8.DecodeRuneInString(s[i:])
		if r != utf8.RuneError && r != 0 || n > 1 {
			i += n
			continue
		}
		size := 1
		switch c := s[i]; {
		case c >= 0xf0 && c < 0xf8:
			size = 4
		case c >= 0xe0 && c < 0xf0:
			size = 3
		case c >= 0xc0 && c < 0xe0:
			size = 2
		}
		var list []byte
		for _, c := range []byte(s[i:min(len(s), i+size)]) {
			list = append(list, " 0x"...)
			list = append(list, hexDigits[c>>4], hexDigits[c&15])
		}
		return pgerror.New(pgerror.CharacterNotInRepertoire, "invalid byte sequence for encoding \"UTF8\":%s", list)
	}
	return nil
}

const hexDigits = "0123456789abcdef"
