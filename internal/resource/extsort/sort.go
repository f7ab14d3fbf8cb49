package extsort

import (
	"cmp"
	"encoding/binary"
	"slices"
)

// Key is a type that is compared as bytes.
type Key interface{ ~string | ~[]byte }

// item stands for a value while it is sorted.
type item struct {
	abbreviated uint64 // eight bytes of the key; see sortItems
	ref         uint64 // locates the value
}

// Sort sorts values in memory by their keys. It is not stable.
func Sort[T any, K Key](values []T, keyOf func(*T) K) {
	items := make([]item, len(values))
	for i := range items {
		items[i].ref = uint64(i)
	}
	sortItems(items, 0, func(ref uint64) K { return keyOf(&values[ref]) })
	for i := range uint64(len(items)) { // apply the permutation, one cycle at a time
		at, first := i, values[i]
		for items[at].ref != i {
			from := items[at].ref
			values[at], items[at].ref, at = values[from], at, from
		}
		values[at], items[at].ref = first, at
	}
}

// sortItems sorts items whose keys share their first depth bytes. It compares the next eight bytes as integers, and
// then sorts each group of ties by the following bytes. Comparisons therefore never touch the keys.
func sortItems[K Key](items []item, depth int, keyOf func(ref uint64) K) {
	exhausted := true
	for i := range items {
		key := keyOf(items[i].ref)
		var next [8]byte
		if depth < len(key) {
			copy(next[:], key[depth:])
			exhausted = false
		}
		items[i].abbreviated = binary.BigEndian.Uint64(next[:])
	}
	if exhausted { // the keys differ only in trailing zero bytes
		for i := range items {
			items[i].abbreviated = uint64(len(keyOf(items[i].ref)))
		}
	}
	slices.SortFunc(items, func(a, b item) int { return cmp.Compare(a.abbreviated, b.abbreviated) })
	for !exhausted && len(items) > 0 {
		ties := 1
		for ties < len(items) && items[ties].abbreviated == items[0].abbreviated {
			ties++
		}
		if ties > 1 {
			sortItems(items[:ties], depth+8, keyOf)
		}
		items = items[ties:]
	}
}
