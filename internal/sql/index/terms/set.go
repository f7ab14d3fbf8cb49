package terms

import (
	"encoding/binary"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/textsearch"
)

// MaxTerms limits the distinct terms of one row in one index.
const MaxTerms = 4096

const (
	// maxSetBytes limits the total size of a row's distinct terms.
	maxSetBytes = 128 << 10
	// maxWork limits the size of a row's terms including duplicates, plus termWork for each term.
	maxWork  = 2 << 20
	termWork = 16
	// keptBytes is the length beyond which a term ends in a hash of the rest.
	keptBytes = 120
	// maxValueBytes and maxNumericBits limit the size of a scalar or an array element.
	maxValueBytes  = 32 << 10
	maxNumericBits = 4096
)

// noElements is the term of an array that is empty or has only NULLs. No key encoding is empty.
const noElements = ""

// Set collects the terms of one row. The zero value is empty.
type Set struct {
	terms       map[string]struct{}
	bytes, work int
}

// Add adds the terms of v, which is the value of the index key at position key. It returns false if the terms exceed a
// limit or cannot be computed. The set is then incomplete.
func (s *Set) Add(key int, c Class, v datum.Datum) bool {
	if v.IsNull() {
		return true
	}
	add := s.adder(key)
	// While a table is rewritten, a value can still have its column's former type.
	if x := c.extension(); x != nil {
		return x.Of(v, add)
	}
	switch c {
	case Scalar:
		term, ok := valueTerm(v)
		return ok && add(term)
	case Range:
		return s.AddScoped(key, "", v)
	case Array:
		return v.Kind() == datum.KindArray && elementTerms(v.Array().Elems, add)
	case JSONB, JSONBPaths:
		return v.Kind() == datum.KindJSONB && jsonTerms(v.Text(), c == JSONB, add)
	case Trigram:
		return (v.Kind() == datum.KindText || v.Kind() == datum.KindCIText) && trigramTerms(v.Text(), add)
	case TextSearch:
		return v.Kind() == datum.KindBytes && lexemeTerms(textsearch.Vector(v.ByteString()), add)
	}
	return true
}

// adder returns a function that adds a term of a key, and reports whether the set is still within its limits.
func (s *Set) adder(key int) func(term string) bool {
	if s.terms == nil {
		s.terms = make(map[string]struct{})
	}
	var buf []byte
	return func(term string) bool {
		buf = appendTerm(buf[:0], key, term)
		if _, has := s.terms[string(buf)]; !has {
			s.terms[string(buf)], s.bytes = struct{}{}, s.bytes+len(buf)
		}
		s.work += len(term) + termWork
		return len(s.terms) <= MaxTerms && s.bytes <= maxSetBytes && s.work <= maxWork
	}
}

// Sorted returns the encoded terms in ascending order. No term is a prefix of another.
func (s *Set) Sorted() []string { return slices.Sorted(maps.Keys(s.terms)) }

// Estimate returns about the largest number of terms that a key of the class has in a row of the given size.
func (c Class) Estimate(rowBytes int) int {
	switch c {
	case None:
		return 0
	case Scalar:
		return 1
	case Range:
		return 2 * maxCells
	case Trigram:
		return rowBytes
	}
	return rowBytes / 4
}

// appendTerm encodes a term of the index key at position key.
func appendTerm(dst []byte, key int, term string) []byte {
	if len(term) > keptBytes {
		term = string(binary.BigEndian.AppendUint64([]byte(term[:keptBytes]), hash(hashSeed, term[keptBytes:])))
	}
	return append(appendPrefix(dst, key, term), 0, 1)
}

func appendPrefix(dst []byte, key int, term string) []byte {
	return datum.AppendKeyPrefix(append(dst, byte(key)), datum.NewByteString(term))
}

const hashSeed = 14695981039346656037

// hash continues a 64-bit FNV-1a hash. Package hash/fnv cannot resume from a sum.
func hash(h uint64, s string) uint64 {
	for i := range len(s) {
		h = (h ^ uint64(s[i])) * 1099511628211
	}
	return h
}

// valueTerm returns the term that equal values share. ok is false if it cannot be computed in the log.
func valueTerm(v datum.Datum) (term string, ok bool) {
	if size, ok := encodableSize(v); !ok || size > maxValueBytes {
		return "", false
	}
	key, err := datum.AppendKey(nil, v, datum.Type{})
	return string(key), err == nil
}

// encodableSize returns the approximate size of v. ok is false if its key encoding is expensive or depends on Unicode
// tables.
func encodableSize(v datum.Datum) (size int, ok bool) {
	switch v.Kind() {
	case datum.KindArray:
		for _, e := range v.Array().Elems {
			n, ok := encodableSize(e)
			if size += n; !ok || size > maxValueBytes {
				return size, false
			}
		}
		return size, true
	case datum.KindNumeric:
		bits := v.Numeric().Coeff.BitLen()
		return 8 + bits/8, bits <= maxNumericBits
	case datum.KindCIText:
		s := v.Text()
		return 1 + len(s), len(s) <= maxValueBytes && !strings.ContainsFunc(s, func(r rune) bool { return r >= utf8.RuneSelf })
	case datum.KindText, datum.KindJSONB:
		return 1 + len(v.Text()), true
	case datum.KindBytes:
		return 1 + len(v.ByteString()), true
	}
	return 8, true
}

// elementTerms passes the terms of an array to add. It stops and returns false if add does, or if an element has no term.
func elementTerms(elems []datum.Datum, add func(string) bool) bool {
	found := false
	for _, e := range elems {
		if e.IsNull() {
			continue
		}
		if term, ok := valueTerm(e); !ok || !add(term) {
			return false
		}
		found = true
	}
	return found || add(noElements)
}
