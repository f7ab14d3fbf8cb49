package objects

import (
	"slices"

	"github.com/ssmr/ssmr/internal/object"
)

// generationalCache stores the objects of one Cache shard. For an oversized object it stores only a prefix of the
// row. It uses two generations to approximate LRU eviction.
type generationalCache struct {
	limit int // maximum bytes per generation
	young map[object.ID]Record
	old   map[object.ID]Record
	bytes int // total size of the young generation
}

// cachedObjectOverhead is the memory in bytes that a cached object uses in addition to its id and row.
const cachedObjectOverhead = 96

func cachedObjectBytes(id object.ID, r Record) int {
	return len(id) + len(r.Row) + cachedObjectOverhead
}

func newGenerationalCache(limit int) generationalCache {
	return generationalCache{limit: limit / 2, young: make(map[object.ID]Record)}
}

// get returns an object and promotes it to the young generation. The caller must not modify its row.
func (c *generationalCache) get(id object.ID) (Record, bool) {
	if r, found := c.young[id]; found {
		return r, true
	}
	r, found := c.old[id]
	if found {
		c.put(id, r)
	}
	return r, found
}

// fitsWithoutEviction reports whether an object can be added without evicting another.
func (c *generationalCache) fitsWithoutEviction(id object.ID, r Record) bool {
	return c.smallEnough(id, r) && (len(c.old) == 0 || c.bytes+cachedObjectBytes(id, r) <= c.limit)
}

// smallEnough reports whether an object is small enough to be cached.
func (c *generationalCache) smallEnough(id object.ID, r Record) bool {
	return cachedObjectBytes(id, r) <= c.limit/8
}

// cachedPrefixBytes is the number of leading row bytes that are cached for an oversized object.
const cachedPrefixBytes = 1 << 10

// truncateIfLarge returns r, with its row cut to cachedPrefixBytes if the object is oversized.
func (c *generationalCache) truncateIfLarge(id object.ID, r Record) Record {
	if len(r.Row) > cachedPrefixBytes && !c.smallEnough(id, r) {
		r.OmittedBytes += len(r.Row) - cachedPrefixBytes
		r.Row = slices.Clone(r.Row[:cachedPrefixBytes])
	}
	return r
}

// put caches an object and takes ownership of its row.
func (c *generationalCache) put(id object.ID, r Record) {
	if r = c.truncateIfLarge(id, r); !c.smallEnough(id, r) {
		c.remove(id)
		return
	}
	size := cachedObjectBytes(id, r)
	if c.bytes+size > c.limit {
		c.old, c.young, c.bytes = c.young, make(map[object.ID]Record, len(c.young)), 0
	}
	if was, found := c.young[id]; found {
		c.bytes -= cachedObjectBytes(id, was)
	}
	c.young[id] = r
	c.bytes += size
}

func (c *generationalCache) remove(id object.ID) {
	if was, found := c.young[id]; found {
		c.bytes -= cachedObjectBytes(id, was)
		delete(c.young, id)
	}
	delete(c.old, id)
}

func (c *generationalCache) clear() {
	clear(c.young)
	c.old, c.bytes = nil, 0
}
