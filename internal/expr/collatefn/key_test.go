package collatefn

import (
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// TestOrder pins the order of some locales. If a new version of the library changes it, replicas of different versions
// may disagree about a CHECK constraint.
func TestOrder(t *testing.T) {
	long := strings.Repeat("é", maxCollatedBytes)
	known := &collators{pools: make(map[string]*sync.Pool)}
	for locale, want := range map[string][]string{
		"en_US.UTF-8":     {"", " ", "_a", "-a", "10", "9", "a", "A", "a b", "ab", "Äpfel", "apple", "Apple", long + "B", long + "a", "Émile", "fig", "Zoo"},
		"sv":              {"apple", "Zoo", "Åke", "Äpfel", "öl"},
		"de-u-co-phonebk": {"Mudra", "Müller", "Muffler"},
		"en-u-kn":         {"A2", "a9", "a10", "a100"},
		"es":              {"nz", "ña", "o"},
	} {
		tag, err := ParseLocale(locale)
		if err != nil {
			t.Fatal(err)
		}
		var keys []string
		for _, s := range want {
			key, err := known.key(&sqlfn.Env{}, datum.NewText(s), datum.NewText(tag))
			if back, _ := valueOfKey(key); err != nil || back.Text() != s {
				t.Fatalf("%s: the key of %.20q holds %.20q: %v", locale, s, back.Text(), err)
			}
			keys = append(keys, key.Text())
		}
		for i := 1; i < len(keys); i++ {
			if slices.IsSorted([]string{keys[i], keys[i-1]}) {
				t.Errorf("%s: %.20q does not sort before %.20q", locale, want[i-1], want[i])
			}
		}
	}
}

func TestParseLocale(t *testing.T) {
	for locale, want := range map[string]string{
		"C": "", "C.UTF-8": "", "POSIX": "", "de_AT.utf8": "de-AT", "": "und", "en-u-kn": "en-u-kn-true",
		"not a locale": pgerror.InvalidParameterValue, "de_DE.ISO-8859-1": pgerror.InvalidParameterValue,
		"en-u-ka-shifted": pgerror.FeatureNotSupported, "de@collation=phonebook": pgerror.FeatureNotSupported,
	} {
		got, err := ParseLocale(locale)
		if err != nil {
			got = pgerror.As(err).Code
		}
		if got != want {
			t.Errorf("ParseLocale(%q) = %q, want %q", locale, got, want)
		}
	}
}
