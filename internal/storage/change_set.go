package storage

import (
	"bytes"
	"hash/maphash"
	"slices"

	"github.com/cockroachdb/pebble/v2"
)

// changeSet is a hash table that holds the latest write of each key. Keys and values are stored in one byte slice,
// so the garbage collector has no pointers to trace. Large value tails are not copied, and refer to the writer's
// memory.
type changeSet struct {
	list       []keyChange
	index      []uint32 // open addressing; position in list plus 1, or 0 if free
	bytes      []byte
	large      [][]byte
	largeBytes int
}

// keyChange is the latest write of one key. key and value are offsets into changeSet.bytes.
type keyChange struct {
	hash            uint32
	key, keyLen     uint32
	value, valueLen uint32
	valueCap        uint32 // bytes reserved for the value
	large           uint32 // position of the value's tail in changeSet.large plus 1, or 0
	deleted         bool
}

// LargeValue is the size at which Batch.SetParts stops copying the tail of a value.
const LargeValue = 256 << 10

const (
	maxChangeSetBytes = 1 << 30 // limit on the keys and values of one changeSet
	maxReusedBytes    = 4 << 20 // larger buffers are not kept for reuse
	minIndexSlots     = 64      // index sizes are always powers of two
)

var hashSeed = maphash.MakeSeed()

func hashOf(key []byte) uint32 { return uint32(maphash.Bytes(hashSeed, key)) }

// find returns the change for a key, or nil.
func (c *changeSet) find(hash uint32, key []byte) *keyChange {
	if len(c.list) == 0 {
		return nil
	}
	mask := uint32(len(c.index) - 1)
	for at := hash & mask; ; at = (at + 1) & mask {
		n := c.index[at]
		if n == 0 {
			return nil
		}
		if found := &c.list[n-1]; found.hash == hash && bytes.Equal(c.keyOf(found), key) {
			return found
		}
	}
}

func (c *changeSet) keyOf(one *keyChange) []byte { return c.bytes[one.key:][:one.keyLen] }

// valueOf returns a value in two parts. tail is nil unless it was large enough to be stored separately.
func (c *changeSet) valueOf(one *keyChange) (value, tail []byte) {
	if one.large > 0 {
		tail = c.large[one.large-1]
	}
	return c.bytes[one.value:][:one.valueLen], tail
}

// size returns the total size of the keys and values.
func (c *changeSet) size() int { return len(c.bytes) + c.largeBytes }

// get appends the value to dst. found is false if the change is a deletion.
func (c *changeSet) get(dst []byte, one *keyChange) (value []byte, found bool) {
	if one.deleted {
		return dst, false
	}
	value, tail := c.valueOf(one)
	return append(append(dst, value...), tail...), true
}

// set records a write of value followed by tail, or a deletion. The caller must check hasCapacity first. A large
// tail is not copied.
func (c *changeSet) set(hash uint32, key, value, tail []byte, deleted bool) {
	one := c.find(hash, key)
	if one == nil {
		one = c.add(hash, key)
	}
	one.deleted = deleted
	if len(tail) >= LargeValue {
		c.setLarge(one, tail)
		tail = nil
	} else if one.large > 0 {
		c.setLarge(one, nil)
	}
	one.valueLen = uint32(len(value) + len(tail))
	if one.valueLen > one.valueCap {
		one.value, one.valueCap = uint32(len(c.bytes)), one.valueLen
		c.bytes = append(append(c.bytes, value...), tail...)
		return
	}
	n := copy(c.bytes[one.value:], value)
	copy(c.bytes[int(one.value)+n:], tail)
}

func (c *changeSet) setLarge(one *keyChange, tail []byte) {
	if one.large == 0 {
		c.large = append(c.large, nil)
		one.large = uint32(len(c.large))
	}
	was := &c.large[one.large-1]
	c.largeBytes += len(tail) - len(*was)
	*was = tail
}

// add appends a change for a key that is not yet in the set.
func (c *changeSet) add(hash uint32, key []byte) *keyChange {
	if 2*(len(c.list)+1) > len(c.index) {
		c.grow()
	}
	c.list = append(c.list, keyChange{hash: hash, key: uint32(len(c.bytes)), keyLen: uint32(len(key))})
	c.bytes = append(c.bytes, key...)
	c.insertIndex(len(c.list))
	return &c.list[len(c.list)-1]
}

func (c *changeSet) grow() {
	c.index = make([]uint32, max(minIndexSlots, 4*len(c.index)))
	for n := range c.list {
		c.insertIndex(n + 1)
	}
}

// insertIndex adds list[n-1] to the hash index.
func (c *changeSet) insertIndex(n int) {
	mask := uint32(len(c.index) - 1)
	at := c.list[n-1].hash & mask
	for c.index[at] != 0 {
		at = (at + 1) & mask
	}
	c.index[at] = uint32(n)
}

// hasCapacity reports whether n more bytes fit.
func (c *changeSet) hasCapacity(n int) bool { return n <= maxChangeSetBytes-c.size() }

// addAll merges newer writes into the set.
func (c *changeSet) addAll(later *changeSet) {
	for i := range later.list {
		one := &later.list[i]
		value, tail := later.valueOf(one)
		c.set(one.hash, later.keyOf(one), value, tail, one.deleted)
	}
}

// deleteIn deletes the keys in a range.
func (c *changeSet) deleteIn(r keyRange) {
	for i := range c.list {
		if one := &c.list[i]; !one.deleted && r.has(c.keyOf(one)) {
			if one.large > 0 {
				c.setLarge(one, nil)
			}
			one.valueLen, one.deleted = 0, true
		}
	}
}

// ordered appends the positions of all changes to dst, sorted by key.
func (c *changeSet) ordered(dst []uint32) []uint32 {
	few := len(c.list) / minMergeRunLength // how many more descents are allowed for merge sort
	for n := range uint32(len(c.list)) {
		if dst = append(dst, n); n > 0 && few > 0 && c.compare(n-1, n) > 0 {
			few--
		}
	}
	if few > 0 {
		slices.SortStableFunc(dst, c.compare) // a merge sort, which is fast on ascending runs
	} else {
		slices.SortFunc(dst, c.compare)
	}
	return dst
}

// firstIn returns the indexes in c.list of the changes whose keys are in r, unsorted. If there are many, it returns
// only the few hundred with the smallest keys, and lowers r.to so that r covers exactly those.
func (c *changeSet) firstIn(r *keyRange) (numbers []uint32) {
	const kept = 256
	for n := range c.list {
		if !r.has(c.keyOf(&c.list[n])) {
			continue
		}
		if numbers = append(numbers, uint32(n)); len(numbers) == 2*kept {
			slices.SortFunc(numbers, c.compare)
			r.to, numbers = bytes.Clone(c.keyOf(&c.list[numbers[kept]])), numbers[:kept]
		}
	}
	return numbers
}

// compare compares the keys of the changes at two positions.
func (c *changeSet) compare(a, b uint32) int {
	return bytes.Compare(c.keyOf(&c.list[a]), c.keyOf(&c.list[b]))
}

// minMergeRunLength is the average length of ascending key runs above which merge sort is faster than the default
// sort. Bulk loads write such runs.
const minMergeRunLength = 128

// reset empties the set.
func (c *changeSet) reset() {
	if cap(c.bytes) > maxReusedBytes {
		*c = changeSet{}
		return
	}
	if len(c.index) > minIndexSlots && len(c.index) > 16*len(c.list) {
		c.index = nil // clearing an oversized index would slow down later small batches
	} else {
		clear(c.index)
	}
	clear(c.large)
	c.list, c.bytes, c.large, c.largeBytes = c.list[:0], c.bytes[:0], c.large[:0], 0
}

// write adds the changes at the given positions to a Pebble batch.
func (c *changeSet) write(b *pebble.Batch, numbers []uint32) error {
	for _, n := range numbers {
		one := &c.list[n]
		var err error
		if one.deleted {
			err = b.Delete(c.keyOf(one), nil)
		} else {
			value, tail := c.valueOf(one)
			err = setParts(b, c.keyOf(one), value, tail)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// setParts writes value followed by tail as one value.
func setParts(b *pebble.Batch, key, value, tail []byte) error {
	if len(tail) == 0 {
		return b.Set(key, value, nil)
	}
	op := b.SetDeferred(len(key), len(value)+len(tail))
	copy(op.Key, key)
	copy(op.Value[copy(op.Value, value):], tail)
	return op.Finish()
}
