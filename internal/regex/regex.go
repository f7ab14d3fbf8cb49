package regex

import (
	"sync"
	"sync/atomic"

	"github.com/ssmr/ssmr/internal/pgerror"
)

// Regexp is a compiled regular expression. It may be used by several goroutines.
type Regexp struct {
	// Groups is how many groups it captures.
	Groups int

	root   *node
	size   int
	fold   bool
	prefix string    // of all matches
	idle   sync.Pool // of *search
	// idleBytes is about the most that a search in idle has learned.
	idleBytes atomic.Int64
}

// maxGroups bounds the matches of one call times what each of them captures.
const maxGroups = 1 << 20

// Size is how many instructions the expression is compiled to.
func (re *Regexp) Size() int { return re.size }

// instructionBytes is about the memory of an instruction, with its places in a search.
const instructionBytes = 64

// Bytes is about the memory that the expression takes, with what searches have learned of it.
func (re *Regexp) Bytes() int64 { return instructionBytes*int64(re.size) + re.idleBytes.Load() }

// Matches reports whether a text has a match.
func (re *Regexp) Matches(work Work, s string) (bool, error) {
	m := re.search(work, s)
	defer m.end()
	if re.root.flags&refers != 0 {
		return m.match(0) != nil, m.err
	}
	_, end := m.ahead(0)
	return end >= 0, m.err
}

// First returns the first match: where it and its groups begin and end, -1 for a group that has none; nil for
// no match.
func (re *Regexp) First(work Work, s string) ([]int, error) {
	m := re.search(work, s)
	defer m.end()
	return m.match(0), m.err
}

// All returns the matches that begin at a place or behind it, each behind the one before. An empty one may stand
// where the last one ends.
func (re *Regexp) All(work Work, s string, from int) ([][]int, error) {
	var list [][]int
	m := re.search(work, s)
	defer m.end()
	for from <= len(s) {
		found := m.match(from)
		if found == nil {
			break
		}
		if len(list) == maxGroups/(re.Groups+1) {
			return nil, pgerror.New(pgerror.ProgramLimitExceeded, "regular expression has more than %d matches", len(list))
		}
		if len(list)&1023 == 0 && m.reserve(1024*(re.Groups+3)*16) != nil {
			break
		}
		list = append(list, found)
		if from = found[1]; found[0] == found[1] {
			_, width := m.at(from)
			from += max(width, 1)
		}
	}
	if m.err != nil {
		return nil, m.err
	}
	return list, nil
}
