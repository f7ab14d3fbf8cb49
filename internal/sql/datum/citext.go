package datum

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// CIText is the case-insensitive text type of the citext extension. It has a kind of its own, and the OID of the
// Definition.Number 0.
var CIText = Type{oidCIText, -1}

const (
	oidCIText      = firstUserType - 2
	oidCITextArray = firstUserType - 1
)

// IsCIText reports whether the type is citext, or an array of it.
func (t Type) IsCIText() bool { return t.OID == oidCIText || t.OID == oidCITextArray }

// NewCIText returns a citext value. s must be valid UTF-8 without NUL bytes.
func NewCIText(s string) Datum { return Datum{kind: KindCIText, s: s} }

func parseCIText(s string, _ Type, f *Format) (Datum, error) {
	return NewCIText(s), CheckTextMetered(s, f.meter())
}

// foldWork is the cost, in meter units, of comparing one character case-insensitively.
const foldWork = 4

// compareFolded compares the lowercase forms of two strings by code point, which is the same as UTF-8 byte order.
func compareFolded(a, b string, m WorkMeter) int {
	for read := 0; len(a) > 0 && len(b) > 0; read++ {
		if read == meterChunkBytes/foldWork {
			if chargeFails(m, meterChunkBytes) {
				return 0
			}
			read = 0
		}
		x, n := firstFolded(a)
		y, m := firstFolded(b)
		if x != y {
			return cmpOrdered(x, y)
		}
		a, b = a[n:], b[m:]
	}
	return strings.Compare(a, b)
}

// firstFolded returns the first character of s in lowercase, and its length in s.
func firstFolded(s string) (rune, int) {
	if c := s[0]; c < utf8.RuneSelf {
		if 'A' <= c && c <= 'Z' {
			c += 'a' - 'A'
		}
		return rune(c), 1
	}
	r, n := utf8.DecodeRuneInString(s)
	return unicode.ToLower(r), n
}
