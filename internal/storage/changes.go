package storage

import (
	"bytes"
	"hash/maphash"
	"slices"

	"github.com/cockroachdb/pebble/v2"
)

// changes are writes by key, the last one of each. Keys and values lie in one slice of
// bytes, so that the garbage collector has nothing to follow; but large values, or their
// ends, stay where their writers have them.
type changes struct {
	list       []change
	index      []uint32 // open addressing by hash: a number in list, plus 1; 0: free
	bytes      []byte
	large      [][]byte
	largeBytes int
}

// change is the last write of a key: where in bytes key and value are.
type change struct {
	hash            uint32
	key, keyLen     uint32
	value, valueLen uint32
	room            uint32 // for values
	large           uint32 // a number in large, plus 1, of what follows the value; 0: nothing does
	deleted         bool
}

// LargeValue is the size from which the second part of a value is not copied; see Batch.SetParts.
const LargeValue = 256 << 10

const (
	maxChanges = 1 << 30 // bytes
	keptBytes  = 4 << 20 // that reset keeps for what comes next
	leastIndex = 64      // of an index, a power of two as all are
)

var hashSeed = maphash.MakeSeed()

func hashOf(key []byte) uint32 { return uint32(maphash.Bytes(hashSeed, key)) }

// find returns the change of a key; nil: there is none.
func (c *changes) find(hash uint32, key []byte) *change {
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

func (c *changes) keyOf(one *change) []byte { return c.bytes[one.key:][:one.keyLen] }

// valueOf returns the value in two parts. The second is nil where it is not large.
func (c *changes) valueOf(one *change) (value, tail []byte) {
	if one.large > 0 {
		tail = c.large[one.large-1]
	}
	return c.bytes[one.value:][:one.valueLen], tail
}

// size is that of keys and values.
func (c *changes) size() int { return len(c.bytes) + c.largeBytes }

// get appends the value to dst; found is false where the key is deleted.
func (c *changes) get(dst []byte, one *change) (value []byte, found bool) {
	if one.deleted {
		return dst, false
	}
	value, tail := c.valueOf(one)
	return append(append(dst, value...), tail...), true
}

// set notes a write: a value, in two parts, or that the key is deleted. There has to be room
// for it. A large tail is not copied.
func (c *changes) set(hash uint32, key, value, tail []byte, deleted bool) {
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
	if one.valueLen > one.room {
		one.value, one.room = uint32(len(c.bytes)), one.valueLen
		c.bytes = append(append(c.bytes, value...), tail...)
		return
	}
	n := copy(c.bytes[one.value:], value)
	copy(c.bytes[int(one.value)+n:], tail)
}

func (c *changes) setLarge(one *change, tail []byte) {
	if one.large == 0 {
		c.large = append(c.large, nil)
		one.large = uint32(len(c.large))
	}
	was := &c.large[one.large-1]
	c.largeBytes += len(tail) - len(*was)
	*was = tail
}

// add adds a change of a key that has none.
func (c *changes) add(hash uint32, key []byte) *change {
	if 2*(len(c.list)+1) > len(c.index) {
		c.grow()
	}
	c.list = append(c.list, change{hash: hash, key: uint32(len(c.bytes)), keyLen: uint32(len(key))})
	c.bytes = append(c.bytes, key...)
	c.enter(len(c.list))
	return &c.list[len(c.list)-1]
}

func (c *changes) grow() {
	c.index = make([]uint32, max(leastIndex, 4*len(c.index)))
	for n := range c.list {
		c.enter(n + 1)
	}
}

// enter puts a change into the index, by its number plus 1.
func (c *changes) enter(n int) {
	mask := uint32(len(c.index) - 1)
	at := c.list[n-1].hash & mask
	for c.index[at] != 0 {
		at = (at + 1) & mask
	}
	c.index[at] = uint32(n)
}

// hasRoom reports whether so many bytes can be added.
func (c *changes) hasRoom(n int) bool { return n <= maxChanges-c.size() }

// addAll notes later writes.
func (c *changes) addAll(later *changes) {
	for i := range later.list {
		one := &later.list[i]
		value, tail := later.valueOf(one)
		c.set(one.hash, later.keyOf(one), value, tail, one.deleted)
	}
}

// deleteIn deletes the keys in a range.
func (c *changes) deleteIn(r keyRange) {
	for i := range c.list {
		if one := &c.list[i]; !one.deleted && r.has(c.keyOf(one)) {
			if one.large > 0 {
				c.setLarge(one, nil)
			}
			one.valueLen, one.deleted = 0, true
		}
	}
}

// ordered appends the numbers of the changes in list to dst, in the order of their keys.
func (c *changes) ordered(dst []uint32) []uint32 {
	few := len(c.list) / longRun // descents that are left
	for n := range uint32(len(c.list)) {
		if dst = append(dst, n); n > 0 && few > 0 && c.compare(n-1, n) > 0 {
			few--
		}
	}
	if few > 0 {
		slices.SortStableFunc(dst, c.compare) // it merges
	} else {
		slices.SortFunc(dst, c.compare)
	}
	return dst
}

// firstIn returns the numbers of the changes in a range, in no order. Where these are many it has the range end behind the first few hundred.
func (c *changes) firstIn(r *keyRange) (numbers []uint32) {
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

// compare orders changes, by their numbers, as their keys.
func (c *changes) compare(a, b uint32) int {
	return bytes.Compare(c.keyOf(&c.list[a]), c.keyOf(&c.list[b]))
}

// longRun is how many keys in a row ascend, on average, where merging them is faster than sorting. Loads write such runs.
const longRun = 128

// reset makes it empty.
func (c *changes) reset() {
	if cap(c.bytes) > keptBytes {
		*c = changes{}
		return
	}
	if len(c.index) > leastIndex && len(c.index) > 16*len(c.list) {
		c.index = nil // after many changes it would be cleared for each few that follow
	} else {
		clear(c.index)
	}
	clear(c.large)
	c.list, c.bytes, c.large, c.largeBytes = c.list[:0], c.bytes[:0], c.large[:0], 0
}

// write writes the changes with the given numbers to a batch of Pebble.
func (c *changes) write(b *pebble.Batch, numbers []uint32) error {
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

// setParts writes a value that lies in two parts.
func setParts(b *pebble.Batch, key, value, tail []byte) error {
	if len(tail) == 0 {
		return b.Set(key, value, nil)
	}
	op := b.SetDeferred(len(key), len(value)+len(tail))
	copy(op.Key, key)
	copy(op.Value[copy(op.Value, value):], tail)
	return op.Finish()
}
