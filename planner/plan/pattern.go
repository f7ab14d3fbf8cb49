package plan

import (
	"strings"
	"unicode/utf8"

	"github.com/ssmr/ssmr/internal/datum"
)

// Pattern is a way to match texts that may tell what they begin with.
type Pattern uint8

// The ways.
const (
	NoPattern    Pattern = iota
	LikePattern          // LIKE
	TextPattern          // ^@ and starts_with: the text itself
	RegexPattern         // ~ and SIMILAR TO
)

// operator is the pattern's operator, for people.
func (p Pattern) operator() string { return [...]string{"=", "~~", "^@", "~"}[p] }

// Begins reports whether all texts that match have something to begin with.
func (p Pattern) Begins(pattern datum.Datum) bool {
	text, whole := p.beginning(patternText(pattern))
	return text != "" || whole
}

// patternText is the text of a pattern, or the bytes of one for bytea: keys have both in one form.
func patternText(d datum.Datum) string {
	if d.Kind() == datum.KindBytes {
		return d.ByteString()
	}
	return d.Text()
}

// beginning returns what all texts begin with that match, or are where it is the whole: maybe
// less than could be said, never more.
func (p Pattern) beginning(pattern string) (text string, whole bool) {
	switch p {
	case LikePattern:
		return likeBeginning(pattern)
	case TextPattern:
		return pattern, false
	case RegexPattern:
		return regexBeginning(pattern), false
	}
	return "", false
}

func likeBeginning(pattern string) (text string, whole bool) {
	var b strings.Builder
	for i := 0; i < len(pattern); i++ {
		switch c := pattern[i]; c {
		case '%', '_':
			return b.String(), false
		case '\\':
			if i++; i == len(pattern) {
				return b.String(), true
			}
			b.WriteByte(pattern[i])
		default:
			b.WriteByte(c)
		}
	}
	return b.String(), true
}

// regexBeginning reads the letters behind ^, also those in parentheses.
func regexBeginning(pattern string) string {
	rest, ok := strings.CutPrefix(pattern, "^")
	if !ok || alternates(rest) || strings.Contains(rest, "(?#") { // a comment may stand before a quantifier
		return ""
	}
	var b strings.Builder
	for len(rest) > 0 {
		r, n := utf8.DecodeRuneInString(rest)
		if r == '(' {
			if rest = ungrouped(rest[1:]); rest == "" {
				break
			}
			continue
		}
		if r == '\\' {
			if len(rest) < 2 || wordByte(rest[1]) || rest[1] >= utf8.RuneSelf {
				break // a class, a constraint, a character by its number, ...
			}
			r, n = rune(rest[1]), 2
		} else if strings.ContainsRune(`.[])*+?{}^$`, r) {
			break
		}
		if optional(rest[n:]) {
			break
		}
		b.WriteRune(r)
		rest = rest[n:]
	}
	return b.String()
}

// optional reports whether what stands before s may be missing.
func optional(s string) bool { return s != "" && strings.IndexByte("*?{", s[0]) >= 0 }

// ungrouped is a pattern without the parentheses of the group that it begins in; "" where it
// would not mean the same without.
func ungrouped(s string) string {
	s = strings.TrimPrefix(s, "?:")
	end := groupEnd(s)
	if end < 0 || s[0] == '?' || alternates(s[:end]) || optional(s[end+1:]) {
		return ""
	}
	return s[:end] + s[end+1:]
}

// alternates reports whether there may be a | outside of parentheses.
func alternates(s string) bool {
	depth := 0
	for i := 0; i < len(s); i++ {
		switch s[i] {
		case '\\':
			i++
		case '[':
			return strings.Contains(s[i:], "|")
		case '(':
			depth++
		case ')':
			depth--
		case '|':
			if depth <= 0 {
				return true
			}
		}
	}
	return false
}

func wordByte(c byte) bool {
	return c == '_' || '0' <= c && c <= '9' || 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z'
}

// groupEnd returns where the parenthesis is closed that was opened before s; -1 where that is
// not clear.
func groupEnd(s string) int {
	depth := 1
	for i := 0; i < len(s); i++ {
		switch s[i] {
		case '\\':
			i++
		case '[':
			return -1
		case '(':
			depth++
		case ')':
			if depth--; depth == 0 {
				return i
			}
		}
	}
	return -1
}
