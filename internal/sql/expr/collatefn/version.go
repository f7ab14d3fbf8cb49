package collatefn

import (
	"bytes"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/collate"
	"golang.org/x/text/unicode/norm"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// revision must be raised if sort keys change although the versions of the tables do not. TestVersionPinsKeys fails then. The keys
// of FrozenVersion must not change at all.
const revision = "1"

// version is a variable only so that a test can link a server with another value.
var version = revision + "-" + collate.CLDRVersion + "-" + norm.Version + "-" + unicode.Version

// Version identifies the sort keys that this binary computes. Keys of different versions must not be compared.
func Version() string { return version }

// PackedVersion identifies index keys that have the order of Version, but are about half as long.
func PackedVersion() string { return version + packedSuffix }

const packedSuffix = "-packed"

// Computes reports whether this binary computes the index keys of the given version.
func Computes(wanted string) bool {
	return wanted == FrozenVersion || strings.TrimSuffix(wanted, packedSuffix) == version
}

// MaxIndexKeyBytes is the length at which collation_index_key truncates its result. It must be at least index.MaxBytes,
// so that the entry of a truncated key is recognized as truncated.
const MaxIndexKeyBytes = 1024

// indexKey implements collation_index_key.
func (c *collators) indexKey(env *sqlfn.Env, v, locale, wanted datum.Datum) (datum.Datum, error) {
	if !Computes(wanted.Text()) {
		return datum.NewBytes([]byte{}), nil
	}
	collated, err := c.decisivePrefix(env, v, locale)
	if err != nil {
		return datum.Datum{}, err
	}
	var key []byte
	err = c.withWeights(env, collated, locale, func(weights []byte) { key = indexKeyOf(weights, v.Text(), wanted.Text() != version) })
	return datum.NewBytes(key), err
}

// indexKeyOf joins the weights of s with s itself. Two zero bytes end the weights, because they sort before every weight.
func indexKeyOf(weights []byte, s string, packed bool) []byte {
	weights = append(weights, 0, 0)
	if packed {
		weights = appendPacked(make([]byte, 0, 256), weights)
	}
	key := make([]byte, min(len(weights)+len(s), MaxIndexKeyBytes))
	end := copy(key, weights)
	copy(key[end:], s)
	return key
}

// decisivePrefix returns a prefix of the string v that has the same truncated index key. That is all of v, unless the primary
// weights of its beginning fill the key.
func (c *collators) decisivePrefix(env *sqlfn.Env, v, locale datum.Datum) (datum.Datum, error) {
	if len(v.Text()) <= shortBytes {
		return v, nil
	}
	prefix := withText(v, shortPrefix(v.Text()))
	err := c.withWeights(env, prefix, locale, func(weights []byte) {
		if fillsKey(weights) {
			v = prefix
		}
	})
	return v, err
}

// shortPrefix returns the whole characters in the first shortBytes of s.
func shortPrefix(s string) string {
	n := min(len(s), shortBytes)
	for n > 0 && n < len(s) && !utf8.RuneStart(s[n]) {
		n--
	}
	return s[:n]
}

// fillsKey reports whether the primary weights alone are far longer than an index key.
func fillsKey(weights []byte) bool {
	primary, _, _ := bytes.Cut(weights, []byte{0, 0})
	return len(appendPacked(nil, primary)) >= 2*MaxIndexKeyBytes && len(primary) >= 2*MaxIndexKeyBytes
}

// localeOfVersion implements collation_locale.
func localeOfVersion(locale, wanted datum.Datum) (datum.Datum, error) {
	if wanted.Text() != version {
		return datum.Datum{}, pgerror.New(pgerror.ObjectNotInPrerequisiteState, "nodes have different collation versions").
			WithDetail("The statement was planned with version %s, but a node that stores its rows has version %s.", wanted.Text(), version).
			WithHint("Run the same build of the server on all nodes.")
	}
	return locale, nil
}
