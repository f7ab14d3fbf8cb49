package operator

import (
	"math/bits"
	"sort"
)

// peerGroups records which rows of a window partition are peers, meaning consecutive rows that are equal under the
// window's ORDER BY. It has one bit for each row, set if the row starts a peer group.
type peerGroups struct {
	rows   int
	groups int
	words  []uint64
	before []int // number of groups that start before each word
	// found and at cache the last argument and result of start, since most rows are in the same group as the
	// previous row.
	found, at int
}

// add appends a row. begins is true if the row starts a new peer group.
func (p *peerGroups) add(begins bool) {
	if p.rows%64 == 0 {
		p.words, p.before = append(p.words, 0), append(p.before, p.groups)
	}
	if begins {
		p.words[len(p.words)-1] |= 1 << (p.rows % 64)
		p.groups++
	}
	p.rows++
}

// of returns the index of the row's peer group.
func (p *peerGroups) of(row int) int {
	return p.before[row/64] + bits.OnesCount64(p.words[row/64]<<(63-row%64)) - 1
}

// start returns the index of a peer group's first row. For a group past the last one, it returns the number of
// rows.
func (p *peerGroups) start(group int) int {
	switch {
	case group >= p.groups:
		return p.rows
	case group == p.found:
		return p.at
	}
	word := sort.Search(len(p.before), func(i int) bool { return p.before[i] > group }) - 1
	left := p.words[word]
	for range group - p.before[word] {
		left &= left - 1
	}
	p.found, p.at = group, word*64+bits.TrailingZeros64(left)
	return p.at
}
