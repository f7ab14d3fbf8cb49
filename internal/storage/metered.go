package storage

import "github.com/cockroachdb/pebble/v2"

// Meter is told of work, in units of about a byte that is read. Its error ends the work.
type Meter interface{ Spend(units int64) error }

// Metered is a Reader whose iterators can be ended within a move: the way to the next key may lead over millions that were
// deleted, and are not compacted away yet. The Meter's error is that of the iterator then.
type Metered struct {
	Reader
	Meter Meter
}

// NewIterator implements Reader.
func (m *Metered) NewIterator(lower, upper []byte) (*Iterator, error) {
	i, err := m.Reader.NewIterator(lower, upper)
	if err == nil {
		i.it.meter = m.Meter
	}
	return i, err
}

// cursor is an iterator of Pebble that tells a meter of the keys that it passes.
type cursor struct {
	*pebble.Iterator
	meter  Meter // may be nil
	passed int
}

// The meter is told of so many keys at once, and each costs keyWork.
const passedKeys, keyWork = 1 << 10, 64

// refused is the panic by which a move is left: Pebble has no other way out.
type refused struct{ err error }

// pass is pebble.IterOptions.SkipPoint, which is asked for deleted keys, too. It skips none.
func (c *cursor) pass([]byte) bool {
	if c.passed++; c.passed%passedKeys == 0 && c.meter != nil {
		if err := c.meter.Spend(passedKeys * keyWork); err != nil {
			panic(refused{err})
		}
	}
	return false
}

// move moves the iterator, unless it has failed.
func (i *Iterator) move(how func(*pebble.Iterator) bool) bool {
	if i.refused {
		return false
	}
	returned := false
	defer func() {
		if returned {
			return
		}
		switch p := recover().(type) {
		case nil: // the goroutine is ended, as the store has failed
		case refused:
			i.err, i.refused = p.err, true
		default:
			panic(p)
		}
	}()
	ok := how(i.it.Iterator)
	returned = true
	return ok
}
