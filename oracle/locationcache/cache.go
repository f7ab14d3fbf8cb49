package locationcache

import (
	"hash/maphash"
	"sync"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
)

const (
	cacheShards = 64
	// entryOverhead is the size of a cache entry in bytes, excluding its id.
	entryOverhead = 112
)

// Cache is a bounded map from object id to location. The version of a cached location never decreases.
// Eviction approximates LRU with the clock algorithm.
type Cache struct {
	seed   maphash.Seed
	shards [cacheShards]cacheShard
}

// cacheShard is one shard of a Cache. mu guards its fields.
type cacheShard struct {
	mu sync.Mutex
	// index is an open-addressing hash table of slot numbers plus 1, with 0 for an empty position. It avoids the
	// pointers that the garbage collector would have to scan in a Go map.
	index    []uint32
	slots    []cachedLocation
	free     []int32
	hand     int
	bytes    int64
	maxBytes int64

	hits, evictions int64
	_               [48]byte // padding against false sharing between shards
}

type cachedLocation struct {
	id       object.ID // empty if the slot is free
	hash     uint32    // hash of id
	location object.Location
	arriving bool
	used     bool
}

// New returns an empty cache that uses at most about the given number of bytes.
func New(bytes int64) *Cache {
	l := &Cache{seed: maphash.MakeSeed()}
	for i := range l.shards {
		l.shards[i].index = make([]uint32, minIndexSize)
		l.shards[i].maxBytes = max(inject.Shrink(inject.LocationCache, bytes, 0)/cacheShards, 2*entryOverhead)
	}
	return l
}

// minIndexSize is the initial size of a shard's index. The size is always a power of two.
const minIndexSize = 8

// shard returns the shard for an id and the id's hash within that shard.
func (l *Cache) shard(id object.ID) (*cacheShard, uint32) {
	h := maphash.String(l.seed, string(id))
	return &l.shards[h%cacheShards], uint32(h >> 32)
}

// find returns the index position of id, or the position at which to insert it if it is not found.
func (s *cacheShard) find(id object.ID, hash uint32) (at uint32, found bool) {
	mask := uint32(len(s.index) - 1)
	for at = hash & mask; ; at = (at + 1) & mask {
		n := s.index[at]
		if n == 0 {
			return at, false
		}
		if e := &s.slots[n-1]; e.hash == hash && e.id == id {
			return at, true
		}
	}
}

func (s *cacheShard) entries() int { return len(s.slots) - len(s.free) }

func costOf(id object.ID) int64 { return int64(len(id)) + entryOverhead }

// Lookup returns the cached location of an id. It does not allocate.
func (l *Cache) Lookup(id object.ID) (catalog.LocationInfo, bool) {
	s, hash := l.shard(id)
	s.mu.Lock()
	at, ok := s.find(id, hash)
	if !ok {
		s.mu.Unlock()
		return catalog.LocationInfo{}, false
	}
	s.hits++
	e := &s.slots[s.index[at]-1]
	e.used = true
	found := catalog.LocationInfo{Location: e.location, Cached: true, Arriving: e.arriving}
	s.mu.Unlock()
	return found, true
}

// AdmissionMode controls whether Learn inserts an id that is not cached yet.
type AdmissionMode uint8

// The admission modes.
const (
	AdmitAlways          AdmissionMode = iota
	AdmitWithoutEviction               // insert only if no entry has to be evicted
	AdmitNever
)

// Learn caches a location. It ignores versions older than the cached one. For the same version, a report that the
// object has arrived overrides one that it is in transit.
func (l *Cache) Learn(id object.ID, location object.Location, arriving bool, mode AdmissionMode) {
	s, hash := l.shard(id)
	s.mu.Lock()
	defer s.mu.Unlock()
	if at, ok := s.find(id, hash); ok {
		switch e := &s.slots[s.index[at]-1]; {
		case location.Version > e.location.Version:
			e.location, e.arriving = location, arriving
		case location == e.location && !arriving:
			e.arriving = false
		}
		return
	}
	if cost := costOf(id); mode == AdmitNever || cost > s.maxBytes || mode == AdmitWithoutEviction && s.bytes+cost > s.maxBytes {
		return
	}
	s.insert(cachedLocation{id: id, hash: hash, location: location, arriving: arriving})
}

// insert adds an entry whose id is not in the shard, evicting others as needed.
func (s *cacheShard) insert(e cachedLocation) {
	for s.bytes+costOf(e.id) > s.maxBytes {
		s.evict()
	}
	s.bytes += costOf(e.id)
	if 3*(s.entries()+1) > 2*len(s.index) {
		s.grow()
	}
	at, _ := s.find(e.id, e.hash)
	if n := len(s.free); n > 0 {
		s.slots[s.free[n-1]] = e
		s.index[at] = uint32(s.free[n-1]) + 1
		s.free = s.free[:n-1]
		return
	}
	s.slots = append(s.slots, e)
	s.index[at] = uint32(len(s.slots))
}

func (s *cacheShard) grow() {
	s.index = make([]uint32, 2*len(s.index))
	for i := range s.slots {
		if e := &s.slots[i]; e.id != "" {
			at, _ := s.find(e.id, e.hash)
			s.index[at] = uint32(i) + 1
		}
	}
}

// evict removes an entry that has not been used since the clock hand last passed it. The shard must not be empty.
func (s *cacheShard) evict() {
	for {
		s.hand = (s.hand + 1) % len(s.slots)
		switch e := &s.slots[s.hand]; {
		case e.id == "":
		case e.used:
			e.used = false
		default:
			s.evictions++
			at, _ := s.find(e.id, e.hash)
			s.remove(at)
			return
		}
	}
}

// remove deletes the entry at an index position. It shifts later entries back so that no probe sequence ends early.
func (s *cacheShard) remove(at uint32) {
	slot := s.index[at] - 1
	e := &s.slots[slot]
	s.bytes -= costOf(e.id)
	*e = cachedLocation{}
	s.free = append(s.free, int32(slot))
	mask := uint32(len(s.index) - 1)
	for next := (at + 1) & mask; s.index[next] != 0; next = (next + 1) & mask {
		// An entry may move into the gap unless the gap precedes the start of its probe sequence.
		begins := s.slots[s.index[next]-1].hash & mask
		if (next-begins)&mask >= (next-at)&mask {
			s.index[at] = s.index[next]
			at = next
		}
	}
	s.index[at] = 0
}

// Forget removes the cached location of an id, after the oracle has reported that the id had no directory entry at
// the logical time clock. If the cached location's version is greater than clock, the location is newer than that
// report and is kept.
func (l *Cache) Forget(id object.ID, clock object.LocationVersion) {
	s, hash := l.shard(id)
	s.mu.Lock()
	defer s.mu.Unlock()
	if at, ok := s.find(id, hash); ok && s.slots[s.index[at]-1].location.Version <= clock {
		s.remove(at)
	}
}

// AddStats adds the cache's size and counters to into.
func (l *Cache) AddStats(into *catalog.CacheStats) {
	for i := range l.shards {
		s := &l.shards[i]
		s.mu.Lock()
		into.Entries += int64(s.entries())
		into.Bytes += s.bytes
		into.Capacity += s.maxBytes
		into.Hits += s.hits
		into.Evictions += s.evictions
		s.mu.Unlock()
	}
}
