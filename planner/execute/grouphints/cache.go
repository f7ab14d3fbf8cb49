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
// It keeps two generations of hints. When the recent generation fills half of the capacity, the older one is
// discarded. A hint that is used returns to the recent generation.
type Cache struct {
	capacity int64

	mu            sync.Mutex // guards the fields below
	recent, older generation
}

type generation struct {
	groups map[object.ID]object.ID
	bytes  int64
}

// New returns a cache that uses about capacity bytes at most.
func New(capacity int64) *Cache { return &Cache{capacity: capacity} }

// Get returns the placement group in which a key was last seen, or "" if there is no hint.
func (c *Cache) Get(key object.ID) object.ID {
	c.mu.Lock()
	defer c.mu.Unlock()
	group := c.recent.groups[key]
	if group == "" {
		if group = c.older.groups[key]; group != "" {
			c.put(key, group)
		}
	}
	return group
}

// Put records a key's placement group. An empty group removes the hint.
func (c *Cache) Put(key, group object.ID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if group == "" || c.recent.groups[key] != group {
		c.put(key, group)
	}
}

func (c *Cache) put(key, group object.ID) {
	c.recent.remove(key)
	c.older.remove(key)
	size := sizeOf(key, group)
	if group == "" || size > c.capacity/2 {
		return
	}
	if c.recent.groups == nil || c.recent.bytes+size > c.capacity/2 {
		c.recent, c.older = generation{groups: make(map[object.ID]object.ID)}, c.recent
	}
	c.recent.groups[key] = group
	c.recent.bytes += size
}

// Bytes returns the approximate memory of the hints.
func (c *Cache) Bytes() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.recent.bytes + c.older.bytes
}

func (g *generation) remove(key object.ID) {
	if group, ok := g.groups[key]; ok {
		delete(g.groups, key)
		g.bytes -= sizeOf(key, group)
	}
}

func sizeOf(key, group object.ID) int64 { return hintOverhead + int64(len(key)+len(group)) }
