package objects

import (
	"slices"

	"github.com/ssmr/ssmr/internal/object"
)

// generationalCache stores the objects of one Cache shard. For an oversized object it stores only a prefix of the
// row. It uses two generations to approximate LRU eviction.
type recent struct {
	limit int // maximum bytes per generation
	young map[object.ID]Record
	old   map[object.ID]Record
	bytes int // total size of the young generation
}

// cachedObjectOverhead is the memory in bytes that a cached object uses in addition to its id and row.
const recentOverhead = 96

func recentBytes(id object.ID, r Record) int { return len(id) + len(r.Row) + recentOverhead }

func newRecent(limit int) recent {
	return recent{limit: limit / 2, young: make(map[object.ID]Record)}
}

// get returns an object and promotes it to the young generation. The caller must not modify its row.
func (c *recent) get(id object.ID) (Record, bool) {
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
func (c *recent) room(id object.ID, r Record) bool {
	return c.takes(id, r) && (len(c.old) == 0 || c.bytes+recentBytes(id, r) <= c.limit)
}

// smallEnough reports whether an object is small enough to be cached.
func (c *recent) takes(id object.ID, r Record) bool { return recentBytes(id, r) <= c.limit/8 }

// cachedPrefixBytes is the number of leading row bytes that are cached for an oversized object.
const keptHead = 1 << 10

// truncateIfLarge returns r, with its row cut to cachedPrefixBytes if the object is oversized.
func (c *recent) cut(id object.ID, r Record) Record {
	if len(r.Row) > keptHead && !c.takes(id, r) {
		r.More += len(r.Row) - keptHead
		r.Row = slices.Clone(r.Row[:keptHead])
	}
	return r
}

// put caches an object and takes ownership of its row.
func (c *recent) put(id object.ID, r Record) {
	if r = c.cut(id, r); !c.takes(id, r) {
		c.remove(id)
		return
	}
	size := recentBytes(id, r)
	if c.bytes+size > c.limit {
		c.old, c.young, c.bytes = c.young, make(map[object.ID]Record, len(c.young)), 0
	}
	if was, found := c.young[id]; found {
		c.bytes -= recentBytes(id, was)
	}
	c.young[id] = r
	c.bytes += size
}

func (c *recent) remove(id object.ID) {
	if was, found := c.young[id]; found {
		c.bytes -= recentBytes(id, was)
		delete(c.young, id)
	}
	delete(c.old, id)
}

func (c *recent) clear() {
	clear(c.young)
	c.old, c.bytes = nil, 0
}
