package plancache

import "container/list"

// lruCache is a least-recently-used cache that is limited by number of entries and by total size.
type lruCache[K comparable, V any] struct {
	maxEntries, maxSize int

	byKey map[K]*list.Element
	order *list.List // list of *lruEntry, most recently used first
	size  int
}

type lruEntry[K comparable, V any] struct {
	key   K
	value V
	size  int
}

func newLRUCache[K comparable, V any](maxEntries, maxSize int) *lruCache[K, V] {
	return &lruCache[K, V]{maxEntries: maxEntries, maxSize: maxSize, byKey: make(map[K]*list.Element), order: list.New()}
}

func (r *lruCache[K, V]) get(key K) (value V, ok bool) {
	e := r.byKey[key]
	if e == nil {
		return value, false
	}
	r.order.MoveToFront(e)
	return e.Value.(*lruEntry[K, V]).value, true
}

func (r *lruCache[K, V]) put(key K, value V, size int) {
	r.remove(key)
	r.byKey[key] = r.order.PushFront(&lruEntry[K, V]{key, value, size})
	r.size += size
	for len(r.byKey) > r.maxEntries || r.size > r.maxSize {
		r.remove(r.order.Back().Value.(*lruEntry[K, V]).key)
	}
}

func (r *lruCache[K, V]) remove(key K) {
	if e := r.byKey[key]; e != nil {
		r.size -= e.Value.(*lruEntry[K, V]).size
		r.order.Remove(e)
		delete(r.byKey, key)
	}
}
