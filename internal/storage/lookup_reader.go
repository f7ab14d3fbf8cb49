package storage

import "bytes"

// LookupReader speeds up many point lookups on a Reader whose data does not change. It remembers the known-empty
// range between the last lookup and the next existing key. One seek can then serve many lookups of consecutive
// keys, or of absent keys that are close together or beyond the last key. It is not safe for concurrent use.
type LookupReader struct {
	Reader
	cursors []lookupCursor // one for each distinct first key byte
}

// lookupCursor is the lookup state for all keys that have the same first byte.
type lookupCursor struct {
	first  byte
	it     *Iterator
	known  bool   // no key exists between from and the iterator's position (or the end)
	from   []byte // inclusive start of the known-empty range
	misses int    // consecutive lookups that the known-empty range did not answer
	hits   int
}

// lookupThreshold is the number of lookups after which an iterator is created. After twice as many consecutive
// misses, the cursor switches to Bloom filter probes, and only occasionally seeks to find a new empty range.
const lookupThreshold = 8

// Get implements Reader.
func (g *LookupReader) Get(dst, key []byte) (value []byte, found bool, err error) {
	if len(key) == 0 {
		return g.Reader.Get(dst, key)
	}
	at := g.cursorFor(key[0])
	if at.known && bytes.Compare(key, at.from) >= 0 && (!at.it.Valid() || bytes.Compare(key, at.it.Key()) <= 0) {
		at.hits, at.misses = at.hits+1, 0
		return at.readCurrent(dst, key)
	}
	if at.misses++; at.it == nil {
		if at.misses <= lookupThreshold {
			return g.Reader.Get(dst, key)
		}
		var upper []byte
		if at.first < 0xff {
			upper = []byte{at.first + 1}
		}
		if at.it, err = g.Reader.NewIterator([]byte{at.first}, upper); err != nil {
			return dst, false, err
		}
	}
	if at.known = at.misses <= 2*lookupThreshold || at.misses%(4*lookupThreshold) == 0; at.known {
		at.it.SeekGE(key)
		at.from = append(at.from[:0], key...)
	} else {
		at.it.probe(key)
	}
	return at.readCurrent(dst, key)
}

func (g *LookupReader) cursorFor(first byte) *lookupCursor {
	for i := range g.cursors {
		if g.cursors[i].first == first {
			return &g.cursors[i]
		}
	}
	g.cursors = append(g.cursors, lookupCursor{first: first})
	return &g.cursors[len(g.cursors)-1]
}

// readCurrent returns the value of key, given that the iterator is positioned on key if it exists. It then advances
// the iterator to establish the next known-empty range.
func (at *lookupCursor) readCurrent(dst, key []byte) (value []byte, found bool, err error) {
	if found = at.it.Valid() && bytes.Equal(at.it.Key(), key); found {
		dst = append(dst, at.it.Value()...)
	}
	if err = at.it.Err(); err == nil && found && at.known {
		at.from = append(append(at.from[:0], key...), 0)
		at.it.Next()
		err = at.it.Err()
	}
	return dst, found && err == nil, err
}

// Close closes the iterators. It does not close the underlying Reader.
func (g *LookupReader) Close() (err error) {
	for i := range g.cursors {
		if it := g.cursors[i].it; it != nil {
			if e := it.Close(); err == nil {
				err = e
			}
		}
	}
	g.cursors = nil
	return err
}
