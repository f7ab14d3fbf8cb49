package collatefn

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"unicode"

	"golang.org/x/text/collate"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// keyDigests has the digest of the sort keys of each version. Never change an entry: indexes store those keys.
var keyDigests = map[string]string{
	"1-23-15.0.0-15.0.0": "13aa824f2e4915c06a48448bf12f0effe2c54ebba9dbb2342a4589939c508be6",
}

var localesWithOptions = []string{"en-US", "fr-CA", "en-u-kn-true", "en-u-kb-true", "en-u-ks-level1", "en-u-ks-level2", "en-u-ks-level4",
	"en-u-ks-identic", "en-u-kc-true", "de-u-co-phonebk-kc-true-ks-level1"}

func storedKey(t *testing.T, c *collators, s, locale string) []byte {
	return keyOfVersion(t, c, s, locale, Version())
}

func keyOfVersion(t *testing.T, c *collators, s, locale, version string) []byte {
	key, err := c.indexKey(&sqlfn.Env{}, datum.NewText(s), datum.NewText(locale), datum.NewText(version))
	if err != nil {
		t.Fatal(err)
	}
	return key.Bytes()
}

// TestVersionPinsKeys covers all characters of the first three planes in the root locale. In each other locale, it covers the
// alphabets, a sample of the ideographs, and pairs of letters, which may be contractions.
func TestVersionPinsKeys(t *testing.T) {
	known, digest := &collators{pools: make(map[string]*sync.Pool)}, sha256.New()
	characters := func(from, to, step rune) (text []rune) {
		for r := from; r < to; r += step {
			text = append(text, r)
		}
		return text
	}
	add := func(locale string, text []rune) {
		for i := 0; i < len(text); i += 16 {
			digest.Write(storedKey(t, known, string(text[i:min(i+16, len(text))]), locale))
		}
	}
	add("und", characters(1, 0x30000, 1))
	text := append(characters(1, 0x2000, 1), characters(0x2000, 0x10000, 31)...)
	for _, a := range characters('a', 'z'+1, 1) {
		for _, b := range append(characters('a', 'z'+1, 1), 0x301, 0x308, 0x30a) {
			text = append(text, a, b, unicode.ToUpper(a), b)
		}
	}
	for _, tag := range collate.Supported() {
		add(tag.String(), text)
	}
	for _, locale := range localesWithOptions {
		add(locale, text)
	}
	switch got, want := fmt.Sprintf("%x", digest.Sum(nil)), keyDigests[Version()]; {
	case want == "":
		t.Errorf("version %s is new: add its digest %s to keyDigests, and tell users to run REINDEX", Version(), got)
	case got != want:
		t.Errorf("the sort keys of version %s have the digest %s, want %s: raise revision", Version(), got, want)
	}
}

// libcDigests is like keyDigests, for the locales of libc.
var libcDigests = map[string]string{
	"1-23-15.0.0-15.0.0": "4f8ba3084c646459c794969ac06674eefcf836e01170ee520c579cc854f21b85",
}

// TestVersionPinsLibcKeys covers the first two planes in the common order, and the alphabets in the other locales.
func TestVersionPinsLibcKeys(t *testing.T) {
	known, digest := &collators{pools: make(map[string]*sync.Pool)}, sha256.New()
	add := func(name string, end rune) {
		if !strings.Contains(name, "-") {
			name += "-XX"
		}
		for r := rune(1); r < end; r += 4 {
			digest.Write(storedKey(t, known, string([]rune{r, r + 1, r + 2, r + 3, '1', '-', 'a'}), name+libcSuffix))
		}
		digest.Write(storedKey(t, known, "aa Ch dŽ LJ nj dh gj ll rr sh th xh zh", name+libcSuffix))
	}
	add("en-US", 0x20000)
	for _, names := range slices.Sorted(maps.Keys(ownOrders)) {
		for name := range strings.FieldsSeq(names) {
			add(name, 0x500)
		}
	}
	if got, want := fmt.Sprintf("%x", digest.Sum(nil)), libcDigests[Version()]; got != want {
		t.Errorf("the keys of version %s have the digest %s, want %q: raise revision, or add the new version to libcDigests", Version(), got, want)
	}
}

func TestIndexKeysHaveOrderOfSortKeys(t *testing.T) {
	const seed = 1
	rnd, known := rand.New(rand.NewPCG(seed, seed)), &collators{pools: make(map[string]*sync.Pool)}
	alphabet := []rune("\x01001 -aAásß\u0301\u0323\u200d中😀")
	for _, locale := range append([]string{"en-US" + libcSuffix, "es-ES" + libcSuffix, "da-DK" + libcSuffix}, localesWithOptions...) {
		for range 10000 {
			var texts, keys [2]string
			for i := range texts {
				for range rnd.IntN(4) {
					texts[i] += string(alphabet[rnd.IntN(len(alphabet))])
				}
				key, _ := known.key(&sqlfn.Env{}, datum.NewText(texts[i]), datum.NewText(locale))
				keys[i] = key.Text()
			}
			for _, v := range []string{Version(), PackedVersion()} {
				got := bytes.Compare(keyOfVersion(t, known, texts[0], locale, v), keyOfVersion(t, known, texts[1], locale, v))
				if want := strings.Compare(keys[0], keys[1]); got != want {
					t.Fatalf("seed %d, %s, version %s: the index keys of %q compare as %d, want %d", seed, locale, v, texts, got, want)
				}
			}
		}
	}
}

func TestOtherVersionIsRejected(t *testing.T) {
	if _, err := localeOfVersion(datum.NewText("en"), datum.NewText("other")); !pgerror.HasCode(err, pgerror.ObjectNotInPrerequisiteState) {
		t.Errorf("collation_locale of another version: got %v, want 55000", err)
	}
}
