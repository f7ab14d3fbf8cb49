package textfn

import (
	"slices"
	"strings"
	"unicode"

	"golang.org/x/text/language"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
)

// CaseRules says which characters are letters, and how their case is converted. The values are part of the OIDs of functions, so
// only append new ones.
type CaseRules uint32

// The rules of ICU depend on the context, and can change the length of a string. The others map one character to one.
const (
	UnicodeCase CaseRules = iota
	ASCIICase
	TurkishCase
	ICUCase
	ICUTurkishCase
	ICULithuanianCase
	ICUGreekCase
	ICUDutchCase
)

// variantOffset separates the OIDs of the variants of a function.
const variantOffset = 100_000

// Variant returns the OID that the variant of a function has, if there is one for these rules.
func (r CaseRules) Variant(oid uint32) uint32 { return oid + uint32(r)*variantOffset }

// CaseRulesOf returns the rules that the function with the given OID applies.
func CaseRulesOf(oid uint32) CaseRules { return CaseRules(oid / variantOffset) }

// LocaleCaseRules returns the rules of a locale of ICU or of the C library.
func LocaleCaseRules(locale string, icu bool) CaseRules {
	if locale == "C" || locale == "POSIX" {
		return ASCIICase
	}
	if end := strings.IndexAny(locale, "-_.@"); end >= 0 {
		locale = locale[:end]
	}
	isTurkic := locale == "tr" || locale == "az"
	switch {
	case !icu && isTurkic:
		return TurkishCase
	case !icu:
		return UnicodeCase
	case isTurkic:
		return ICUTurkishCase
	case locale == "lt":
		return ICULithuanianCase
	case locale == "el":
		return ICUGreekCase
	case locale == "nl":
		return ICUDutchCase
	}
	return ICUCase
}

// caseMapping holds the conversions of one of the CaseRules.
type caseMapping struct{ lower, upper, initcap sqlfn.MeteredFn1 }

// ASCIIFunctions returns the variants of the text functions for the collation "C", in which only ASCII characters are
// letters and digits. A variant has the name and the signature of its original, and cannot be called by name.
func ASCIIFunctions() []sqlfn.Def {
	return variants(ASCIICase, caseMapping{asciiLower, asciiUpper, asciiInitcap})
}

// LanguageFunctions is like ASCIIFunctions for the rules of languages.
func LanguageFunctions() []sqlfn.Def {
	return slices.Concat(
		variants(TurkishCase, specialMapping(unicode.TurkishCase)),
		variants(ICUCase, icuMapping(language.Und)),
		variants(ICUTurkishCase, icuMapping(language.Turkish)),
		variants(ICULithuanianCase, icuMapping(language.Lithuanian)),
		variants(ICUGreekCase, icuMapping(language.Greek)),
		variants(ICUDutchCase, icuMapping(language.Dutch)),
	)
}

func variants(r CaseRules, m caseMapping) (list []sqlfn.Def) {
	for _, f := range textFunctions() {
		if f.Impl = variant(&f, r, m); f.Impl != nil {
			f.ID, f.Flags = r.Variant(f.ID), f.Flags+"o"
			list = append(list, f)
		}
	}
	return list
}

// variant returns the implementation of f's variant, or nil if the rules do not affect f.
func variant(f *sqlfn.Def, r CaseRules, m caseMapping) any {
	general, _ := f.Impl.(sqlfn.GeneralFn)
	switch {
	case f.Name == "lower":
		return m.lower
	case f.Name == "upper":
		return m.upper
	case f.Name == "initcap":
		return m.initcap
	case strings.HasSuffix(f.Name, "iclike"):
		return m.iLike(false)
	case strings.HasSuffix(f.Name, "icnlike"):
		return m.iLike(true)
	case r != ASCIICase || general == nil:
	case strings.Contains(f.Name, "regex") || f.Name == "substring" && strings.HasPrefix(f.Args, "text,text"):
		return func(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
			return general(env, asciiCall{c}, a)
		}
	}
	return nil
}

// asciiCall marks a call whose pattern regexFor must compile for the C locale.
type asciiCall struct{ sqlfn.Call }

func asciiLower(env *sqlfn.Env, a datum.Datum) (datum.Datum, error) {
	return env.MapText(a.Text(), caseWork, func(s string) string { return asciiOnly(s, lowerByte) })
}

func asciiUpper(env *sqlfn.Env, a datum.Datum) (datum.Datum, error) {
	return env.MapText(a.Text(), caseWork, func(s string) string { return asciiOnly(s, upperByte) })
}

func asciiInitcap(env *sqlfn.Env, a datum.Datum) (datum.Datum, error) {
	inWord := false
	return env.MapText(a.Text(), caseWork, func(s string) string {
		b := []byte(s)
		for i, c := range b {
			if b[i] = upperByte(c); inWord {
				b[i] = lowerByte(c)
			}
			inWord = lowerByte(c) != upperByte(c) || '0' <= c && c <= '9'
		}
		return string(b)
	})
}

func (m caseMapping) iLike(not bool) sqlfn.GeneralFn {
	return func(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
		s, err := padded(env, c, a[0])
		if err != nil {
			return datum.Datum{}, err
		}
		text, err := m.lower(env, datum.NewText(s))
		if err != nil {
			return datum.Datum{}, err
		}
		pattern, err := m.lower(env, a[1])
		if err != nil {
			return datum.Datum{}, err
		}
		return Like(env, text.Text(), pattern.Text(), not)
	}
}
