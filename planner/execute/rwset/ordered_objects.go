package rwset

import (
	"iter"
	"slices"
	"sort"
	"strings"
)

// orderedObjects maps keys to objects, in key order. It is a two-level tree, so an update shifts the entries of only
// one leaf. The zero value is empty.
type orderedObjects struct {
	leaves [][]keyedObject // none is empty
}

type keyedObject struct {
	key string
	*TrackedObject
}

// maxLeaf is the size above which a leaf is split.
const maxLeaf = 128

// keyRange is the range [from, to) of keys. An empty to means that there is no upper bound.
type keyRange struct{ from, to string }

func (r keyRange) intersect(o keyRange) keyRange {
	if r.to == "" || o.to != "" && o.to < r.to {
		r.to = o.to
	}
	return keyRange{max(r.from, o.from), r.to}
}

// search returns the position of the first entry whose key is at least key. It may be the end of the last leaf.
// There must be a leaf.
func (m *orderedObjects) search(key string) (leaf, at int, found bool) {
	leaf = sort.Search(len(m.leaves)-1, func(i int) bool { return m.leaves[i][len(m.leaves[i])-1].key >= key })
	at, found = slices.BinarySearchFunc(m.leaves[leaf], key, func(e keyedObject, key string) int { return strings.Compare(e.key, key) })
	return leaf, at, found
}

// insert adds a key that is not in the map.
func (m *orderedObjects) insert(key string, o *TrackedObject) {
	if len(m.leaves) == 0 {
		m.leaves = [][]keyedObject{{{key, o}}}
		return
	}
	leaf, at, _ := m.search(key)
	l := slices.Insert(m.leaves[leaf], at, keyedObject{key, o})
	if m.leaves[leaf] = l; len(l) > maxLeaf {
		m.leaves = slices.Replace(m.leaves, leaf, leaf+1, slices.Clone(l[:maxLeaf/2]), slices.Clone(l[maxLeaf/2:]))
	}
}

// remove removes a key that is in the map.
func (m *orderedObjects) remove(key string) {
	leaf, at, _ := m.search(key)
	if m.leaves[leaf] = slices.Delete(m.leaves[leaf], at, at+1); len(m.leaves[leaf]) == 0 {
		m.leaves = slices.Delete(m.leaves, leaf, leaf+1)
	}
}

// in yields the entries in a range, in ascending or descending order. The map must not change during the iteration.
func (m *orderedObjects) in(r keyRange, reverse bool) iter.Seq[keyedObject] {
	return func(yield func(keyedObject) bool) {
		switch {
		case len(m.leaves) == 0:
		case reverse:
			m.descend(r, yield)
		default:
			m.ascend(r, yield)
		}
	}
}

func (m *orderedObjects) ascend(r keyRange, yield func(keyedObject) bool) {
	for leaf, at, _ := m.search(r.from); leaf < len(m.leaves); leaf, at = leaf+1, 0 {
		for _, e := range m.leaves[leaf][at:] {
			if r.to != "" && e.key >= r.to || !yield(e) {
				return
			}
		}
	}
}

func (m *orderedObjects) descend(r keyRange, yield func(keyedObject) bool) {
	leaf, end := len(m.leaves)-1, maxLeaf
	if r.to != "" {
		leaf, end, _ = m.search(r.to)
	}
	for ; leaf >= 0; leaf, end = leaf-1, maxLeaf {
		for _, e := range slices.Backward(m.leaves[leaf][:min(end, len(m.leaves[leaf]))]) {
			if e.key < r.from || !yield(e) {
				return
			}
		}
	}
}
