package catalog

import (
	"strings"

	"github.com/ssmr/ssmr/internal/expr/collatefn"
)

// Collation is the definition of a collation, or the locale of a database. It never changes.
type Collation struct {
	// ICU is true if the collation was declared with the provider icu rather than libc. It affects only the catalogs.
	ICU bool `json:"icu,omitempty"`
	// Locale is the locale as it was declared.
	Locale string `json:"locale"`
	// Tag is the result of collatefn.ParseLocale for Locale. It is empty if the collation orders by bytes.
	Tag string `json:"tag,omitempty"`
}

// PredefinedCollation returns the collation of schema pg_catalog with the given name, other than "default". These are
// C, POSIX, ucs_basic, and the names that PostgreSQL gives to the locales of ICU and of the C library, such as
// "de-AT-x-icu" and "de_AT.utf8".
func PredefinedCollation(name string) (_ Collation, ok bool) {
	switch name {
	case "C", "POSIX", "C.utf8", "C.UTF-8":
		return Collation{Locale: name}, true
	case "ucs_basic":
		return Collation{Locale: "C"}, true
	}
	locale, icu := strings.CutSuffix(name, "-x-icu")
	tag, err := collatefn.ParseLocale(locale)
	if err != nil || tag == "" || strings.Contains(tag, "-u-") {
		return Collation{}, false
	}
	if icu {
		return Collation{ICU: true, Locale: locale, Tag: tag}, tag == locale
	}
	base, _, _ := strings.Cut(locale, ".")
	return Collation{Locale: locale, Tag: tag}, strings.Count(base, "_") == 1 && base == strings.ReplaceAll(tag, "-", "_")
}

// DefaultCollation returns the collation of the database that the snapshot is restricted to. It is C unless the
// database was created with a locale.
func (s *Snapshot) DefaultCollation() Collation {
	if d := s.Definitions[s.Database]; d != nil && d.Collation != nil {
		return *d.Collation
	}
	return Collation{Locale: "C"}
}
