package objects

import (
	"math"
	"slices"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/state/generational"
)

// generationalCache stores the objects of one Cache shard. For an oversized object it stores only a prefix of the
// row. It uses two generations to approximate LRU eviction.
type generationalCache struct {
	limit   int // maximum bytes per generation
	entries generational.Map[object.ID, cachedRecord]
}

// cachedRecord is a record that has been current at least since the given instant.
type cachedRecord struct {
	Record
	since Instant
}

// CachedObjectOverhead is the memory in bytes that a cached object uses in addition to its id and row.
const CachedObjectOverhead = 104

func cachedObjectBytes(id object.ID, r cachedRecord) int {
	return len(id) + len(r.Row) + CachedObjectOverhead
}

func newGenerationalCache(limit int) generationalCache {
	return generationalCache{limit: limit / 2, entries: generational.New(limit/2, math.MaxInt, cachedObjectBytes)}
}

func (c *generationalCache) resize(limit int) {
	c.limit = limit / 2
	c.entries.Resize(c.limit)
}

// get returns an object and promotes it to the young generation. The caller must not modify its row.
func (c *generationalCache) get(id object.ID) (cachedRecord, bool) {
	r, found, old := c.entries.Get(id)
	if old {
		c.put(id, r)
	}
	return r, found
}

// fitsWithoutEviction reports whether an object can be added without evicting another.
func (c *generationalCache) fitsWithoutEviction(id object.ID, r Record) bool {
	return c.smallEnough(id, r) && !c.entries.WouldEvict(id, cachedRecord{Record: r})
}

// smallEnough reports whether an object is small enough to be cached.
func (c *generationalCache) smallEnough(id object.ID, r Record) bool {
	return cachedObjectBytes(id, cachedRecord{Record: r}) <= c.limit/8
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
func (c *generationalCache) put(id object.ID, r cachedRecord) {
	if r.Record = c.truncateIfLarge(id, r.Record); !c.smallEnough(id, r.Record) {
		c.entries.Delete(id)
		return
	}
	c.entries.Put(id, r)
}
