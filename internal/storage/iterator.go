package storage

import (
	"math"

	"github.com/cockroachdb/pebble/v2"
)

// Iterator iterates over keys in byte order, forward or backward. It starts unpositioned, and is not safe for
// concurrent use. Each positioning method reports whether the iterator is at a key. If it is not, Err distinguishes
// an error from the end of the range.
type Iterator struct {
	store   *Store
	it      *meteredCursor
	prefix  *generationPrefix
	part    []byte
	shared  *sharedSnapshot // if not nil, reuses the Pebble iterator after Close
	copied  *pebble.Batch   // if not nil, a copy of buffered writes that Close frees
	buf     []byte
	err     error
	aborted bool // a Meter interrupted a positioning call

	bounds keyRange
	clock  uint64      // knownEmpty.now before the iterator's view was created, or noClock
	empty  emptyRanges // the known-empty ranges within bounds, including those that are newer than clock
	minRun int         // see minDeletedRun
}

// newIterator makes an iterator; the caller has entered the store. See Iterator.clock for the argument clock.
func newIterator(s *Store, r pebble.Reader, clock uint64, p *generationPrefix, part, lower, upper []byte) (*Iterator, error) {
	from, to := iteratorBounds(p, part, lower, upper)
	return iterate(s, r, clock, p, part, keyRange{from, to})
}

// iterate is like newIterator, but takes full Pebble keys as bounds.
func iterate(s *Store, r pebble.Reader, clock uint64, p *generationPrefix, part []byte, keys keyRange) (*Iterator, error) {
	it := new(meteredCursor)
	opts := &pebble.IterOptions{SkipPoint: it.countKey, LowerBound: keys.from, UpperBound: keys.to, UseL6Filters: true}
	var err error
	if it.Iterator, err = r.NewIter(opts); err != nil {
		return nil, translateError(err)
	}
	return wrapCursor(s, it, clock, p, part, keys), nil
}

// wrapCursor returns an Iterator for an open Pebble iterator with the given bounds.
func wrapCursor(s *Store, it *meteredCursor, clock uint64, p *generationPrefix, part []byte, bounds keyRange) *Iterator {
	s.handles.Add(1)
	i := &Iterator{store: s, it: it, prefix: p, part: part, bounds: bounds, clock: clock, minRun: math.MaxInt}
	if clock != noClock && !s.opts.ForLog {
		i.empty, i.minRun = s.empty.ranges().after(bounds.from).before(bounds.to), minDeletedRun
	}
	return i
}

// iteratorBounds converts an iterator's bounds to full Pebble keys.
func iteratorBounds(p *generationPrefix, part, lower, upper []byte) (from, to []byte) {
	size := maxKeyPrefixLen + len(part) + len(lower)
	both := make([]byte, 0, size+maxKeyPrefixLen+len(part)+len(upper))
	from = p.key(both[:0:size], kindUser, part, lower)
	if upper == nil {
		return from, p.end(kindUser, part)
	}
	return from, p.key(both[size:size], kindUser, part, upper)
}

// First moves to the first key.
func (i *Iterator) First() bool {
	if len(i.empty) == 0 {
		return i.move(false, (*pebble.Iterator).First)
	}
	return i.seekGE(i.bounds.from)
}

// Last moves to the last key.
func (i *Iterator) Last() bool {
	if len(i.empty) == 0 {
		return i.move(true, (*pebble.Iterator).Last)
	}
	return i.seekLT(i.bounds.to)
}

// Next moves to the next key.
func (i *Iterator) Next() bool {
	if len(i.empty) == 0 || !i.Valid() {
		return i.move(false, (*pebble.Iterator).Next)
	}
	return i.move(false, func(it *pebble.Iterator) bool { return i.forward(it.Key(), it.NextWithLimit) })
}

// Prev moves to the key before.
func (i *Iterator) Prev() bool {
	if len(i.empty) == 0 || !i.Valid() {
		return i.move(true, (*pebble.Iterator).Prev)
	}
	return i.move(true, func(it *pebble.Iterator) bool { return i.backward(it.Key(), it.PrevWithLimit) })
}

// SeekGE moves to the first key that is not less than key.
func (i *Iterator) SeekGE(key []byte) bool {
	i.buf = i.prefix.key(i.buf[:0], kindUser, i.part, key)
	return i.seekGE(i.buf)
}

func (i *Iterator) seekGE(key []byte) bool {
	return i.move(false, func(it *pebble.Iterator) bool {
		return i.forward(key, func(limit []byte) pebble.IterValidityState { return it.SeekGEWithLimit(key, limit) })
	})
}

// SeekLT moves to the last key that is less than key.
func (i *Iterator) SeekLT(key []byte) bool {
	i.buf = i.prefix.key(i.buf[:0], kindUser, i.part, key)
	return i.seekLT(i.buf)
}

func (i *Iterator) seekLT(key []byte) bool {
	return i.move(true, func(it *pebble.Iterator) bool {
		return i.backward(key, func(limit []byte) pebble.IterValidityState { return it.SeekLTWithLimit(key, limit) })
	})
}

// Valid reports whether the iterator is at a key.
func (i *Iterator) Valid() bool { return !i.aborted && i.it.Valid() }

// Key returns the key. It is valid until the iterator moves.
func (i *Iterator) Key() []byte { return i.it.Key()[maxKeyPrefixLen+len(i.part):] }

// Value returns the value. It is valid until the iterator moves. After an error,
// which Err returns, it is nil.
func (i *Iterator) Value() []byte {
	v, err := i.it.ValueAndErr()
	if err != nil {
		if i.err == nil {
			i.err = translateError(err)
		}
		return nil
	}
	return v
}

// Err returns the error that ended the iteration, if any.
func (i *Iterator) Err() error {
	if i.err != nil {
		return i.err
	}
	return translateError(i.it.Error())
}

// Close ends the iteration and returns its error. It is idempotent.
func (i *Iterator) Close() error {
	if i.it == nil {
		return i.err
	}
	if i.it.meter = nil; i.shared == nil || i.aborted || !i.shared.cacheIterator(i.it) {
		if err := translateError(i.it.Close()); i.err == nil {
			i.err = err
		}
	}
	if i.copied != nil {
		_ = i.copied.Close()
	}
	i.it = nil
	i.store.handles.Add(-1)
	return i.err
}
