package plan

import (
	"strings"
	"unicode/utf8"

	"github.com/ssmr/ssmr/internal/sql/datum"
)

// PatternKind is a kind of text pattern from which a literal prefix may be extracted.
type PatternKind uint8

// The kinds of patterns.
const (
	NoPattern    PatternKind = iota
	LikePattern              // LIKE
	TextPattern              // ^@ and starts_with: the pattern is the prefix
	RegexPattern             // ~ and SIMILAR TO
)

// operator returns the operator that EXPLAIN shows for the pattern.
func (p PatternKind) operator() string { return [...]string{"=", "~~", "^@", "~"}[p] }

// HasLiteralPrefix reports whether the pattern fixes a prefix of all matching strings, or the whole string.
func (p PatternKind) HasLiteralPrefix(pattern datum.Datum) bool {
	text, whole := p.literalPrefix(patternText(pattern))
	return text != "" || whole
}

// patternText returns a text or bytea pattern as a string. Both types have the same key encoding.
func patternText(d datum.Datum) string {
	if d.Kind() == datum.KindBytes {
		return d.ByteString()
	}
	return d.Text()
}

// literalPrefix returns a prefix that all matching strings share. It may be shorter than the longest such prefix.
// whole means that only the prefix itself matches.
func (p PatternKind) literalPrefix(pattern string) (text string, whole bool) {
	switch p {
	case LikePattern:
		return likePrefix(pattern)
	case TextPattern:
		return pattern, false
	case RegexPattern:
		return regexPrefix(pattern), false
	}
	return "", false
}

func likePrefix(pattern string) (text string, whole bool) {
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

// regexPrefix returns the literal characters that follow a leading ^, including those in parentheses.
func regexPrefix(pattern string) string {
	rest, ok := strings.CutPrefix(pattern, "^")
	if !ok || hasAlternation(rest) || strings.Contains(rest, "(?#") { // a regex comment could precede a quantifier
		return ""
	}
	var b strings.Builder
	for len(rest) > 0 {
		r, n := utf8.DecodeRuneInString(rest)
		if r == '(' {
			if rest = unwrapGroup(rest[1:]); rest == "" {
				break
			}
			continue
		}
		if r == '\\' {
			if len(rest) < 2 || wordByte(rest[1]) || rest[1] >= utf8.RuneSelf {
				break // a class, constraint or numeric escape
			}
			r, n = rune(rest[1]), 2
		} else if strings.ContainsRune(`.[])*+?{}^$`, r) {
			break
		}
		if startsWithOptionalQuantifier(rest[n:]) {
			break
		}
		b.WriteRune(r)
		rest = rest[n:]
	}
	return b.String()
}

// startsWithOptionalQuantifier reports whether s starts with a quantifier that may make the preceding atom
// optional.
func startsWithOptionalQuantifier(s string) bool {
	return s != "" && strings.IndexByte("*?{", s[0]) >= 0
}

// unwrapGroup takes the part of a regular expression after an opening parenthesis and removes the matching closing
// one. It returns "" if removing the parentheses could change the meaning.
func unwrapGroup(s string) string {
	s = strings.TrimPrefix(s, "?:")
	end := groupEnd(s)
	if end < 0 || s[0] == '?' || hasAlternation(s[:end]) || startsWithOptionalQuantifier(s[end+1:]) {
		return ""
	}
	return s[:end] + s[end+1:]
}

// hasAlternation reports whether s may contain a | outside parentheses.
func hasAlternation(s string) bool {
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

// groupEnd returns the index of the parenthesis that closes a group opened just before s, or -1 if it cannot be
// determined.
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
