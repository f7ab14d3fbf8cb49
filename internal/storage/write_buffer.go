package storage

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"

	"github.com/ssmr/ssmr/internal/lib/sleeplock"
)

// bufferedContent is one generation of a Raft group's data, with a write buffer in front of Pebble. A Replacement
// starts a new generation, and a split starts a new bufferedContent of the same generation.
//
// Recent commits are deduplicated by key in the buffer, and later drained to Pebble as one sorted batch. The buffer
// is drained when it is full, when an operation needs key order (an iterator, a snapshot or a range deletion), and
// when durability is requested. A frequently updated key therefore reaches Pebble only once. Sorted inserts are
// also cheaper than small commits, for which Pebble must search for the position of each key.
type bufferedContent struct {
	*spaceLayout

	drainMu sleeplock.Mutex // held while writing to Pebble or to ingestion files
	order   []uint32        // sort buffer, guarded by drainMu

	mu             sync.RWMutex // guards the fields below; not held during Pebble calls
	recent         *writeBuffer // receives new commits
	draining       *writeBuffer // being written to Pebble, and immutable until that is done
	drainCount     uint64       // number of completed drains
	dropped        bool         // this generation was replaced, so nothing more is written
	drainScheduled bool         // a background drain is about to start

	ingestPauseBytes atomic.Int64 // see shouldPauseIngest
}

// writeBuffer holds the writes of several commits. If a key is in both changes and ingested, changes has the newer
// value.
type writeBuffer struct {
	changes  changeSet
	ingested []*pendingIngestion
	runBytes int // total size of the in-memory runs in ingested
}

// size returns the size of the buffered keys and values in bytes. The result is at least minChangeBytes times the
// number of changes, even if the keys and values are shorter.
func (c *writeBuffer) size() int {
	return max(c.changes.size(), minChangeBytes*len(c.changes.list)) + c.runBytes
}

// minChangeBytes limits the number of short keys in one drained batch. Pebble estimates about 200 bytes of memtable
// space per key, and flushes the memtable early if a batch might fill half of it.
const minChangeBytes = 100

func (c *writeBuffer) empty() bool { return len(c.changes.list)+len(c.ingested) == 0 }

func (c *writeBuffer) reset() {
	c.changes.reset()
	c.ingested, c.runBytes = nil, 0
}

// mayHaveIngested reports whether key is in the key range of one of the buffer's pending ingestions.
func (c *writeBuffer) mayHaveIngested(key []byte) bool {
	return slices.ContainsFunc(c.ingested, func(t *pendingIngestion) bool { return t.has(key) })
}

// writeBufferBytes returns the buffer size that triggers a background drain. At twice this size, commits wait for
// the drain.
func (o *Options) writeBufferBytes() int { return o.MemTableBytes / 16 }

func newBufferedContent(l *spaceLayout) *bufferedContent {
	return &bufferedContent{spaceLayout: l, recent: new(writeBuffer), draining: new(writeBuffer)}
}

// lookup appends the value of key to dst. The caller must have called s.enter.
//
// If the key is not buffered, lookup reads it from Pebble by calling its function argument, stored, with the current
// drainCount. That function may reuse a view of Pebble for as long as the count is unchanged, because the view then
// still contains every earlier commit that is not in the buffer.
func (c *bufferedContent) lookup(s *Store, dst, key []byte, stored func(dst, key []byte, moves uint64) ([]byte, bool, error)) (value []byte, found bool, err error) {
	hash, ingested := hashOf(key), false
	c.mu.RLock()
	for _, from := range [2]*writeBuffer{c.recent, c.draining} {
		if one := from.changes.find(hash, key); one != nil {
			value, found = from.changes.get(dst, one)
			c.mu.RUnlock()
			return value, found, nil
		}
		ingested = ingested || from.mayHaveIngested(key)
	}
	moves := c.drainCount
	c.mu.RUnlock()
	if ingested {
		if err := c.drainForRead(s); err != nil {
			return dst, false, err
		}
		moves++
	}
	return stored(dst, key, moves)
}

// commit adds writes to the buffer atomically, and takes ownership of runs. The caller must have called s.enter.
func (c *bufferedContent) commit(s *Store, writes *changeSet, runs []*sortedRun) error {
	c.mu.Lock()
	enough := s.opts.writeBufferBytes()
	for c.recent.size() >= 2*enough || !c.recent.changes.hasCapacity(writes.size()) {
		c.mu.Unlock()
		if err := c.freeBufferSpace(s); err != nil {
			return err
		}
		c.mu.Lock()
	}
	c.recent.changes.addAll(writes)
	c.addRuns(runs)
	send := c.recent.size() >= enough && !c.drainScheduled
	c.drainScheduled = c.drainScheduled || send
	c.mu.Unlock()
	if send {
		go c.drainInBackground(s)
	}
	return nil
}

// drainInBackground frees buffer space. It ignores errors, which occur only if the store has failed or is closed.
func (c *bufferedContent) drainInBackground(s *Store) {
	if s.enter() != nil {
		return
	}
	defer s.leave()
	_ = c.freeBufferSpace(s)
}

// freeBufferSpace moves buffered writes to ingestion files or to Pebble. The caller must have called s.enter.
func (c *bufferedContent) freeBufferSpace(s *Store) error {
	c.drainMu.Lock()
	defer c.drainMu.Unlock()
	c.mu.Lock()
	c.drainScheduled = false
	ingesting := len(c.recent.ingested) > 0
	c.mu.Unlock()
	if ingesting && s.Err() == nil {
		if hasCapacity, err := c.writeRuns(s); err != nil {
			return s.failBufferedWrites(err)
		} else if hasCapacity {
			return nil
		}
	}
	return c.drainLocked(s)
}

// failBufferedWrites fails the store because committed writes could not be drained.
func (s *Store) failBufferedWrites(err error) error {
	s.fail(fmt.Errorf("could not write buffered commits: %w", err))
	return s.Err()
}

// drainForRead drains the buffer for a reader. If an ingestion is in progress, it also pauses direct ingestion; see
// ingestPauseLength.
func (c *bufferedContent) drainForRead(s *Store) error {
	c.mu.RLock()
	if len(c.recent.ingested)+len(c.draining.ingested) > 0 || c.ingestPauseBytes.Load() > 0 {
		c.ingestPauseBytes.Store(s.opts.ingestPauseLength())
	}
	c.mu.RUnlock()
	return c.drainAll(s)
}

// scan returns an iterator over r that merges three sources, from oldest to newest: Pebble's data, a copy of the
// buffered changes, and a copy of the change set passed as later. If r contains many changes, scan shrinks r to
// limit the copying. The caller must have called s.enter.
func (c *bufferedContent) scan(s *Store, later *changeSet, r *keyRange, prefix *generationPrefix, part []byte) (*Iterator, error) {
	c.drainMu.Lock() // keeps the draining buffer empty
	defer c.drainMu.Unlock()
	c.mu.RLock()
	ingesting := len(c.recent.ingested) > 0
	c.mu.RUnlock()
	if ingesting {
		if err := c.drainLocked(s); err != nil {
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
		it, err = iterate(s, copied, noClock, prefix, part, *r)
	}
	if err != nil {
		_ = copied.Close()
		return nil, err
	}
	it.copied = copied
	return it, nil
}

// drainAll blocks until Pebble has all writes that were committed before the call. The caller must have called
// s.enter.
func (c *bufferedContent) drainAll(s *Store) error {
	c.drainMu.Lock()
	defer c.drainMu.Unlock()
	return c.drainLocked(s)
}

// drainLocked is drainAll for callers that hold drainMu.
func (c *bufferedContent) drainLocked(s *Store) error {
	c.mu.Lock()
	if c.dropped {
		c.recent.reset()
	}
	if err := s.Err(); err != nil || c.recent.empty() { // after a failure, earlier drained writes may be lost
		c.mu.Unlock()
		return err
	}
	c.recent, c.draining = c.draining, c.recent
	c.mu.Unlock()
	if err := c.writeDraining(s); err != nil {
		return s.failBufferedWrites(err)
	}
	c.mu.Lock()
	c.draining.reset()
	c.drainCount++
	c.mu.Unlock()
	return nil
}

// writeDraining writes the draining buffer to Pebble.
func (c *bufferedContent) writeDraining(s *Store) error {
	changes := &c.draining.changes
	b := s.db.NewBatchWithSize(changes.size() + 16*len(changes.list))
	defer b.Close()
	if err := s.finishIngested(c.draining.ingested, b); err != nil {
		return err
	}
	c.order = changes.ordered(c.order[:0])
	if err := changes.write(b, c.order); err != nil {
		return err
	}
	return s.apply(b, pebble.NoSync, s.db.Apply)
}

// drop marks the generation as replaced, so that its buffered writes never reach Pebble.
func (c *bufferedContent) drop() {
	c.drainMu.Lock()
	defer c.drainMu.Unlock()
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
