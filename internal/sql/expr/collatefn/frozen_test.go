package collatefn

import (
	"bytes"
	"strings"
	"sync"
	"testing"
	"unicode/utf8"
)

// If this test fails, do not change the digest: replicas derive the entries of existing indexes from these keys.
func TestFrozenKeysNeverChange(t *testing.T) {
	if got := digestFrozenKeys(); got != frozenDigest {
		t.Errorf("the frozen keys have the digest %s, want %s", got, frozenDigest)
	}
}

func TestStringsWithoutFrozenKey(t *testing.T) {
	keys := NewFrozenKeys("en-US" + libcSuffix)
	for s, want := range map[string]bool{
		"":                                    true,
		"Zoë 中😀":                              true,
		strings.Repeat("é", MaxFrozenBytes):   true,
		strings.Repeat("-", MaxFrozenBytes):   true,
		strings.Repeat("-", MaxFrozenBytes+1): false, // a letter could follow
		"a\U0001FAE9":                         false, // of Unicode 16
	} {
		if _, got := keys.Key(s); got != want {
			t.Errorf("%.20q of %d bytes has a key: %t, want %t", s, len(s), got, want)
		}
	}
}

// FuzzFrozenKey compares the keys of index entries with those that queries compute for their bounds.
func FuzzFrozenKey(f *testing.F) {
	for _, s := range []string{"", "de Vries", "1-a", "ǅß中😀", strings.Repeat("aé", MaxFrozenBytes)} {
		f.Add(s)
	}
	known := &collators{pools: make(map[string]*sync.Pool)}
	f.Fuzz(func(t *testing.T, s string) {
		for _, locale := range []string{"en-US", "en-u-kn-true", "da-DK" + libcSuffix} {
			if got, ok := NewFrozenKeys(locale).Key(s); ok && utf8.ValidString(s) {
				if want := keyOfVersion(t, known, s, locale, FrozenVersion); !bytes.Equal(got, want) {
					t.Errorf("%.20q has the key %x in %s, want %x", s, got, locale, want)
				}
			}
		}
	})
}
