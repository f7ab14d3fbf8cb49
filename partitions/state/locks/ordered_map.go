package locks

import (
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/object"
)

// orderedMap is a map keyed by object id that supports iteration in key order. It is a two-level tree, so an update
// shifts the elements of only one leaf. The zero value is an empty map.
type orderedMap[V any] struct {
	leaves []*orderedMapLeaf[V] // no leaf is empty unless the whole map is
	size   int
}

// leafSize is the size above which a leaf is split.
const leafSize = 256

type orderedMapLeaf[V any] struct {
	ids    []object.ID
	values []V
}

func (o *orderedMap[V]) len() int { return o.size }

// find returns the index of the leaf that contains id or would contain it.
func (o *orderedMap[V]) find(id object.ID) int {
	low, high := 0, len(o.leaves)
	for low+1 < high {
		mid := (low + high) / 2
		if o.leaves[mid].ids[0] <= id {
			low = mid
		} else {
			high = mid
		}
	}
	return low
}

func (l *orderedMapLeaf[V]) find(id object.ID) (int, bool) {
	return slices.BinarySearchFunc(l.ids, id, func(a, b object.ID) int { return strings.Compare(string(a), string(b)) })
}

func (o *orderedMap[V]) get(id object.ID) (v V, found bool) {
	if o.size == 0 {
		return v, false
	}
	l := o.leaves[o.find(id)]
	i, found := l.find(id)
	if found {
		v = l.values[i]
	}
	return v, found
}

func (o *orderedMap[V]) set(id object.ID, v V) {
	if len(o.leaves) == 0 {
		o.leaves = append(o.leaves, &orderedMapLeaf[V]{})
	}
	at := o.find(id)
	l := o.leaves[at]
	i, found := l.find(id)
	if found {
		l.values[i] = v
		return
	}
	l.ids, l.values = slices.Insert(l.ids, i, id), slices.Insert(l.values, i, v)
	o.size++
	if len(l.ids) > leafSize {
		half := len(l.ids) / 2
		right := &orderedMapLeaf[V]{slices.Clone(l.ids[half:]), slices.Clone(l.values[half:])}
		clear(l.ids[half:])
		clear(l.values[half:])
		l.ids, l.values = l.ids[:half], l.values[:half]
		o.leaves = slices.Insert(o.leaves, at+1, right)
	}
}

func (o *orderedMap[V]) remove(id object.ID) {
	if o.size == 0 {
		return
	}
	at := o.find(id)
	l := o.leaves[at]
	i, found := l.find(id)
	if !found {
		return
	}
	l.ids, l.values = slices.Delete(l.ids, i, i+1), slices.Delete(l.values, i, i+1)
	o.size--
	if len(l.ids) == 0 && len(o.leaves) > 1 {
		o.leaves = slices.Delete(o.leaves, at, at+1)
	}
}

// ascend passes the elements to the callback in key order, starting at the given id, until the callback returns
// false. The map must not be modified during the iteration.
func (o *orderedMap[V]) ascend(from object.ID, each func(object.ID, V) bool) {
	if o.size == 0 {
		return
	}
	for at := o.find(from); at < len(o.leaves); at++ {
		l := o.leaves[at]
		i, _ := l.find(from)
		for ; i < len(l.ids); i++ {
			if !each(l.ids[i], l.values[i]) {
				return
			}
		}
	}
}
