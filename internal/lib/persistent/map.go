// Package persistent provides a map whose copies share memory. The catalog and the partitions' descriptors use it, so
// that a schema change costs time in proportion to the objects that it changes.
//
// The map is a hash trie with path copying (Bagwell, "Ideal Hash Trees", 2001). Unlike the available libraries, it can
// compare two versions without visiting the parts that they share.
package persistent

import (
	"hash/maphash"
	"iter"
	"slices"
)

// Map is a hash map with value semantics: assigning a Map copies it in constant time, and changing one copy does not
// affect the others. The zero value is empty. Iteration order is unspecified, and an iteration does not see changes
// that are made after it began.
//
// Any number of goroutines may read or copy a Map as long as none changes that variable.
type Map[K comparable, V any] struct {
	root *node[K, V]
	len  int
}

const (
	levelBits = 4
	fanout    = 1 << levelBits
	maxDepth  = 64 / levelBits
	// leafEntries limits the entries of a leaf, unless their hashes are equal.
	leafEntries = 8
)

// node is an immutable branch or leaf of the trie. It is never empty.
type node[K comparable, V any] struct {
	children *[fanout]*node[K, V] // nil in a leaf
	entries  []entry[K, V]
}

type entry[K comparable, V any] struct {
	key   K
	value V
}

// seed is shared by all maps, so that any two can be compared by their structure.
var seed = maphash.MakeSeed()

// childIndex returns the child that holds key in a branch at the given depth.
func childIndex[K comparable](key K, depth int) uint64 {
	return maphash.Comparable(seed, key) >> (depth * levelBits) % fanout
}

// Len returns the number of keys.
func (m Map[K, V]) Len() int { return m.len }

// Get returns the value of a key, or the zero value if the key is absent.
func (m Map[K, V]) Get(key K) V {
	value, _ := m.root.lookup(key, 0)
	return value
}

// Lookup is like Get, but also reports whether the key is present.
func (m Map[K, V]) Lookup(key K) (value V, found bool) { return m.root.lookup(key, 0) }

func (n *node[K, V]) lookup(key K, depth int) (value V, found bool) {
	if n != nil && n.children != nil {
		for hash := maphash.Comparable(seed, key) >> (depth * levelBits); n != nil && n.children != nil; hash >>= levelBits {
			n = n.children[hash%fanout]
		}
	}
	if n != nil {
		for i := range n.entries {
			if n.entries[i].key == key {
				return n.entries[i].value, true
			}
		}
	}
	return value, false
}

// Set adds a key or replaces its value.
func (m *Map[K, V]) Set(key K, value V) {
	root, added := m.root.with(entry[K, V]{key, value}, 0)
	if m.root = root; added {
		m.len++
	}
}

func (n *node[K, V]) with(e entry[K, V], depth int) (next *node[K, V], added bool) {
	if n == nil {
		return &node[K, V]{entries: []entry[K, V]{e}}, true
	}
	if n.children != nil {
		children, i := *n.children, childIndex(e.key, depth)
		children[i], added = children[i].with(e, depth+1)
		return &node[K, V]{children: &children}, added
	}
	if i := n.position(e.key); i >= 0 {
		entries := slices.Clone(n.entries)
		entries[i] = e
		return &node[K, V]{entries: entries}, false
	}
	entries := slices.Concat(n.entries, []entry[K, V]{e})
	if len(entries) <= leafEntries || depth == maxDepth {
		return &node[K, V]{entries: entries}, true
	}
	children := new([fanout]*node[K, V])
	for _, e := range entries {
		i := childIndex(e.key, depth)
		children[i], _ = children[i].with(e, depth+1)
	}
	return &node[K, V]{children: children}, true
}

// position returns the index of a key in a leaf, or -1.
func (n *node[K, V]) position(key K) int {
	return slices.IndexFunc(n.entries, func(e entry[K, V]) bool { return e.key == key })
}

// Delete removes a key if it is present.
func (m *Map[K, V]) Delete(key K) {
	if _, found := m.Lookup(key); found {
		m.root = m.root.without(key, 0)
		m.len--
	}
}

// without returns a copy of n that lacks key, which must be present.
func (n *node[K, V]) without(key K, depth int) *node[K, V] {
	if n.children == nil {
		if len(n.entries) == 1 {
			return nil
		}
		i := n.position(key)
		return &node[K, V]{entries: slices.Concat(n.entries[:i], n.entries[i+1:])}
	}
	children, i := *n.children, childIndex(key, depth)
	if children[i] = children[i].without(key, depth+1); children == [fanout]*node[K, V]{} {
		return nil
	}
	return &node[K, V]{children: &children}
}

// All returns the keys and their values.
func (m Map[K, V]) All() iter.Seq2[K, V] {
	return func(yield func(K, V) bool) { m.root.each(yield) }
}

// Keys returns the keys.
func (m Map[K, V]) Keys() iter.Seq[K] {
	return func(yield func(K) bool) { m.root.each(func(key K, _ V) bool { return yield(key) }) }
}

// Values returns the values.
func (m Map[K, V]) Values() iter.Seq[V] {
	return func(yield func(V) bool) { m.root.each(func(_ K, value V) bool { return yield(value) }) }
}

func (n *node[K, V]) each(yield func(K, V) bool) bool {
	if n == nil {
		return true
	}
	for i := range n.entries {
		if !yield(n.entries[i].key, n.entries[i].value) {
			return false
		}
	}
	if n.children != nil {
		for _, child := range n.children {
			if !child.each(yield) {
				return false
			}
		}
	}
	return true
}

// Diff returns the old and the new value of each key whose value differs between two maps. An absent key has the zero
// value. If both maps are derived from the same one, the cost depends only on the changes since then.
func Diff[K, V comparable](before, after Map[K, V]) iter.Seq2[V, V] {
	return func(yield func(V, V) bool) { diff(before.root, after.root, 0, yield) }
}

func diff[K, V comparable](a, b *node[K, V], depth int, yield func(V, V) bool) bool {
	if a == b {
		return true
	}
	if a != nil && b != nil && a.children != nil && b.children != nil {
		for i := range fanout {
			if !diff(a.children[i], b.children[i], depth+1, yield) {
				return false
			}
		}
		return true
	}
	changedOrRemoved := func(key K, old V) bool {
		now, _ := b.lookup(key, depth)
		return now == old || yield(old, now)
	}
	added := func(key K, now V) bool {
		old, found := a.lookup(key, depth)
		return found || now == old || yield(old, now)
	}
	return a.each(changedOrRemoved) && b.each(added)
}
