package objects

import (
	"hash/maphash"
	"sync"
	"unsafe"

	"github.com/ssmr/ssmr/internal/object"
)

const (
	cacheShards = 32
	// noTicket is the ticket of a miss that must not be filled.
	noTicket = ^uint64(0)
)

// Cache keeps objects that reads or commands have found in the store, one by one, so that
// the next who wants one need not look there. Readers use it beside the goroutine that
// applies. What it says of an object is at every moment what the store says (Get), and to
// that goroutine what store and batch say together (Newest):
//
//   - An object that an entry writes is taken out before the entry's batch can be
//     committed; what is written is put in when it was (Committed), if the command had read
//     the object or there is room. Meanwhile readers ask the store.
//   - What a reader has read is put in only if nothing of the shard was written since
//     before it was read (the ticket).
type Cache struct {
	seed    maphash.Seed
	shards  [cacheShards]cacheShard
	written []object.ID // since the last commit; of the goroutine that applies
	paused  bool        // all shards are; of the goroutine that applies
	unseen  bool        // see Unseen; of the goroutine that applies

	tail       Tail // room for WriteTail
	tailCopies int  // by WriteTail, since the last commit
}

type cacheShard struct {
	mu      sync.Mutex // guards what follows
	writes  uint64
	paused  bool // nothing is told, or taken in
	writing map[object.ID]written
	objects recent
}

// written is what becomes of an object with the next commit.
type written struct {
	id      object.ID // beside the row; see copied
	record  Record
	present bool
	known   bool // the record is
}

// Reset empties the cache, and bounds the bytes that it keeps.
func (c *Cache) Reset(limit int) {
	if c.seed == (maphash.Seed{}) {
		c.seed = maphash.MakeSeed()
	}
	for i := range c.shards {
		s := &c.shards[i]
		s.mu.Lock()
		s.objects, s.paused = newRecent(limit/cacheShards), false
		s.writes++
		s.writing = make(map[object.ID]written)
		s.mu.Unlock()
	}
	c.written, c.paused, c.unseen = c.written[:0], false, false
}

func (c *Cache) shard(id object.ID) *cacheShard {
	return &c.shards[maphash.String(c.seed, string(id))%cacheShards]
}

// Get returns an object; its row must not be changed. The ticket is for put, where it
// is not found.
func (c *Cache) Get(id object.ID) (r Record, found bool, ticket uint64) {
	s := c.shard(id)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.paused {
		return Record{}, false, noTicket
	}
	if r, found = s.objects.get(id); found && r.More == 0 {
		return r, true, noTicket
	}
	if len(s.writing) > 0 {
		if _, writes := s.writing[id]; writes {
			return Record{}, false, noTicket
		}
	}
	return Record{}, false, s.writes
}

// RowBytes is the size of an object's row, as far as that is known here; else 0.
func (c *Cache) RowBytes(id object.ID) int {
	s := c.shard(id)
	s.mu.Lock()
	defer s.mu.Unlock()
	r, _ := s.objects.get(id)
	return r.RowBytes()
}

// copied returns copies of an id and a row that lie side by side: who has compared the id has the row in the
// processor's cache.
func copied(id object.ID, r Record) (object.ID, Record) {
	both := append(append(make([]byte, 0, len(id)+len(r.Row)), id...), r.Row...)
	r.Row = both[len(id):]
	return object.ID(unsafe.String(unsafe.SliceData(both), len(id))), r
}

// put takes in what the store said after the get that gave the ticket.
func (c *Cache) put(id object.ID, r Record, ticket uint64) {
	if ticket == noTicket {
		return
	}
	s := c.shard(id)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.writes == ticket && !s.paused {
		s.objects.put(copied(id, s.objects.cut(id, r)))
	}
}

// Newest returns an object with what was written since the last commit, or the beginning of a large one; its
// row must not be changed. It belongs to the goroutine that applies, as does all that follows.
func (c *Cache) Newest(id object.ID) (r Record, found bool) {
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
	return s.objects.get(id)
}

// Keep takes in what the batch said of an object after newest has not found it. The row
// becomes the cache's.
func (c *Cache) Keep(id object.ID, r Record) {
	s := c.shard(id)
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, writes := s.writing[id]; writes {
		s.writing[id] = written{id, r, true, true}
	} else if !s.paused && !c.unseen {
		s.objects.put(id, r)
	}
}

// Unseen says that an entry writes objects which were not there, and that Write is not told of: what the batch says of an
// object may be one of them, and is not for readers yet.
func (c *Cache) Unseen() { c.unseen = true }

// Write says that an entry writes an object. What becomes of it is kept if it was kept
// before, or nothing is thrown out for it; the row is copied.
func (c *Cache) Write(id object.ID, r Record, present, kept bool) {
	s := c.shard(id)
	s.mu.Lock()
	s.writes++
	s.objects.remove(id)
	_, again := s.writing[id]
	r = s.objects.cut(id, r)
	w := written{present: present, known: !present || kept || s.objects.room(id, r)}
	if present && w.known {
		w.id, w.record = copied(id, r)
	}
	s.writing[id] = w
	s.mu.Unlock()
	if !again {
		c.written = append(c.written, id)
	}
}

// Pause empties the cache, and keeps it empty for readers until the entry is committed: it
// writes objects unseen.
func (c *Cache) Pause() {
	c.paused = true
	for i := range c.shards {
		s := &c.shards[i]
		s.mu.Lock()
		s.paused = true
		s.writes++
		s.objects.clear()
		for id := range s.writing {
			s.writing[id] = written{}
		}
		s.mu.Unlock()
	}
}

// Committed says that the store has what was written.
func (c *Cache) Committed() {
	for i, id := range c.written {
		s := c.shard(id)
		s.mu.Lock()
		if w := s.writing[id]; w.known && w.present {
			s.objects.put(w.id, w.record)
		}
		delete(s.writing, id)
		s.mu.Unlock()
		c.written[i] = ""
	}
	c.written, c.unseen, c.tailCopies = c.written[:0], false, 0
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
