package grouphints

import (
	"sync"

	"github.com/ssmr/ssmr/internal/object"
)

// hintOverhead is the approximate memory of a hint, excluding its two IDs.
const hintOverhead = 64

// Cache maps the IDs of primary key index entries to the directory IDs of placement groups. It is safe for concurrent
// use.
//
// A quarter of the capacity is for the hints of new rows that no lookup has used yet. Inserts therefore never evict the
// other hints.
type Cache struct {
	mu             sync.Mutex // guards the fields below
	used, inserted segment
}

// segment holds two generations of hints. When the recent generation fills half of the capacity, the older one is
// discarded.
type segment struct {
	capacity      int64
	recent, older generation
}

type generation struct {
	groups map[object.ID]object.ID
	bytes  int64
}

// New returns a cache that uses about capacity bytes at most.
func New(capacity int64) *Cache {
	return &Cache{used: segment{capacity: capacity - capacity/4}, inserted: segment{capacity: capacity / 4}}
}

// Get returns the placement group in which a key was last seen, or "" if there is no hint. The hint then counts as
// recently used.
func (c *Cache) Get(key object.ID) object.ID {
	c.mu.Lock()
	defer c.mu.Unlock()
	if group := c.used.recent.groups[key]; group != "" {
		return group
	}
	group := c.remove(key)
	c.used.add(key, group)
	return group
}

// Put records the placement group in which a lookup has found a key. An empty group removes the hint.
func (c *Cache) Put(key, group object.ID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if group == "" || c.used.recent.groups[key] != group {
		c.remove(key)
		c.used.add(key, group)
	}
}

// PutInserted records the placement group of a new row.
func (c *Cache) PutInserted(key, group object.ID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.remove(key)
	c.inserted.add(key, group)
}

// PutLikely records the probable placement group of a key that a query has returned, unless the key has a hint. The hint is
// stored like that of a new row.
func (c *Cache) PutLikely(key, group object.ID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, g := range c.generations() {
		if g.groups[key] != "" {
			return
		}
	}
	c.inserted.add(key, group)
}

// Bytes returns the approximate memory of the hints.
func (c *Cache) Bytes() (n int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, g := range c.generations() {
		n += g.bytes
	}
	return n
}

func (c *Cache) generations() [4]*generation {
	return [...]*generation{&c.used.recent, &c.used.older, &c.inserted.recent, &c.inserted.older}
}

// remove deletes a key's hint and returns its placement group, or "" if there is no hint.
func (c *Cache) remove(key object.ID) object.ID {
	for _, g := range c.generations() {
		if group, ok := g.groups[key]; ok {
			delete(g.groups, key)
			g.bytes -= Size(key, group)
			return group
		}
	}
	return ""
}

// add stores a hint for a key that has none. It ignores an empty group.
func (s *segment) add(key, group object.ID) {
	size := Size(key, group)
	if group == "" || size > s.capacity/2 {
		return
	}
	if s.recent.groups == nil || s.recent.bytes+size > s.capacity/2 {
		s.recent, s.older = generation{groups: make(map[object.ID]object.ID)}, s.recent
	}
	s.recent.groups[key] = group
	s.recent.bytes += size
}

// Size returns the approximate memory of a hint.
func Size(key, group object.ID) int64 { return hintOverhead + int64(len(key)+len(group)) }
