package catalog

import (
	"cmp"
	"strings"
	"sync"

	"github.com/ssmr/ssmr/internal/sql/expr/collatefn"
	"github.com/ssmr/ssmr/internal/sql/expr/textfn"
)

// Collation is the definition of a collation, or the locale of a database. It never changes.
type Collation struct {
	// ICU is true if the collation was declared with the provider icu rather than libc. See Effective.
	ICU bool `json:"icu,omitempty"`
	// Locale is the locale as it was declared.
	Locale string `json:"locale"`
	// Tag is the result of collatefn.ParseLocale for Locale, or of collatefn.LibcTag. It is empty if the collation orders by bytes.
	Tag string `json:"tag,omitempty"`
	// CType is the locale that decides which characters are letters, and their case. It is empty before format.CaseRules.
	CType string `json:"ctype,omitempty"`
}

// UnicodeLocale is the locale of the C library that orders by bytes and has the letters of Unicode.
const UnicodeLocale = "C.UTF-8"

// CaseRules returns the rules of the collation's letters.
func (c Collation) CaseRules() textfn.CaseRules {
	if c.CType == "" && c.Tag != "" {
		return textfn.UnicodeCase
	}
	return textfn.LocaleCaseRules(cmp.Or(c.CType, c.Locale), c.ICU && c.CType != "")
}

// Effective returns c as users should see it. A locale of libc from before format.LibcCollations has the order of ICU, and a dump
// must say so.
func (c Collation) Effective() Collation {
	if c.ICU || c.Tag == "" || collatefn.IsLibc(c.Tag) {
		return c
	}
	return Collation{ICU: true, Locale: c.Tag, Tag: c.Tag}
}

// SameCollation reports whether two stored names refer to the same predefined collation.
func SameCollation(a, b string) bool { return collatefn.NameOf(a) == collatefn.NameOf(b) }

// NamedCollation is a collation of schema pg_catalog.
type NamedCollation struct {
	Name string
	Collation
}

// predefinedLocales lists the locales that have collations without CREATE COLLATION. Columns store their names, so
// never remove one.
const predefinedLocales = "af-ZA ar-EG ar-SA az-AZ be-BY bg-BG bn-BD bs-BA ca-ES cs-CZ cy-GB da-DK de-AT de-CH de-DE el-GR " +
	"en-AU en-CA en-GB en-IE en-IN en-NZ en-US en-ZA es-AR es-CL es-CO es-ES es-MX et-EE fa-IR fi-FI fo-FO fr-BE fr-CA fr-CH " +
	"fr-FR ga-IE he-IL hi-IN hr-HR hu-HU hy-AM id-ID is-IS it-IT ja-JP kk-KZ ko-KR lt-LT lv-LV mk-MK ms-MY mt-MT nb-NO nl-BE " +
	"nl-NL nn-NO pl-PL pt-BR pt-PT ro-RO ru-RU sk-SK sl-SI sq-AL sr-RS sv-SE ta-IN th-TH tr-TR uk-UA ur-PK vi-VN zh-CN zh-TW"

// LocaleCollations returns the predefined collations of locales, under the names that PostgreSQL gives to the locales
// of ICU and of the C library: "de-x-icu", "de-AT-x-icu", "de_AT" and "de_AT.utf8". The caller must not modify the list.
var LocaleCollations = sync.OnceValue(func() []NamedCollation {
	icu := func(tag string) NamedCollation {
		return NamedCollation{tag + "-x-icu", Collation{ICU: true, Locale: tag, Tag: tag}}
	}
	list, last := []NamedCollation{{"C.utf8", Collation{Locale: "C.utf8"}}, icu("und")}, ""
	for tag := range strings.FieldsSeq(predefinedLocales) {
		language, region, _ := strings.Cut(tag, "-")
		if language != last {
			list, last = append(list, icu(language)), language
		}
		name := language + "_" + region
		libcTag, _ := collatefn.LibcTag(tag) // a reference to an unsupported one is rejected
		libc := Collation{Locale: name + ".utf8", Tag: libcTag}
		list = append(list, icu(tag), NamedCollation{name, libc}, NamedCollation{libc.Locale, libc})
	}
	return list
})

// PredefinedCollation returns the collation of schema pg_catalog with the given name, other than "default".
func PredefinedCollation(name string) (_ Collation, ok bool) {
	switch name {
	case "C", "POSIX":
		return Collation{Locale: name}, true
	case "ucs_basic":
		return Collation{Locale: "C"}, true
	}
	for _, c := range LocaleCollations() {
		if c.Name == name {
			return c.Collation, true
		}
	}
	return Collation{}, false
}

// DefaultCollation returns the collation of the database that the snapshot is restricted to. It orders by bytes and has the
// letters of Unicode unless the database was created with a locale.
func (s *Snapshot) DefaultCollation() Collation {
	if d := s.Definitions.Get(s.Database); d != nil && d.Collation != nil {
		return *d.Collation
	}
	return Collation{Locale: "C", CType: UnicodeLocale}
}
