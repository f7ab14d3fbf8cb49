package generational

import "iter"

// Map is a cache with keys of type K and values of type V. It is not safe for concurrent modification.
type Map[K ~string, V any] struct {
	maxBytes, maxEntries int
	size                 func(K, V) int

	young, old map[K]V
	bytes      int // total size of the young generation
	oldBytes   int // upper bound for the size of the old generation
}

// New returns a Map in which each generation holds at most maxEntries entries with a total size of maxBytes. The
// caller must not put a larger entry.
func New[K ~string, V any](maxBytes, maxEntries int, size func(K, V) int) Map[K, V] {
	return Map[K, V]{maxBytes: maxBytes, maxEntries: maxEntries, size: size, young: make(map[K]V)}
}

// Get returns the value of key. The result old is true if the entry is in the old generation. The caller must then
// Put it again to keep it from being evicted.
func (m *Map[K, V]) Get(key K) (value V, found, old bool) {
	if value, found = m.young[key]; found {
		return value, true, false
	}
	value, found = m.old[key]
	return value, found, found
}

// GetBytes is like Get, but saves the conversion of the key to a string.
func (m *Map[K, V]) GetBytes(key []byte) (value V, found, old bool) {
	if value, found = m.young[K(key)]; found {
		return value, true, false
	}
	value, found = m.old[K(key)]
	return value, found, found
}

// Put adds or replaces an entry.
func (m *Map[K, V]) Put(key K, value V) {
	size := m.size(key, value)
	if m.full(size) {
		m.oldBytes = m.bytes
		m.old, m.young, m.bytes = m.young, make(map[K]V, len(m.young)), 0
	}
	if was, found := m.young[key]; found {
		m.bytes -= m.size(key, was)
	}
	m.young[key] = value
	m.bytes += size
}

func (m *Map[K, V]) full(size int) bool {
	return len(m.young) >= m.maxEntries || m.bytes+size > m.maxBytes
}

// WouldEvict reports whether Put would drop other entries.
func (m *Map[K, V]) WouldEvict(key K, value V) bool {
	return len(m.old) > 0 && m.full(m.size(key, value))
}

// Delete removes an entry if it exists.
func (m *Map[K, V]) Delete(key K) {
	if was, found := m.young[key]; found {
		m.bytes -= m.size(key, was)
		delete(m.young, key)
	}
	delete(m.old, key)
}

// Resize changes the size limit of a generation, and drops the generations that exceed it.
func (m *Map[K, V]) Resize(maxBytes int) {
	switch m.maxBytes = maxBytes; {
	case m.bytes > maxBytes: // the old generation may have outdated values for the young one's keys
		m.young, m.old, m.bytes = make(map[K]V), nil, 0
	case m.oldBytes > maxBytes:
		m.old = nil
	}
}

// Clear removes all entries.
func (m *Map[K, V]) Clear() {
	clear(m.young)
	m.old, m.bytes = nil, 0
}

// All iterates over the entries that occupy memory. A key that is in both generations occurs twice.
func (m *Map[K, V]) All() iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		for _, generation := range []map[K]V{m.young, m.old} {
			for key, value := range generation {
				if !yield(key, value) {
					return
				}
			}
		}
	}
}
