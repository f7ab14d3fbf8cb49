package searchfn

import (
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
)

// undecomposable lists characters that Unicode does not decompose, each followed by its replacement.
const undecomposable = `ÆAE æae ÐD ðd ØO øo ÞTH þth ßss ẞSS ĐD đd ĦH ħh ıi ĸq ĿL ŀl ŁL łl ŉ'n ŊN ŋn ŒOE œoe ŦT ŧt ƒf
	¡! ¿? «<< »>> ©(C) ®(R) ±+/- ×* ÷/ ‐- ‑- ‒- –- —- ―- −- ‘' ’' ‛' ʼ' ′' ‚, “" ”" ‟" ″" „,, ‹< ›> ` + "\u00ad-"

// unaccentRules maps characters to their replacements.
var unaccentRules = sync.OnceValue(func() map[rune]string {
	rules := map[rune]string{'ё': "е", 'Ё': "Е"}
	decompose := func(form norm.Form, keep func(string) bool, ranges ...rune) {
		for ; len(ranges) > 0; ranges = ranges[2:] {
			for r := ranges[0]; r <= ranges[1]; r++ {
				s := strings.TrimRightFunc(form.String(string(r)), unicode.IsMark)
				if s = strings.ReplaceAll(s, "⁄", "/"); s != string(r) && keep(s) {
					rules[r] = s
				}
			}
		}
	}
	ascii := func(s string) bool { return len(s) == utf8.RuneCountInString(s) }
	greek := func(s string) bool { return strings.TrimFunc(s, unicode.IsLetter) == "" }
	// Fractions and Latin letters, combining accents, dots, Roman numerals, ligatures and full-width forms.
	decompose(norm.NFKD, ascii, 0xbc, 0x24f, 0x1e00, 0x1eff, 0x300, 0x362, 0x2024, 0x2026, 0x2150, 0x217f, 0xfb00, 0xfb06, 0xff01, 0xff5e)
	decompose(norm.NFD, greek, 0x386, 0x3ce, 0x1f00, 0x1ffc)
	for rule := range strings.FieldsSeq(undecomposable) {
		r, n := utf8.DecodeRuneInString(rule)
		rules[r] = rule[n:]
	}
	return rules
})

func removeAccents(env *sqlfn.Env, s string) (datum.Datum, error) {
	rules := unaccentRules()
	return env.MapText(s, 8, func(piece string) string {
		var b strings.Builder
		for _, r := range piece {
			if replacement, ok := rules[r]; ok {
				b.WriteString(replacement)
			} else {
				b.WriteRune(r)
			}
		}
		return b.String()
	})
}

// unaccent implements unaccent([dictionary,] text). The result is the text itself if the dictionary has no lexeme.
func unaccent(env *sqlfn.Env, _ sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	if len(a) == 1 || a[0].Int() == datum.UnaccentDictionaryOID {
		return removeAccents(env, a[len(a)-1].Text())
	}
	lexemes, err := lexize(env, a[0], a[1])
	if err != nil || len(lexemes.Array().Elems) == 0 {
		return a[1], err
	}
	return lexemes.Array().Elems[0], nil
}

// lexizeUnaccent implements ts_lexize for the dictionary unaccent, which does not recognize words without accents.
func lexizeUnaccent(env *sqlfn.Env, word string) (datum.Datum, error) {
	plain, err := removeAccents(env, word)
	if err != nil || plain.Text() == word {
		return datum.Null, err
	}
	return datum.NewArray(datum.Text, []datum.Datum{plain}), nil
}
