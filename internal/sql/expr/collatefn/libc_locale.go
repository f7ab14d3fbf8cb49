package collatefn

import (
	"regexp"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// libcSuffix ends the tag of a locale that sorts as in glibc.
const libcSuffix = "-x-libc"

// libcRules says how a locale of glibc differs from the common order. Indexes store the resulting keys, so never change the rules
// of a locale.
type libcRules struct {
	// letters lists the changes of the alphabet, separated by spaces. "n<ñ" makes ñ a letter after n, and "y~ü" makes ü a y with an
	// accent. A change may continue, as in "z<å~aa<ö".
	letters string
	// positionsCount means that these letters have a weight on the fourth level, which is lower than that of the symbols.
	positionsCount bool
	// firstSymbols has the symbols that precede the others. A space among them also counts on the first level, before all letters.
	firstSymbols string

	upperFirst      bool // capital letters precede small ones
	backwardAccents bool // the last accent of a word counts most
	cyrillicFirst   bool // Cyrillic letters precede Latin ones
	dottedI         bool // the capital of i is İ, and that of ı is I
}

// commonOrder lists the languages and the locales that have the common order.
var commonOrder = strings.Fields("af ar bn de el en eu fr ga he hi hy id it mk ms nl pt ru ta ur zh-HK zh-SG zh-TW")

// ownOrders has the rules of the other languages and locales that can be reproduced. TestLibcOrder compares them with glibc.
var ownOrders = map[string]libcRules{
	"az":       {letters: "c<ç g<ğ h<x<ı k<q o<ö s<ş u<ü z<w", dottedI: true},
	"be":       {letters: "е<ё у<ў"},
	"bg":       {cyrillicFirst: true},
	"bs hr sr": {letters: "c<č<ć d<dž<đ l<lj n<nj s<š z<ž"},
	"ca es gl": {letters: "n<ñ", firstSymbols: " \u00a0"},
	"cs sk":    {letters: "c<č h<ch r<ř s<š z<ž ʒ<0<1<2<3<4<5<6<7<8<9"},
	"da fo":    {letters: "y~ü~ű z<æ~ä<ø~ö~ő<å~aa", upperFirst: true},
	"en-CA":    {upperFirst: true},
	"et":       {letters: "s<š<z<ž w<õ<ä<ö<ü", upperFirst: true},
	"fi":       {letters: "y~ü ʒ<å<ä~æ<ö~ø", positionsCount: true},
	"fr-CA":    {upperFirst: true, backwardAccents: true},
	"is":       {letters: "a<á d<đ<ð e<é i<í o<ó u<ú y<ý ʒ<þ<æ<ä<ö<ø<å"},
	"kk":       {letters: "е<ё ұ<ү ы<і"},
	"lt":       {letters: "a<ą c<č e<ę<ė i<į<y s<š u<ų<ū z<ž"},
	"lv":       {letters: "c<č g<ģ i~y k<ķ l<ļ n<ņ r<ŗ s<š z<ž"},
	"nb nn":    {letters: "y~ü~ű z<æ~ä~ę<ø~ö~ő~œ<å~aa", upperFirst: true},
	"pl":       {letters: "a<ą c<ć e<ę l<ł n<ń o<ó s<ś z<ź<ż", firstSymbols: " \u00a0"},
	"ro":       {letters: "a<ă<â i<î s<ș~ş t<ț~ţ", positionsCount: true},
	"sl":       {letters: "c<č s<š z<ž"},
	"sq":       {letters: "c<ç d<dh e<ë g<gj l<ll n<nj r<rr s<sh t<th x<xh z<zh"},
	"sv":       {letters: "y~ü~ű z<å<ä~æ~ę<ö~ø~ő~œ~ô"},
	"tr":       {letters: "c<ç g<ğ h<ı o<ö s<ş u<ü", upperFirst: true, dottedI: true},
	"uk":       {letters: "г<ґ і<ї", firstSymbols: "'’ʼ", positionsCount: true, upperFirst: true, cyrillicFirst: true},
}

// libcRulesOf returns the rules for a result of ParseLocale. ok is false if the locale's order cannot be reproduced.
func libcRulesOf(tag string) (_ libcRules, ok bool) {
	language, region, _ := strings.Cut(tag, "-")
	if len(region) != 2 {
		return libcRules{}, false
	}
	for _, name := range []string{tag, language} {
		for names, rules := range ownOrders {
			if slices.Contains(strings.Fields(names), name) {
				return rules, true
			}
		}
	}
	return libcRules{}, slices.Contains(commonOrder, tag) || slices.Contains(commonOrder, language)
}

// LibcTag converts a result of ParseLocale to the tag that sorts as glibc's locale does. It needs format.LibcCollations.
func LibcTag(tag string) (string, error) {
	if tag == "" {
		return "", nil
	}
	if _, ok := libcRulesOf(tag); !ok {
		return "", pgerror.NotSupported("the order of libc locale %q", strings.ReplaceAll(tag, "-", "_")).
			WithHint("Use the provider icu with the locale '%s'.", tag)
	}
	return tag + libcSuffix, nil
}

// IsLibc reports whether a tag is a result of LibcTag.
func IsLibc(tag string) bool { return strings.HasSuffix(tag, libcSuffix) }

// Before format.LibcCollations, the predefined collations of libc had the order of ICU. Columns and expressions that refer to
// one from that time keep that order, and appear under the name of the ICU collation. Later references have a prefix.

const libcPrefix = "libc:"

var libcName = regexp.MustCompile(`^([a-z]{2})_([A-Z]{2})(\.utf8)?$`)

// LibcReference returns the stored name of a predefined collation of libc that sorts as in glibc.
func LibcReference(name string) string { return libcPrefix + name }

// Before format.CaseRules, no collation had the case rules of its language. Later references to one of ICU have a prefix too.

const icuPrefix = "icu:"

// ICUReference returns the stored name of a predefined collation of ICU that converts case as ICU does.
func ICUReference(name string) string { return icuPrefix + name }

// HasCaseRules reports whether a stored name refers to a collation with the case rules of its locale.
func HasCaseRules(stored string) bool {
	return strings.HasPrefix(stored, icuPrefix) || strings.HasPrefix(stored, libcPrefix)
}

// NameOf returns the name of the predefined collation that a stored name refers to.
func NameOf(stored string) string {
	if name, ok := strings.CutPrefix(stored, libcPrefix); ok {
		return name
	}
	if name, ok := strings.CutPrefix(stored, icuPrefix); ok {
		return name
	}
	if !strings.Contains(stored, "_") {
		return stored
	}
	return libcName.ReplaceAllString(stored, "$1-$2-x-icu")
}
