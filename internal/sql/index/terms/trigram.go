package terms

import (
	"math"
	"slices"
	"unicode"

	"github.com/ssmr/ssmr/internal/command"
)

// Trigrams are those of pg_trgm, but extraction cannot consult Unicode tables. It treats every character as a letter
// unless isSeparator knows better, and converts case only towards ASCII. A query that ignores case looks up each
// spelling of a trigram instead.

// maxTextBytes limits the size of a text that is split into trigrams.
const maxTextBytes = 64 << 10

// unclassified is the term of a text with a character that is neither a known letter nor a known separator. pg_trgm may
// find other words in that text, so similarity searches always examine it.
const unclassified = ""

func isSeparator(r rune) bool {
	if r < 0x100 {
		return !isLetter(r)
	}
	return 0x2000 <= r && r <= 0x206f || 0x3000 <= r && r <= 0x3002 // general and CJK punctuation
}

// isLetter reports whether r is known to be a letter or a digit.
func isLetter(r rune) bool {
	for _, span := range [...][2]rune{
		{'a', 'z'}, {'A', 'Z'}, {'0', '9'}, {0xaa, 0xaa}, {0xb5, 0xb5}, {0xba, 0xba}, {0xc0, 0xd6}, {0xd8, 0xf6}, {0xf8, 0x2af}, // Latin
		{0x391, 0x3a1}, {0x3a3, 0x3ce}, {0x400, 0x481}, {0x5d0, 0x5ea}, {0x620, 0x64a}, // Greek, Cyrillic, Hebrew and Arabic
		{0x1e00, 0x1eff}, {0x3041, 0x3096}, {0x30a1, 0x30fa}, {0x4e00, 0x9fa5}, {0xac00, 0xd7a3}, // more Latin, kana, Han and Hangul
	} {
		if span[0] <= r && r <= span[1] {
			return true
		}
	}
	return false
}

// foldToASCII converts r to lower case if the result is in ASCII.
func foldToASCII(r rune) rune {
	switch {
	case 'A' <= r && r <= 'Z':
		return r + 'a' - 'A'
	case r == 0x130: // capital I with a dot
		return 'i'
	case r == 0x212a: // Kelvin sign
		return 'k'
	}
	return r
}

type trigram [3]rune

func (t trigram) term() string { return string(t[:]) }

// wildcard stands for the unknown characters of a pattern.
const wildcard = -1

// window holds the last three characters of a word that is padded with blanks.
type window trigram

func newWindow() window { return window{' ', ' ', ' '} }

// push advances by a character, which is a blank for a separator. ok is true if that completes a trigram.
func (w *window) push(r rune) (t trigram, ok bool) {
	t = trigram{w[1], w[2], r}
	if r == ' ' {
		*w = newWindow()
		ok = t[1] != ' '
	} else {
		*w, ok = window(t), true
	}
	return t, ok && !slices.Contains(t[:], wildcard)
}

// normalize returns the form in which a character appears in trigrams.
func normalize(r rune) rune {
	if isSeparator(r) {
		return ' '
	}
	return foldToASCII(r)
}

// trigramTerms passes the terms of a text to add.
func trigramTerms(s string, add func(string) bool) bool {
	if len(s) > maxTextBytes {
		return false
	}
	w := newWindow()
	for _, r := range s + " " {
		if r = normalize(r); r != ' ' && !isLetter(r) && !add(unclassified) {
			return false
		}
		if t, ok := w.push(r); ok && !add(t.term()) {
			return false
		}
	}
	return true
}

// patternTrigrams returns the trigrams that every text has if it matches a pattern. If like is false, the pattern is
// a literal text.
func patternTrigrams(pattern string, like bool) (list []trigram) {
	w, escaped := newWindow(), false
	push := func(r rune) {
		if t, ok := w.push(r); ok && len(list) < maxClauses && !slices.Contains(list, t) {
			list = append(list, t)
		}
	}
	for _, r := range pattern {
		switch {
		case !like || escaped:
			escaped = false
			push(normalize(r))
		case r == '\\':
			escaped = true
		case r == '%' || r == '_':
			push(wildcard)
		default:
			push(normalize(r))
		}
	}
	if escaped { // let a scan report the error
		return nil
	}
	push(' ')
	return list
}

// spellings returns the normalized characters that have the same lower case as r.
func spellings(r rune) []rune {
	r = unicode.ToLower(r)
	list := []rune{r}
	for other := unicode.SimpleFold(r); other != r; other = unicode.SimpleFold(other) {
		if unicode.ToLower(other) == r && foldToASCII(other) == other {
			list = append(list, other)
		}
	}
	return list
}

// spellings returns the terms that equal t if case is ignored.
func (t trigram) spellings() (list []string) {
	for _, a := range spellings(t[0]) {
		for _, b := range spellings(t[1]) {
			for _, c := range spellings(t[2]) {
				list = append(list, trigram{a, b, c}.term())
			}
		}
	}
	return list
}

// pattern adds the clauses for Like, ILike or Equal.
func (q *query) pattern(op Operator, pattern string) {
	if len(pattern) > maxTextBytes {
		return
	}
	for _, t := range patternTrigrams(pattern, op != Equal) {
		if op == ILike {
			q.requireAny(t.spellings())
		} else {
			q.require(t.term())
		}
	}
}

// maxSimilarBytes limits the size of a text for which similar texts are looked up.
const maxSimilarBytes = 256

// similar adds the clause for Similar. A text that reaches the threshold has at least that fraction of the trigrams
// of s. Every text reaches the threshold 0.
func (q *query) similar(s string, threshold float64) {
	if len(s) > maxSimilarBytes || threshold <= 0 {
		return
	}
	var list []trigram
	w := newWindow()
	for _, r := range s + " " {
		if r = unicode.ToLower(r); !unicode.IsLetter(r) && !unicode.IsDigit(r) {
			r = ' '
		}
		if t, ok := w.push(r); ok && !slices.Contains(list, t) {
			list = append(list, t)
		}
	}
	const rounding = 0.001 // similarity has single precision
	common := int(math.Ceil(threshold*float64(len(list)) - rounding))
	c := command.TermClause{Min: max(common, 1), Terms: []command.Term{q.term(unclassified)}}
	c.Terms[0].Sufficient = true
	for _, t := range list {
		for _, term := range t.spellings() {
			c.Terms = append(c.Terms, q.term(term))
		}
	}
	q.clauses = append(q.clauses, c)
}
