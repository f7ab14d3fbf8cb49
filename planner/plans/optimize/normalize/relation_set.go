package normalize

import (
	"math/bits"
	"slices"
)

// RelationSet is a bit set of a query's relations, indexed by leaf number.
type RelationSet []uint64

func (s RelationSet) Has(i int) bool { return i>>6 < len(s) && s[i>>6]&(1<<(i&63)) != 0 }

func (s *RelationSet) Add(i int) {
	for i>>6 >= len(*s) {
		*s = append(*s, 0)
	}
	(*s)[i>>6] |= 1 << (i & 63)
}

func (s *RelationSet) AddAll(t RelationSet) {
	for len(*s) < len(t) {
		*s = append(*s, 0)
	}
	for i, w := range t {
		(*s)[i] |= w
	}
}

func (s RelationSet) SubsetOf(t RelationSet) bool {
	for i, w := range s {
		if w == 0 {
			continue
		}
		if i >= len(t) || w&^t[i] != 0 {
			return false
		}
	}
	return true
}

func (s RelationSet) Overlaps(t RelationSet) bool {
	for i := range min(len(s), len(t)) {
		if s[i]&t[i] != 0 {
			return true
		}
	}
	return false
}

// Without returns the relations of s that are not in t.
func (s RelationSet) Without(t RelationSet) RelationSet {
	out := slices.Clone(s)
	for i := range min(len(s), len(t)) {
		out[i] &^= t[i]
	}
	return out
}

// First returns the lowest number in the set, or -1 if the set is empty.
func (s RelationSet) First() int {
	for i, w := range s {
		if w != 0 {
			return i<<6 + bits.TrailingZeros64(w)
		}
	}
	return -1
}

func (s RelationSet) Empty() bool { return !s.Overlaps(s) }

// Each calls yield for each relation of the set.
func (s RelationSet) Each(yield func(int) bool) {
	for i, w := range s {
		for ; w != 0; w &= w - 1 {
			if !yield(i<<6 + bits.TrailingZeros64(w)) {
				return
			}
		}
	}
}
