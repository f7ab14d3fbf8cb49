package regex

import (
	"sync"
	"sync/atomic"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// Regexp is a compiled regular expression. It is safe for concurrent use.
type Regexp struct {
	// Groups is the number of capture groups.
	Groups int

	root   *syntaxNode
	size   int
	fold   bool
	prefix string    // literal prefix of every match
	idle   sync.Pool // reusable *searcher values with their cached DFA states
	// idleBytes is roughly the size of the largest DFA cache among the searchers in the pool re.idle.
	idleBytes atomic.Int64
}

// maxTotalCaptures limits the number of matches that All returns, multiplied by the number of spans per match.
const maxTotalCaptures = 1 << 20

// Size returns the number of instructions in the compiled pattern.
func (re *Regexp) Size() int { return re.size }

// instructionBytes is the approximate memory per instruction, including its bookkeeping in a search.
const instructionBytes = 64

// Bytes estimates the memory that re uses, including its cached DFA states.
func (re *Regexp) Bytes() int64 { return instructionBytes*int64(re.size) + re.idleBytes.Load() }

// Matches reports whether s contains a match.
func (re *Regexp) Matches(work Budget, s string) (bool, error) {
	m := re.search(work, s)
	defer m.release()
	if re.root.flags&hasBackrefs != 0 {
		return m.match(0) != nil, m.err
	}
	_, end := m.findEarliestEnd(0)
	return end >= 0, m.err
}

// First returns the start and end offsets of the first match, followed by those of each capture group. The offsets
// are -1 for a group that did not participate. It returns nil if there is no match.
func (re *Regexp) First(work Budget, s string) ([]int, error) {
	m := re.search(work, s)
	defer m.release()
	return m.match(0), m.err
}

// All returns all non-overlapping matches that start at or after offset from, in the format of First. An empty
// match may directly follow the previous match.
func (re *Regexp) All(work Budget, s string, from int) ([][]int, error) {
	var list [][]int
	m := re.search(work, s)
	defer m.release()
	for from <= len(s) {
		found := m.match(from)
		if found == nil {
			break
		}
		if len(list) == maxTotalCaptures/(re.Groups+1) {
			return nil, pgerror.New(pgerror.ProgramLimitExceeded, "regular expression has more than %d matches", len(list))
		}
		if len(list)&1023 == 0 && m.reserve(1024*(re.Groups+3)*16) != nil {
			break
		}
		list = append(list, found)
		if from = found[1]; found[0] == found[1] {
			_, width := m.runeAt(from)
			from += max(width, 1)
		}
	}
	if m.err != nil {
		return nil, m.err
	}
	return list, nil
}
