package textfn

import (
	"strings"
	"unicode/utf8"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// likeMatcher matches a text against a LIKE pattern. It splits the pattern into parts at each % and matches them in
// order, so it never backtracks past the last %.
type likeMatcher struct {
	env   *sqlfn.Env
	bytes bool // true for bytea, in which each byte is a character
}

// likePart is a section of a LIKE pattern between % wildcards.
type likePart struct {
	raw            string
	hasUnderscore  bool // true if the part contains the _ wildcard
	escapes        bool
	trailingEscape bool // true if the pattern ends with a dangling escape character
}

// likeWork is the work charged for comparing one character.
const likeWork = 4

// cut splits the first part off a pattern. more reports whether a % follows the part.
func (l *likeMatcher) cut(pattern string) (part likePart, rest string, more bool) {
	for i, steps := 0, 1; i < len(pattern); i, steps = i+1, steps+1 {
		switch pattern[i] {
		case '%':
			part.raw = pattern[:i]
			return part, pattern[i+1:], true
		case '_':
			part.hasUnderscore = true
		case '\\':
			part.escapes = true
			if i++; i == len(pattern) {
				part.raw, part.trailingEscape = pattern[:i-1], true
				return part, "", false
			}
		}
		if steps%sqlfn.PieceBytes == 0 && l.env.Spend(sqlfn.PieceBytes) != nil {
			break
		}
	}
	part.raw = pattern
	return part, "", false
}

func (l *likeMatcher) match(s, pattern string) (bool, error) {
	part, rest, more := l.cut(pattern)
	n := l.begins(s, &part)
	if n < 0 {
		return false, nil
	}
	s = s[n:]
	if !more {
		return s == "" && !part.trailingEscape, part.checkTrailingEscape(s)
	}
	for {
		if part, rest, more = l.cut(rest); !more && !part.trailingEscape {
			return l.ends(s, &part), nil
		}
		if s, n = l.search(s, &part); n < 0 {
			return false, nil
		}
		if !more {
			return false, part.checkTrailingEscape(s)
		}
		if l.env.Spend(likeWork) != nil {
			return false, nil
		}
	}
}

// checkTrailingEscape returns an error if p ends with a dangling escape character while some text remains to be
// matched. The parameter rest is that text. If rest is empty, there is no error, because matching never reaches the
// escape character.
func (p *likePart) checkTrailingEscape(rest string) error {
	if !p.trailingEscape || rest == "" {
		return nil
	}
	return pgerror.New(pgerror.InvalidEscapeSequence, "LIKE pattern must not end with escape character")
}

// literal returns the unescaped text of a part that has no _ wildcard.
func (l *likeMatcher) literal(p *likePart) string {
	if !p.escapes {
		return p.raw
	}
	w := sqlfn.TextBuilder{Env: l.env}
	w.EnsureCapacity(len(p.raw))
	for s := p.raw; s != "" && w.Err == nil; {
		i := strings.IndexByte(s, '\\')
		if i < 0 || i+1 == len(s) {
			w.Write(s)
			break
		}
		w.Write(s[:i])
		w.Write(s[i+1 : i+2])
		s = s[i+2:]
		w.Spend(likeWork)
	}
	return w.String()
}

// first returns the first character of a non-empty text and its length in bytes.
func (l *likeMatcher) first(s string) (rune, int) {
	if l.bytes {
		return rune(s[0]), 1
	}
	return utf8.DecodeRuneInString(s)
}

// begins returns the length of the prefix of s that matches a part, or -1 if there is no match.
func (l *likeMatcher) begins(s string, p *likePart) int {
	if !p.hasUnderscore {
		if literal := l.literal(p); strings.HasPrefix(s, literal) {
			return len(literal)
		}
		return -1
	}
	at, count := 0, int64(0)
	for raw := p.raw; raw != ""; count++ {
		if at == len(s) || count == 4096 && l.env.Spend(4096*likeWork) != nil {
			at = -1
			break
		}
		count %= 4096
		t, n := l.first(raw)
		one := t == '_'
		if raw = raw[n:]; t == '\\' {
			t, n = l.first(raw)
			raw = raw[n:]
		}
		r, n := l.first(s[at:])
		if t != r && !one {
			at = -1
			break
		}
		at += n
	}
	_ = l.env.Spend(count * likeWork) // the next Spend returns the error again
	return at
}

// ends reports whether a text ends with a part.
func (l *likeMatcher) ends(s string, p *likePart) bool {
	if !p.hasUnderscore {
		return strings.HasSuffix(s, l.literal(p))
	}
	at := len(s)
	for raw, count := p.raw, 0; raw != ""; count++ { // step back one character of s per character of the part
		if at == 0 || count%4096 == 4095 && l.env.Spend(4096*likeWork) != nil {
			return false
		}
		t, n := l.first(raw)
		if raw = raw[n:]; t == '\\' {
			_, n = l.first(raw)
			raw = raw[n:]
		}
		n = 1
		if !l.bytes {
			_, n = utf8.DecodeLastRuneInString(s[:at])
		}
		at -= n
	}
	return l.begins(s[at:], p) >= 0
}

// search finds the first match of a part in s and returns the text after it. n is -1 if there is no match. If the
// part contains _, the search may take O(len(s) * len(part)) time.
func (l *likeMatcher) search(s string, p *likePart) (rest string, n int) {
	if !p.hasUnderscore {
		literal := l.literal(p)
		i := l.env.Find(s, literal)
		if i < 0 {
			return "", -1
		}
		return s[i+len(literal):], 0
	}
	for {
		if n := l.begins(s, p); n >= 0 {
			return s[n:], 0
		}
		if s == "" || l.env.Spend(likeWork) != nil {
			return "", -1
		}
		_, n := l.first(s)
		s = s[n:]
	}
}

// like implements LIKE, or ILIKE if fold is true. The second parameter negates the result, for NOT LIKE and NOT
// ILIKE.
func like(fold, not bool) sqlfn.GeneralFn {
	return func(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
		s, err := padded(env, c, a[0])
		if err != nil {
			return datum.Datum{}, err
		}
		if fold {
			return ILike(env, datum.NewText(s), a[1], not)
		}
		return Like(env, s, a[1].Text(), not)
	}
}

// ILike implements ILIKE. If the last argument is true, it implements NOT ILIKE instead.
func ILike(e *sqlfn.Env, s, pattern datum.Datum, not bool) (datum.Datum, error) {
	s, err := lower(e, s)
	if err == nil {
		pattern, err = lower(e, pattern)
	}
	if err != nil {
		return datum.Datum{}, err
	}
	return Like(e, s.Text(), pattern.Text(), not)
}

// Like implements LIKE. If the last argument is true, it implements NOT LIKE instead.
func Like(e *sqlfn.Env, s, pattern string, not bool) (datum.Datum, error) {
	ok, err := MatchLike(e, s, pattern)
	return datum.NewBool(ok != not), err
}

// MatchLike reports whether s matches a LIKE pattern.
func MatchLike(e *sqlfn.Env, s, pattern string) (bool, error) {
	l := likeMatcher{env: e}
	ok, err := l.match(s, pattern)
	if err != nil {
		if ended := e.Spend(1); ended != nil { // an interrupt or the work limit may have caused err
			err = ended
		}
	}
	return ok, err
}

// padded returns the text of a call's first operand, including the padding blanks of a character(n).
func padded(e *sqlfn.Env, c sqlfn.Call, v datum.Datum) (string, error) {
	if t := c.ArgType(0); t.OID == datum.Char.OID {
		return e.TextOf(v, t)
	}
	return v.Text(), nil
}

// byteLike implements LIKE for bytea, in which each byte is a character.
func byteLike(not bool) sqlfn.MeteredFn2 {
	return func(env *sqlfn.Env, a, b datum.Datum) (datum.Datum, error) {
		l := likeMatcher{env: env, bytes: true}
		ok, err := l.match(a.ByteString(), b.ByteString())
		return datum.NewBool(ok != not), err
	}
}

// likeEscape rewrites a pattern with a custom escape character to use the backslash instead.
func likeEscape(env *sqlfn.Env, a, esc datum.Datum) (datum.Datum, error) {
	e := esc.Text()
	if n := len(e); n > 0 && n != len(sqlfn.CutRunes(e, 1)) {
		return datum.Datum{}, pgerror.New(pgerror.InvalidEscapeSequence, "invalid escape string").
			WithHint("Escape string must be empty or one character.")
	}
	if e == `\` {
		return a, nil
	}
	escape, _ := utf8.DecodeRuneInString(e)
	after := false
	return env.MapText(a.Text(), caseWork, func(p string) string {
		var b strings.Builder
		for _, r := range p {
			switch {
			case e != "" && r == escape && !after:
				b.WriteByte('\\')
				after = true
				continue
			case r == '\\' && !after:
				b.WriteByte('\\')
			}
			b.WriteRune(r)
			after = false
		}
		return b.String()
	})
}
