package textfn

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/cases"
	"golang.org/x/text/language"
	"golang.org/x/text/unicode/norm"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
)

// specialMapping returns the conversions of a locale of the C library that has exceptions.
func specialMapping(c unicode.SpecialCase) caseMapping {
	each := func(f func(rune) rune) sqlfn.MeteredFn1 {
		return func(env *sqlfn.Env, a datum.Datum) (datum.Datum, error) {
			return env.MapText(a.Text(), caseWork, func(s string) string { return strings.Map(f, s) })
		}
	}
	capitalize := func(env *sqlfn.Env, a datum.Datum) (datum.Datum, error) {
		return each(capitalizer(c.ToUpper, c.ToLower))(env, a)
	}
	return caseMapping{each(c.ToLower), each(c.ToUpper), capitalize}
}

// capitalizer returns a function that converts the consecutive characters of one string for initcap.
func capitalizer(first, other func(rune) rune) func(rune) rune {
	inWord := false
	return func(r rune) rune {
		was := inWord
		inWord = unicode.IsLetter(r) || unicode.IsDigit(r)
		if was {
			return other(r)
		}
		return first(r)
	}
}

// icuCaseWork is the work of converting one byte by the rules of ICU.
const icuCaseWork = 4 * caseWork

// icuMapping returns the conversions of ICU for a language.
func icuMapping(tag language.Tag) caseMapping {
	whole := func(newCaser func(language.Tag, ...cases.Option) cases.Caser, tag language.Tag, ascii sqlfn.MeteredFn1, prepare *strings.Replacer) sqlfn.MeteredFn1 {
		return func(env *sqlfn.Env, a datum.Datum) (datum.Datum, error) {
			s := a.Text()
			if tag != language.Turkish && len(s) <= sqlfn.PieceBytes && utf8.RuneCountInString(s) == len(s) {
				return ascii(env, a)
			}
			w := sqlfn.TextBuilder{Env: env}
			c := newCaser(tag)
			if err := writeCased(&w, c, c, prepare, s); err != nil {
				return datum.Datum{}, err
			}
			return w.Text()
		}
	}
	title := func(env *sqlfn.Env, a datum.Datum) (datum.Datum, error) { return icuInitcap(env, tag, a.Text()) }
	m := caseMapping{whole(cases.Lower, tag, asciiLower, nil), whole(cases.Upper, tag, asciiUpper, nil), title}
	switch tag {
	case language.Lithuanian: // package cases would add a second dot
		m.lower = whole(cases.Lower, tag, asciiLower, strings.NewReplacer("İ", "i\u0307"))
	case language.Greek: // package cases would remove the diaeresis too
		m.upper = whole(cases.Upper, language.Und, asciiUpper, greekAccentRemover())
	}
	return m
}

// greekAccentRemover prepares Greek text for upper case, which has no accents. A diaeresis keeps two vowels apart after the
// first has lost its accent.
func greekAccentRemover() *strings.Replacer {
	const diaeresis, iotaSubscript = '\u0308', '\u0345'
	withoutAccent := func(r rune) rune {
		if unicode.IsMark(r) && r != diaeresis && r != iotaSubscript {
			return -1
		}
		return r
	}
	var pairs []string
	for r := 'Ά'; r <= 'ῼ'; r++ {
		if !unicode.Is(unicode.Greek, r) || !unicode.IsLetter(r) {
			continue
		}
		decomposed := norm.NFD.String(string(r))
		plain := norm.NFC.String(strings.Map(withoutAccent, decomposed))
		if plain == string(r) {
			continue
		}
		for _, v := range []string{string(r), decomposed} {
			if strings.ContainsAny(decomposed, "\u0300\u0301\u0342") {
				pairs = append(pairs, v+"ι", plain+"ϊ", v+"υ", plain+"ϋ", v+"Ι", plain+"Ϊ", v+"Υ", plain+"Ϋ")
			}
			pairs = append(pairs, v, plain)
		}
	}
	return strings.NewReplacer(pairs...)
}

// writeCased converts s in pieces, so that it can be interrupted. It uses c for the first piece and rest for the others. prepare
// may be nil.
func writeCased(w *sqlfn.TextBuilder, c, rest cases.Caser, prepare *strings.Replacer, s string) error {
	for ; s != "" && w.Err == nil; c = rest {
		piece := casedPiece(s)
		s = s[len(piece):]
		if prepare != nil {
			piece = prepare.Replace(piece)
		}
		// A Caser loses the context of a character if either buffer ends early.
		converted := make([]byte, 4*len(piece)+utf8.UTFMax)
		c.Reset()
		n, _, err := c.Transform(converted, []byte(piece), true)
		if err == nil {
			err = w.Env.Spend(sqlfn.CallWork + int64(len(piece))*icuCaseWork)
		}
		if err != nil {
			return err
		}
		w.Write(string(converted[:n]))
	}
	return w.Err
}

// casedPiece returns a prefix of s. It ends after white space if possible, because the case of a character depends on its word.
func casedPiece(s string) string {
	n := sqlfn.PieceBytes
	if len(s) <= n {
		return s
	}
	if space := strings.LastIndexAny(s[:n], " \t\n"); space >= 0 {
		return s[:space+1]
	}
	for n > 1 && !utf8.RuneStart(s[n]) {
		n--
	}
	return s[:n]
}

// icuInitcap converts the first character of each word to title case, and the others to lower case.
func icuInitcap(env *sqlfn.Env, tag language.Tag, s string) (datum.Datum, error) {
	w, title, small := sqlfn.TextBuilder{Env: env}, cases.Title(tag), cases.Lower(tag)
	for s != "" && w.Err == nil {
		c := small // the package cases would capitalize the first letter after a digit
		if first, _ := utf8.DecodeRuneInString(s); !unicode.IsNumber(first) {
			c = title
		}
		n, err := wordLength(env, s)
		if err == nil {
			err = writeCased(&w, c, small, nil, s[:n])
		}
		if err != nil {
			return datum.Datum{}, err
		}
		s = s[n:]
	}
	return w.Text()
}

// wordLength returns the length of the word that s starts with, or else that of its first character. It follows the main rules
// of Unicode Standard Annex #29.
func wordLength(env *sqlfn.Env, s string) (int, error) {
	last, n := utf8.DecodeRuneInString(s)
	if !isInWord(last) {
		return n, nil
	}
	for n < len(s) {
		r, size := utf8.DecodeRuneInString(s[n:])
		next, _ := utf8.DecodeRuneInString(s[n+size:])
		joinsLetters := unicode.IsLetter(last) && unicode.IsLetter(next) && strings.ContainsRune(".'‘’·", r)
		joinsDigits := unicode.IsDigit(last) && unicode.IsDigit(next) && strings.ContainsRune(".'‘’,;", r)
		if !isInWord(r) && !unicode.IsMark(r) && r != '_' && !joinsLetters && !joinsDigits {
			break
		}
		if !unicode.IsMark(r) {
			last = r
		}
		n += size
		if err := env.Spend(caseWork); err != nil {
			return 0, err
		}
	}
	return n, nil
}

func isInWord(r rune) bool {
	return unicode.IsDigit(r) || unicode.IsLetter(r) && !unicode.In(r, unicode.Han, unicode.Hiragana, unicode.Katakana)
}
