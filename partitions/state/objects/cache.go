package objects

import (
	"hash/maphash"
	"math"
	"sync"
	"sync/atomic"
	"unsafe"

	"github.com/ssmr/ssmr/internal/object"
)

const (
	cacheShards = 32
	// noTicket is returned for a cache miss that must not be filled.
	noTicket = ^uint64(0)
)

// Cache holds individual objects that reads or commands have found in the store. Readers use it concurrently with
// the apply goroutine. Get always agrees with the store. GetUncommitted, which is for the apply goroutine, agrees
// with the store plus the current batch. Two rules ensure this:
//
//   - An object that a log entry writes is removed before the entry's batch can be committed. The new value is
//     inserted after the commit (see Committed), if the command had read the object or there is free capacity. In
//     between, readers use the store.
//   - A value that a reader has read is inserted only if its shard has had no write since before the read. The
//     ticket returned by Get checks this.
//
// A snapshot may use the cache too. Each cached object has the Instant at which it was inserted, and by the first rule its
// value has not changed since. A reader calls Now before it takes its snapshot. It uses only the objects that were inserted
// by then, and inserts only into shards that have had no write since then.
type Cache struct {
	clock           atomic.Uint64 // an Instant; only the apply goroutine changes it
	seed            maphash.Seed
	shards          [cacheShards]cacheShard
	written         []object.ID // ids written since the last commit; owned by the apply goroutine
	paused          bool        // all shards are paused; owned by the apply goroutine
	untrackedWrites bool        // see NoteUntrackedWrites; owned by the apply goroutine
}

// Instant is a point in the history of a Cache. It is odd from the first write of a batch until the batch has been committed.
// Unlike a log index, it never goes back, also if the store's contents are replaced.
type Instant uint64

// Latest stands for the latest state of the store.
const Latest Instant = math.MaxUint64

// Now returns an instant whose writes are all in the store.
func (c *Cache) Now() Instant { return c.instant() &^ 1 }

func (c *Cache) instant() Instant { return Instant(c.clock.Load()) }

// beginWrites makes the clock odd, and returns it.
func (c *Cache) beginWrites() Instant {
	now := c.instant()
	if now%2 == 0 {
		c.clock.Store(uint64(now + 1))
	}
	return now | 1
}

// endWrites makes the clock even.
func (c *Cache) endWrites() { c.clock.Store(uint64(c.instant()+1) &^ 1) }

type cacheShard struct {
	mu      sync.Mutex // guards the fields below
	writes  uint64
	written Instant // of the latest write
	paused  bool    // lookups miss and fills are ignored
	writing map[object.ID]pendingWrite
	objects generationalCache
}

// pendingWrite is the value that an object will have after the next commit.
type pendingWrite struct {
	id      object.ID // shares an allocation with the row; see copyContiguous
	record  Record
	present bool
	known   bool // record and present are valid
}

// Reset empties the cache and sets its size limit in bytes.
func (c *Cache) Reset(limit int) {
	if c.seed == (maphash.Seed{}) {
		c.seed = maphash.MakeSeed()
	}
	now := c.beginWrites()
	defer c.endWrites()
	for i := range c.shards {
		s := &c.shards[i]
		s.mu.Lock()
		s.objects, s.paused = newGenerationalCache(limit/cacheShards), false
		s.noteWrite(now)
		s.writing = make(map[object.ID]pendingWrite)
		s.mu.Unlock()
	}
	c.written, c.paused, c.untrackedWrites = c.written[:0], false, false
}

// Resize changes the size limit in bytes, and keeps the objects if they fit. Unlike Reset, it may run concurrently with
// the apply goroutine.
func (c *Cache) Resize(limit int) {
	for i := range c.shards {
		s := &c.shards[i]
		s.mu.Lock()
		s.objects.resize(limit / cacheShards)
		s.mu.Unlock()
	}
}

// noteWrite invalidates the tickets of the shard.
func (s *cacheShard) noteWrite(now Instant) {
	s.writes++
	s.written = now
}

func (c *Cache) shard(id object.ID) *cacheShard {
	return &c.shards[maphash.String(c.seed, string(id))%cacheShards]
}

// Get returns a cached object for a reader of the latest state, or of a snapshot that was taken after Now returned asOf. The
// caller must not modify its row. On a miss, the caller reads the object from its state and passes it to put, along with the
// returned ticket. The ticket lets put detect a concurrent write.
func (c *Cache) Get(id object.ID, asOf Instant) (r Record, found bool, ticket uint64) {
	s := c.shard(id)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.paused {
		return Record{}, false, noTicket
	}
	cached, found := s.objects.get(id)
	switch {
	case found && cached.OmittedBytes == 0 && cached.since <= asOf:
		return cached.Record, true, noTicket
	case found && cached.OmittedBytes == 0, s.written > asOf: // the snapshot's value may be outdated
		return Record{}, false, noTicket
	}
	if len(s.writing) > 0 {
		if _, writes := s.writing[id]; writes {
			return Record{}, false, noTicket
		}
	}
	return Record{}, false, s.writes
}

// RowBytes returns the size of an object's row, or 0 if the object is not cached.
func (c *Cache) RowBytes(id object.ID) int {
	s := c.shard(id)
	s.mu.Lock()
	defer s.mu.Unlock()
	r, _ := s.objects.get(id)
	return r.RowBytes()
}

// copyContiguous copies an id and a row into one allocation, so that comparing the id brings the row into the CPU
// cache.
func copyContiguous(id object.ID, r Record) (object.ID, Record) {
	both := append(append(make([]byte, 0, len(id)+len(r.Row)), id...), r.Row...)
	r.Row = both[len(id):]
	return object.ID(unsafe.String(unsafe.SliceData(both), len(id))), r
}

// put caches a record that was read from the store after Get returned the ticket. It does nothing if the object may
// have been written since that call of Get, because the record could then be out of date.
func (c *Cache) put(id object.ID, r Record, ticket uint64) {
	if ticket == noTicket {
		return
	}
	s := c.shard(id)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.writes == ticket && !s.paused {
		id, r = copyContiguous(id, s.objects.truncateIfLarge(id, r))
		s.objects.put(id, cachedRecord{r, c.instant()})
	}
}

// GetUncommitted returns an object, including writes since the last commit. For a large object it may return only a
// prefix of the row. The caller must not modify the row. This method and those below may be called only on the
// apply goroutine.
func (c *Cache) GetUncommitted(id object.ID) (r Record, found bool) {
	s := c.shard(id)
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.writing) > 0 {
		if w, writes := s.writing[id]; writes {
			return w.record, w.known && w.present
		}
	}
	if s.paused {
		return Record{}, false
	}
	cached, found := s.objects.get(id)
	return cached.Record, found
}

// Fill caches a record that was read from the batch after GetUncommitted missed. The cache takes ownership of the
// row.
func (c *Cache) Fill(id object.ID, r Record) {
	s := c.shard(id)
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, writes := s.writing[id]; writes {
		s.writing[id] = pendingWrite{id, r, true, true}
	} else if !s.paused && !c.untrackedWrites {
		s.objects.put(id, cachedRecord{r, c.instant()})
	}
}

// NoteUntrackedWrites declares that the current log entry creates objects without calling Write. The cache then
// cannot tell which records are uncommitted, so Fill makes none visible to readers until Committed is called.
func (c *Cache) NoteUntrackedWrites() {
	c.beginWrites()
	c.untrackedWrites = true
}

// Write notifies the cache that the current log entry writes an object, or deletes it if the parameter present is
// false. The caller sets the parameter kept if the object was already cached, and the new value is then always
// cached. Otherwise the value is cached only if it fits without evicting anything. The row is copied.
func (c *Cache) Write(id object.ID, r Record, present, kept bool) {
	s, now := c.shard(id), c.beginWrites()
	s.mu.Lock()
	s.noteWrite(now)
	s.objects.entries.Delete(id)
	_, again := s.writing[id]
	r = s.objects.truncateIfLarge(id, r)
	w := pendingWrite{present: present, known: !present || kept || s.objects.fitsWithoutEviction(id, r)}
	if present && w.known {
		w.id, w.record = copyContiguous(id, r)
	}
	s.writing[id] = w
	s.mu.Unlock()
	if !again {
		c.written = append(c.written, id)
	}
}

// Pause empties the cache and keeps it empty for readers until the current log entry is committed. It is for
// entries that change objects without calling Write.
func (c *Cache) Pause() {
	c.paused = true
	now := c.beginWrites()
	for i := range c.shards {
		s := &c.shards[i]
		s.mu.Lock()
		s.paused = true
		s.noteWrite(now)
		s.objects.entries.Clear()
		for id := range s.writing {
			s.writing[id] = pendingWrite{}
		}
		s.mu.Unlock()
	}
}

// Committed notifies the cache that the batch was committed, and makes the pending writes visible to readers.
func (c *Cache) Committed() {
	now := c.instant()
	defer c.endWrites()
	for i, id := range c.written {
		s := c.shard(id)
		s.mu.Lock()
		if w := s.writing[id]; w.known && w.present {
			s.objects.put(w.id, cachedRecord{w.record, now})
		}
		delete(s.writing, id)
		s.mu.Unlock()
		c.written[i] = ""
	}
	c.written, c.untrackedWrites = c.written[:0], false
	if !c.paused {
		return
	}
	c.paused = false
	for i := range c.shards {
		s := &c.shards[i]
		s.mu.Lock()
		s.paused = false
		s.writes++
		s.mu.Unlock()
	}
}
