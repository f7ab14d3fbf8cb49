package terms

import (
	"encoding/binary"
	"strings"
)

// maxDocumentBytes limits the size of a jsonb value that is split into terms.
const maxDocumentBytes = 256 << 10

// pathTerm returns the term of a scalar, given the hash of the object keys that lead to it.
func pathTerm(path uint64, scalar string) string {
	return string(binary.BigEndian.AppendUint64([]byte{'p'}, hash(path, scalar)))
}

// keyTerm returns the term of a quoted string that the operator ? finds.
func keyTerm(quoted string) string { return "k" + quoted }

// jsonTerms passes the terms of a normalized jsonb text to add, in one pass. Each scalar has a term. Arrays are not part
// of its path, because containment ignores positions. If keys is true, the top-level keys and strings have terms too.
func jsonTerms(s string, keys bool, add func(string) bool) bool {
	if len(s) > maxDocumentBytes {
		return false
	}
	topLevel := 1 // the depth at which ? finds a string that is not a key
	if strings.HasPrefix(s, "{") {
		topLevel = 0
	}
	path := uint64(hashSeed)
	var open []uint64 // the paths of the enclosing objects and arrays
	for s != "" {
		n := 1
		switch s[0] {
		case ' ', ',', ':':
		case '{', '[':
			open = append(open, path)
		case '}', ']':
			if len(open) == 0 {
				return false
			}
			path, open = open[len(open)-1], open[:len(open)-1]
		case '"':
			n = quotedLen(s)
			isKey := len(open) > 0 && strings.HasPrefix(s[n:], ":")
			if isKey {
				path = hash(open[len(open)-1], s[:n+1])
			} else if !add(pathTerm(path, s[:n])) {
				return false
			}
			if keys && (isKey && len(open) == 1 || len(open) <= topLevel) && !add(keyTerm(s[:n])) {
				return false
			}
		default:
			if n = strings.IndexAny(s, ",]} "); n < 0 {
				n = len(s)
			}
			scalar := s[:n]
			if strings.Contains(scalar, ".") { // equal numbers differ only in trailing zeros
				scalar = strings.TrimSuffix(strings.TrimRight(scalar, "0"), ".")
			}
			if !add(pathTerm(path, scalar)) {
				return false
			}
		}
		s = s[n:]
	}
	return true
}

// quotedLen returns the length of the JSON string at the start of s, including its quotes.
func quotedLen(s string) int {
	for i := 1; i < len(s); i++ {
		switch s[i] {
		case '\\':
			i++
		case '"':
			return i + 1
		}
	}
	return len(s)
}
