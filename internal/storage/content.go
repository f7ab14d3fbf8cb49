package storage

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
)

// content is what a group has in a store, up to where it is replaced as a whole. What was
// committed last is not in Pebble yet: it is gathered by key, and goes there in the order
// of the keys, all at once, when it is enough, or when somebody needs an order (an iterator,
// a snapshot, the deletion of a range) or durability. So a key that is written often is
// written to Pebble once, and of the others each is put beside the one before, where a
// commit of a few keys has to look for the place of each.
type content struct {
	*prefix

	moving sync.Mutex // held while something goes to Pebble, or into files for it
	order  []uint32   // guarded by moving

	mu      sync.RWMutex // guards what follows; not held while Pebble is called
	recent  *commits     // not on the way to Pebble
	leaving *commits     // on the way to Pebble; it does not change meanwhile
	moves   uint64       // how often commits have gone to Pebble
	dropped bool         // replaced: nothing goes to Pebble any more
	sent    bool         // room is about to be made

	yielding atomic.Int64 // bytes; see yields
}

// commits is what some commits have written. Where a key is in both, changes has the later write.
type commits struct {
	changes  changes
	ingested []*ingested
	runBytes int // of those of ingested
}

// size is that of the keys and values in memory, where a change counts for leastChangeBytes on average.
func (c *commits) size() int {
	return max(c.changes.size(), leastChangeBytes*len(c.changes.list)) + c.runBytes
}

// leastChangeBytes keeps batches of short keys from having too many. Pebble reckons some 200 bytes of a memtable for each, and flushes
// whatever the memtable has where a batch may take half of it.
const leastChangeBytes = 100

func (c *commits) empty() bool { return len(c.changes.list)+len(c.ingested) == 0 }

func (c *commits) reset() {
	c.changes.reset()
	c.ingested, c.runBytes = nil, 0
}

// mayHaveIngested reports whether a key lies among the ingested ones.
func (c *commits) mayHaveIngested(key []byte) bool {
	return slices.ContainsFunc(c.ingested, func(t *ingested) bool { return t.has(key) })
}

// recentBytes is the size of keys and values from which recent commits leave memory. Where
// they have come to twice as much the next commit waits for that.
func (o *Options) recentBytes() int { return o.MemTableBytes / 16 }

func newContent(p *prefix) *content {
	return &content{prefix: p, recent: new(commits), leaving: new(commits)}
}

// look appends the value of a key to dst. Where that is not among the changes, stored asks Pebble: all that was committed
// before is in recent changes or in Pebble while moves is unchanged. The caller has entered the store.
func (c *content) look(s *Store, dst, key []byte, stored func(dst, key []byte, moves uint64) ([]byte, bool, error)) (value []byte, found bool, err error) {
	hash, ingested := hashOf(key), false
	c.mu.RLock()
	for _, from := range [2]*commits{c.recent, c.leaving} {
		if one := from.changes.find(hash, key); one != nil {
			value, found = from.changes.get(dst, one)
			c.mu.RUnlock()
			return value, found, nil
		}
		ingested = ingested || from.mayHaveIngested(key)
	}
	moves := c.moves
	c.mu.RUnlock()
	if ingested {
		if err := c.writeThrough(s); err != nil {
			return dst, false, err
		}
		moves++
	}
	return stored(dst, key, moves)
}

// commit makes writes visible, all or none, and takes the runs over. The caller has entered the store.
func (c *content) commit(s *Store, writes *changes, runs []*run) error {
	c.mu.Lock()
	enough := s.opts.recentBytes()
	for c.recent.size() >= 2*enough || !c.recent.changes.hasRoom(writes.size()) {
		c.mu.Unlock()
		if err := c.makeRoom(s); err != nil {
			return err
		}
		c.mu.Lock()
	}
	c.recent.changes.addAll(writes)
	c.addRuns(runs)
	send := c.recent.size() >= enough && !c.sent
	c.sent = c.sent || send
	c.mu.Unlock()
	if send {
		go c.send(s)
	}
	return nil
}

// send makes room. Where that fails the store has failed, or is closed.
func (c *content) send(s *Store) {
	if s.enter() != nil {
		return
	}
	defer s.leave()
	_ = c.makeRoom(s)
}

// makeRoom takes recent commits out of memory. The caller has entered the store.
func (c *content) makeRoom(s *Store) error {
	c.moving.Lock()
	defer c.moving.Unlock()
	c.mu.Lock()
	c.sent = false
	ingesting := len(c.recent.ingested) > 0
	c.mu.Unlock()
	if ingesting && s.Err() == nil {
		if room, err := c.writeRuns(s); err != nil {
			return s.lose(err)
		} else if room {
			return nil
		}
	}
	return c.moveRecent(s)
}

// lose fails the store because of commits that cannot be written.
func (s *Store) lose(err error) error {
	s.fail(fmt.Errorf("recent changes: %w", err))
	return s.Err()
}

// writeThrough is moveAll for a reader.
func (c *content) writeThrough(s *Store) error {
	c.mu.RLock()
	if len(c.recent.ingested)+len(c.leaving.ingested) > 0 || c.yielding.Load() > 0 {
		c.yielding.Store(s.opts.yieldedBytes())
	}
	c.mu.RUnlock()
	return c.moveAll(s)
}

// scan makes an iterator over Pebble and a copy of the recent changes, and of later ones, in a range, which it may have end earlier. The caller
// has entered the store.
func (c *content) scan(s *Store, later *changes, r *keyRange, part []byte) (*Iterator, error) {
	c.moving.Lock() // so nothing is leaving
	defer c.moving.Unlock()
	c.mu.RLock()
	ingesting := len(c.recent.ingested) > 0
	c.mu.RUnlock()
	if ingesting {
		if err := c.moveRecent(s); err != nil {
			return nil, err
		}
	}
	copied := s.db.NewIndexedBatch()
	c.mu.RLock()
	err := c.recent.changes.write(copied, c.recent.changes.firstIn(r))
	c.mu.RUnlock()
	if err == nil {
		err = later.write(copied, later.firstIn(r))
	}
	var it *Iterator
	if err == nil {
		it, err = iterate(s, copied, c.prefix, part, *r)
	}
	if err != nil {
		_ = copied.Close()
		return nil, err
	}
	it.copied = copied
	return it, nil
}

// moveAll returns when Pebble has all that was committed before the call. The caller has entered the store.
func (c *content) moveAll(s *Store) error {
	c.moving.Lock()
	defer c.moving.Unlock()
	return c.moveRecent(s)
}

// moveRecent is moveAll where moving is held.
func (c *content) moveRecent(s *Store) error {
	c.mu.Lock()
	if c.dropped {
		c.recent.reset()
	}
	if err := s.Err(); err != nil || c.recent.empty() { // what was to be moved before may be lost
		c.mu.Unlock()
		return err
	}
	c.recent, c.leaving = c.leaving, c.recent
	c.mu.Unlock()
	if err := c.move(s); err != nil {
		return s.lose(err)
	}
	c.mu.Lock()
	c.leaving.reset()
	c.moves++
	c.mu.Unlock()
	return nil
}

// move writes what is leaving to Pebble.
func (c *content) move(s *Store) error {
	changes := &c.leaving.changes
	b := s.db.NewBatchWithSize(changes.size() + 16*len(changes.list))
	defer b.Close()
	if err := s.finishIngested(c.leaving.ingested, b); err != nil {
		return err
	}
	c.order = changes.ordered(c.order[:0])
	if err := changes.write(b, c.order); err != nil {
		return err
	}
	return s.apply(b, pebble.NoSync, s.db.Apply)
}

// drop has nothing go to Pebble any more.
func (c *content) drop() {
	c.moving.Lock()
	defer c.moving.Unlock()
	c.mu.Lock()
	c.dropped = true
	list := c.recent.ingested
	c.mu.Unlock()
	for _, t := range list {
		if t.file != nil {
			t.file.discard()
		}
	}
}
