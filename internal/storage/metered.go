package storage

import "github.com/cockroachdb/pebble/v2"

// Meter accounts for work, in units of roughly one byte read. If Spend returns an error, the work is aborted.
type Meter interface{ Spend(units int64) error }

// MeteredReader is a Reader whose iterators can be interrupted within a single step. One step may skip millions of
// tombstones that have not been compacted yet. An error from the Meter becomes the iterator's error.
type MeteredReader struct {
	Reader
	Meter Meter
}

// NewIterator implements Reader.
func (m *MeteredReader) NewIterator(lower, upper []byte) (*Iterator, error) {
	i, err := m.Reader.NewIterator(lower, upper)
	if err == nil {
		i.it.meter = m.Meter
	}
	return i, err
}

// meteredCursor is a Pebble iterator that charges a Meter for the keys that it visits.
type meteredCursor struct {
	*pebble.Iterator
	meter  Meter // may be nil
	passed int
	run    deletedRun // of the current move
}

// The meter is charged once every keysPerCharge keys, at unitsPerKey for each key.
const keysPerCharge, unitsPerKey = 1 << 10, 64

// meterAbort is the panic value that interrupts an iterator step. Pebble offers no other way to abort one.
type meterAbort struct{ err error }

// countKey implements pebble.IterOptions.SkipPoint, which Pebble also calls for deleted keys. It never skips a key.
func (c *meteredCursor) countKey(key []byte) bool {
	c.run.addKey(key)
	if c.passed++; c.passed%keysPerCharge == 0 && c.meter != nil {
		if err := c.meter.Spend(keysPerCharge * unitsPerKey); err != nil {
			panic(meterAbort{err})
		}
	}
	return false
}

// move moves the iterator, unless it has failed.
func (i *Iterator) move(reverse bool, how func(*pebble.Iterator) bool) bool {
	if i.aborted {
		return false
	}
	returned := false
	defer func() {
		if returned {
			return
		}
		switch p := recover().(type) {
		case nil: // runtime.Goexit after a store failure
		case meterAbort:
			i.err, i.aborted = p.err, true
		default:
			panic(p)
		}
	}()
	i.it.run.reset()
	ok := how(i.it.Iterator)
	returned = true
	if i.it.run.cost >= i.minRun {
		return i.reportRun(ok, reverse) && ok
	}
	return ok
}
