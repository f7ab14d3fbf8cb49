package storage

import "bytes"

// Gaps is a Reader of something that does not change, for who looks up many keys. It remembers what lies behind the last one: who
// looks for keys that follow each other, or for many that are not there, near each other or behind all others, seeks once for all
// of them. It belongs to one goroutine.
type Gaps struct {
	Reader
	gaps []gap // by the first bytes of keys
}

// gap is what is known of the keys with one first byte.
type gap struct {
	first byte
	it    *Iterator
	known bool   // there is no key between from and that of it; where it has none, to the last with this first byte
	from  []byte // the first that is known not to be there
	looks int    // that were not saved, since the last one that was
	saved int
}

// An iterator is made when so many keys have been looked up. One that has not saved a look among twice as many asks filters, and looks
// for a gap at every so many.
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

// take is Get where the iterator is at the key, if that is there. It goes on to the next one.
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

// Close lets the iterators go. The Reader stays open.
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
