package collatefn

import (
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// TestOrder pins the order of some locales. If a new version of the library changes it, stored rows may no longer
// satisfy a CHECK constraint or the predicate of an index.
func TestOrder(t *testing.T) {
	long := strings.Repeat("é", shortBytes)
	known := &collators{pools: make(map[string]*sync.Pool)}
	for locale, want := range map[string][]string{
		"en_US.UTF-8":        {"", " ", "_a", "-a", "10", "9", "a", "A", "a b", "ab", "Äpfel", "apple", "Apple", long + "a", long + "B", "Émile", "fig", "Zoo"},
		"en-US" + libcSuffix: {"", " ", "-", "_", "$", "10", "1-a", "1a", "9", "-a", "_a", "a", "a-", "A", "Dean", "de la Cruz", "Delgado", "Émile", "usera", "user_b"},
		"sv":                 {"apple", "Zoo", "Åke", "Äpfel", "öl"},
		"de-u-co-phonebk":    {"Mudra", "Müller", "Muffler"},
		"en-u-kn":            {"A2", "a9", "a10", "a100"},
		"es":                 {"nz", "ña", "o"},
	} {
		name, isLibc := strings.CutSuffix(locale, libcSuffix)
		tag, err := ParseLocale(name)
		if isLibc {
			tag, err = LibcTag(tag)
		}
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

// TestIndexKeysOfLongStrings checks that a truncated index key is a prefix of the whole string's.
func TestIndexKeysOfLongStrings(t *testing.T) {
	known := &collators{pools: make(map[string]*sync.Pool)}
	for _, name := range []string{"en-US", "en-US" + libcSuffix, "de-u-ks-level1"} {
		for _, start := range []string{"é", "-", "\x01", "中"} {
			v, locale := datum.NewText("a"+strings.Repeat(start, shortBytes)+strings.Repeat("z", 600)), datum.NewText(name)
			var want string
			if err := known.withWeights(&sqlfn.Env{}, v, locale, func(w []byte) { want = string(w[:MaxIndexKeyBytes]) }); err != nil {
				t.Fatal(err)
			}
			if got, err := known.indexKey(&sqlfn.Env{}, v, locale, datum.NewText(Version())); err != nil || got.ByteString() != want {
				t.Errorf("%s: a string of %q has another index key than its weights; error %v", name, start, err)
			}
		}
	}
	_, err := known.key(&sqlfn.Env{}, datum.NewText(strings.Repeat("a", maxCollatedBytes+1)), datum.NewText("en-US"))
	if !pgerror.HasCode(err, pgerror.ProgramLimitExceeded) {
		t.Errorf("a string above the limit: got %v, want 54000", err)
	}
}

// TestArbitraryStrings checks that the library accepts any string under every option, and that keys do not depend on
// earlier calls of a collator.
func TestArbitraryStrings(t *testing.T) {
	const seed = 1
	rnd, known := rand.New(rand.NewPCG(seed, seed)), &collators{pools: make(map[string]*sync.Pool)}
	alphabet := []rune("0019٠٩０ -aAchCHlLåßǆ·\u0301\u0308\u0323\u0f71\u0f72\u0fb2\u200d\ufdfa\uffffเกः가ᄀー中😀\U0010ffff")
	for _, locale := range []string{"und", "cs", "da", "hu", "ja", "ko", "th", "zh", "fr-CA", "en-u-kn-true", "de-u-co-phonebk-kc-true-ks-level1",
		"en-US" + libcSuffix, "cs-CZ" + libcSuffix, "es-ES" + libcSuffix, "fr-CA" + libcSuffix} {
		for range 2000 {
			runes := make([]rune, rnd.IntN(40))
			from := rnd.IntN(len(alphabet))
			for i := range runes {
				runes[i] = alphabet[(from+rnd.IntN(1+rnd.IntN(len(alphabet))))%len(alphabet)]
			}
			s := string(runes)
			key, err := known.key(&sqlfn.Env{}, datum.NewText(s), datum.NewText(locale))
			again, _ := known.key(&sqlfn.Env{}, datum.NewText(s), datum.NewText(locale))
			if err != nil || key.Text() != again.Text() {
				t.Fatalf("seed %d, %s: %q has the keys %q and %q: %v", seed, locale, s, key.Text(), again.Text(), err)
			}
		}
	}
}

func TestParseLocale(t *testing.T) {
	for locale, want := range map[string]string{
		"C": "", "C.UTF-8": "", "POSIX": "", "de_AT.utf8": "de-AT", "": "und", "en-u-kn": "en-u-kn-true",
		"not a locale": pgerror.InvalidParameterValue, "en-US-x-libc": pgerror.InvalidParameterValue, "de_DE.ISO-8859-1": pgerror.InvalidParameterValue,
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
