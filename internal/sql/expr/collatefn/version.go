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

// revision must be raised if sort keys change although the versions of the tables do not. TestVersionPinsKeys fails then.
const revision = "1"

// version is a variable only so that a test can link a server with another value.
var version = revision + "-" + collate.CLDRVersion + "-" + norm.Version + "-" + unicode.Version

// Version identifies the sort keys that this binary computes. Keys of different versions must not be compared.
func Version() string { return version }

// PackedVersion identifies index keys that have the order of Version, but are about half as long.
func PackedVersion() string { return version + packedSuffix }

const packedSuffix = "-packed"

// Computes reports whether this binary computes the index keys of the given version.
func Computes(wanted string) bool { return strings.TrimSuffix(wanted, packedSuffix) == version }

// MaxIndexKeyBytes is the length at which collation_index_key truncates its result. It must be at least index.MaxBytes,
// so that the entry of a truncated key is recognized as truncated.
const MaxIndexKeyBytes = 1024

// indexKey implements collation_index_key. Two zero bytes end the weights, because they sort before every weight.
func (c *collators) indexKey(env *sqlfn.Env, v, locale, wanted datum.Datum) (datum.Datum, error) {
	if !Computes(wanted.Text()) {
		return datum.NewBytes([]byte{}), nil
	}
	collated, err := c.decisivePrefix(env, v, locale)
	if err != nil {
		return datum.Datum{}, err
	}
	var key []byte
	err = c.withWeights(env, collated, locale, func(weights []byte) {
		weights = append(weights, 0, 0)
		if wanted.Text() != version {
			weights = appendPacked(make([]byte, 0, 256), weights)
		}
		key = make([]byte, min(len(weights)+len(v.Text()), MaxIndexKeyBytes))
		end := copy(key, weights)
		copy(key[end:], v.Text())
	})
	return datum.NewBytes(key), err
}

// decisivePrefix returns a prefix of the string v that has the same truncated index key. That is all of v, unless the primary
// weights of its beginning fill the key.
func (c *collators) decisivePrefix(env *sqlfn.Env, v, locale datum.Datum) (datum.Datum, error) {
	s, n := v.Text(), shortBytes
	if len(s) <= n {
		return v, nil
	}
	for n > 0 && !utf8.RuneStart(s[n]) {
		n--
	}
	prefix := withText(v, s[:n])
	err := c.withWeights(env, prefix, locale, func(weights []byte) {
		primary, _, _ := bytes.Cut(weights, []byte{0, 0})
		if len(appendPacked(nil, primary)) >= 2*MaxIndexKeyBytes && len(primary) >= 2*MaxIndexKeyBytes {
			v = prefix
		}
	})
	return v, err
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
