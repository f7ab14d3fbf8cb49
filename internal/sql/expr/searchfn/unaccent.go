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

// commonRules maps characters to their replacements, unless the extension has catalog.Definition.AllAccents. Indexes store the
// results, so they must not change.
var commonRules = sync.OnceValue(func() map[rune]string {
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
	addRules(rules, undecomposable)
	return rules
})

func addRules(rules map[rune]string, list string) {
	for rule := range strings.FieldsSeq(list) {
		r, n := utf8.DecodeRuneInString(rule)
		rules[r] = rule[n:]
	}
}

// accentRules returns the replacements of the dictionary unaccent.
type accentRules func() map[rune]string

// AllAccentsVariant returns the OID of the variant of a function in AllAccentsFunctions, or 0 if it has none.
func AllAccentsVariant(oid uint32) uint32 {
	switch oid {
	case 90715, 90716:
		return oid + 2
	case 3723:
		return 90719
	}
	return 0
}

// AllAccentsFunctions returns the variants of unaccent and ts_lexize that have all rules of PostgreSQL. They are not found by name.
func AllAccentsFunctions() []sqlfn.Def {
	all := accentRules(allRules)
	return []sqlfn.Def{
		sqlfn.Define(90717, "unaccent", "text", "text", "so", all.unaccent),
		sqlfn.Define(90718, "unaccent", "regdictionary,text", "text", "so", all.unaccent),
		sqlfn.Define(90719, "ts_lexize", "regdictionary,text", "_text", "o", all.lexize),
	}
}

func (load accentRules) removeAccents(env *sqlfn.Env, s string) (datum.Datum, error) {
	rules := load()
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
func (load accentRules) unaccent(env *sqlfn.Env, _ sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	if len(a) == 1 || a[0].Int() == datum.UnaccentDictionaryOID {
		return load.removeAccents(env, a[len(a)-1].Text())
	}
	lexemes, err := lexize(env, a[0], a[1])
	if err != nil || len(lexemes.Array().Elems) == 0 {
		return a[1], err
	}
	return lexemes.Array().Elems[0], nil
}

// lexize implements ts_lexize. The dictionary unaccent does not recognize words without accents.
func (load accentRules) lexize(env *sqlfn.Env, oid, v datum.Datum) (datum.Datum, error) {
	if oid.Int() != datum.UnaccentDictionaryOID {
		return lexize(env, oid, v)
	}
	word := v.Text()
	plain, err := load.removeAccents(env, word)
	if err != nil || plain.Text() == word {
		return datum.Null, err
	}
	return datum.NewArray(datum.Text, []datum.Datum{plain}), nil
}
