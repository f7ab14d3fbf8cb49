package storage

import "bytes"

// LookupReader speeds up many point lookups on a Reader whose data does not change. It remembers the known-empty
// range between the last lookup and the next existing key. One seek can then serve many lookups of consecutive
// keys, or of absent keys that are close together or beyond the last key. It is not safe for concurrent use.
type Gaps struct {
	Reader
	gaps []gap // one for each distinct first key byte
}

// lookupCursor is the lookup state for all keys that have the same first byte.
type gap struct {
	first byte
	it    *Iterator
	known bool   // no key exists between from and the iterator's position (or the end)
	from  []byte // inclusive start of the known-empty range
	looks int    // consecutive lookups that the known-empty range did not answer
	saved int
}

// lookupThreshold is the number of lookups after which an iterator is created. After twice as many consecutive
// misses, the cursor switches to Bloom filter probes, and only occasionally seeks to find a new empty range.
const gapLooks = 8

// Get implements Reader.
func (g *Gaps) Get(dst, key []byte) (value []byte, found bool, err error) {
	if len(key) == 0 {
		return g.Reader.Get(dst, key)
	}
	at := g.of(key[0])
	if at.known && bytes.Compare(key, at.from) >= 0 && (!at.it.Valid() || bytes.Compare(key, at.it.Key()) <= 0) {
		at.saved, at.looks = at.saved+1, 0
		return at.take(dst, key)
	}
	if at.looks++; at.it == nil {
		if at.looks <= gapLooks {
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
	if at.known = at.looks <= 2*gapLooks || at.looks%(4*gapLooks) == 0; at.known {
		at.it.SeekGE(key)
		at.from = append(at.from[:0], key...)
	} else {
		at.it.probe(key)
	}
	return at.take(dst, key)
}

func (g *Gaps) of(first byte) *gap {
	for i := range g.gaps {
		if g.gaps[i].first == first {
			return &g.gaps[i]
		}
	}
	g.gaps = append(g.gaps, gap{first: first})
	return &g.gaps[len(g.gaps)-1]
}

// readCurrent returns the value of key, given that the iterator is positioned on key if it exists. It then advances
// the iterator to establish the next known-empty range.
func (at *gap) take(dst, key []byte) (value []byte, found bool, err error) {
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
func (g *Gaps) Close() (err error) {
	for i := range g.gaps {
		if it := g.gaps[i].it; it != nil {
			if e := it.Close(); err == nil {
				err = e
			}
		}
	}
	g.gaps = nil
	return err
}
