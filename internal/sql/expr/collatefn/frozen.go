package collatefn

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
	"golang.org/x/text/unicode/rangetable"
)

// FrozenVersion identifies the index keys that replicas compute while they apply the log. Every later binary must compute the same
// keys. They are those of PackedVersion, but exist only for strings of characters from frozenUnicode. A later version of Unicode
// changes the weights of the characters that it adds.
const FrozenVersion = "frozen-1"

const frozenUnicode = "15.0.0"

// MaxFrozenBytes is the length of the prefix of a string on which its frozen key depends.
const MaxFrozenBytes = shortBytes

var frozenCharacters = rangetable.Assigned(frozenUnicode)

// FrozenKeys computes the keys of FrozenVersion for one locale. It is safe for concurrent use.
type FrozenKeys struct{ weighers *sync.Pool }

// frozenCollators is shared, because a collator is costly to create, and each change of a table prepares its indexes again.
var frozenCollators = collators{pools: make(map[string]*sync.Pool)}

// NewFrozenKeys takes a result of ParseLocale or LibcTag.
func NewFrozenKeys(locale string) *FrozenKeys { return &FrozenKeys{frozenCollators.pool(locale)} }

// Key returns the result of collation_index_key for s. ok is false if s has a character that is not frozen, or if the key depends
// on more than MaxFrozenBytes of s.
func (f *FrozenKeys) Key(s string) (_ []byte, ok bool) {
	prefix := shortPrefix(s)
	if strings.ContainsFunc(prefix, func(r rune) bool { return r >= utf8.RuneSelf && !unicode.Is(frozenCharacters, r) }) {
		return nil, false
	}
	one := f.weighers.Get().(weigher)
	defer f.weighers.Put(one)
	weights := one.weights(prefix)
	if len(prefix) < len(s) && !fillsKey(weights) {
		return nil, false
	}
	return indexKeyOf(weights, s, true), true
}

// CheckFrozenKeys fails if this binary would compute other frozen keys than earlier ones. The Go release selects the Unicode tables,
// and Unicode does not promise to keep all properties of existing characters. The check is free if the tables are frozenUnicode.
func CheckFrozenKeys() error {
	if unicode.Version == frozenUnicode && norm.Version == frozenUnicode || digestFrozenKeys() == frozenDigest {
		return nil
	}
	return fmt.Errorf("this binary has Unicode %s, which changes the sort keys of stored indexes; build it with the Go release that go.mod names", unicode.Version)
}

// frozenDigest must never change.
const frozenDigest = "def43be855448038d42567024cc4d34699c446b4cf93ad19fac86be184acda17"

// digestFrozenKeys covers every frozen character, in one locale for each set of Unicode properties that a collator consults.
func digestFrozenKeys() string {
	var all []rune
	rangetable.Visit(frozenCharacters, func(r rune) {
		if !unicode.In(r, unicode.Co, unicode.Cs) {
			all = append(all, r)
		}
	})
	digest := sha256.New()
	for _, locale := range []string{"und-u-kn-true", "fr-CA" + libcSuffix, "uk-UA" + libcSuffix} {
		one := newWeigher(locale)
		for text := range slices.Chunk(all, 16) {
			digest.Write(one.weights(string(text)))
		}
	}
	return hex.EncodeToString(digest.Sum(nil))
}
