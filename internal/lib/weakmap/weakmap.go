// Package weakmap provides a map that does not keep its values alive. It lets the replicas of a node share equal immutable values.
package weakmap

import (
	"runtime"
	"sync"
	"weak"
)

// Map forgets a key after its value has been garbage collected. A key must not refer to its value. The zero value is empty. It is
// safe for concurrent use.
type Map[K comparable, V any] struct {
	mu     sync.Mutex
	values map[K]weak.Pointer[V]
}

// Get returns the value of a key, or nil if there is none.
func (m *Map[K, V]) Get(key K) *V {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.values[key].Value()
}

// Set adds a key or replaces its value.
func (m *Map[K, V]) Set(key K, value *V) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.values == nil {
		m.values = make(map[K]weak.Pointer[V])
	}
	m.values[key] = weak.Make(value)
	runtime.AddCleanup(value, m.forget, key)
}

// forget runs after a value was freed. The key may have got another value since then.
func (m *Map[K, V]) forget(key K) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.values[key].Value() == nil {
		delete(m.values, key)
	}
}
