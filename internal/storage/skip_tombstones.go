package storage

import (
	"bytes"

	"github.com/cockroachdb/pebble/v2"
)

// This file makes an Iterator seek over known-empty ranges, and report new ones (see knownEmpty).

const (
	// minDeletedRun is the number of tombstones in a row at which an iterator reports them. Each report raises the
	// iterator's threshold by as much again, so that a scan of a table with many short runs reports only a few.
	minDeletedRun = 32
	// seekCost is the number of tombstones that can be passed in the time of one seek.
	seekCost = 8
)

// deletedRun describes the keys that an iterator has passed during one move.
type deletedRun struct {
	cost int // in tombstones
	// keyRange covers the passed keys, except for the first one: most moves pass only one key, and need not copy it.
	keyRange
}

func (d *deletedRun) reset() { d.cost, d.from, d.to = 0, d.from[:0], d.to[:0] }

func (d *deletedRun) addKey(key []byte) {
	if d.cost++; d.cost == 1 {
		return
	}
	d.extendDown(key)
	if bytes.Compare(key, d.to) >= 0 {
		d.to = append(append(d.to[:0], key...), 0)
	}
}

func (d *deletedRun) addRange(r keyRange) {
	d.cost += seekCost
	d.extendDown(r.from)
	if bytes.Compare(r.to, d.to) > 0 {
		d.to = append(d.to[:0], r.to...)
	}
}

func (d *deletedRun) extendDown(key []byte) {
	if len(d.from) == 0 || bytes.Compare(key, d.from) < 0 {
		d.from = append(d.from[:0], key...)
	}
}

// forward moves forward over tombstones. Its first move is start, which continues from the given key and stops at a
// limit. If the limit is reached, a known-empty range begins there, and the iterator seeks to its end.
func (i *Iterator) forward(key []byte, start func(limit []byte) pebble.IterValidityState) bool {
	ahead := i.empty.after(key)
	var skipped keyRange
	step := func(limit []byte) pebble.IterValidityState {
		if skipped.to == nil {
			return start(limit)
		}
		return i.it.SeekGEWithLimit(skipped.to, limit)
	}
	for {
		for len(ahead) > 0 && ahead[0].since > i.clock {
			ahead = ahead[1:]
		}
		if len(ahead) == 0 {
			return step(nil) == pebble.IterValid
		}
		if state := step(ahead[0].from); state != pebble.IterAtLimit {
			return state == pebble.IterValid
		}
		skipped = keyRange{ahead[0].from, ahead[0].from}
		for ; len(ahead) > 0 && ahead[0].since <= i.clock && bytes.Equal(ahead[0].from, skipped.to); ahead = ahead[1:] {
			i.store.empty.touch(ahead[0])
			skipped.to = ahead[0].to
		}
		i.it.run.addRange(skipped)
	}
}

// backward is like forward, in the opposite direction.
func (i *Iterator) backward(key []byte, start func(limit []byte) pebble.IterValidityState) bool {
	ahead := i.empty.before(key)
	var skipped keyRange
	step := func(limit []byte) pebble.IterValidityState {
		if skipped.from == nil {
			return start(limit)
		}
		return i.it.SeekLTWithLimit(skipped.from, limit)
	}
	for n := len(ahead) - 1; ; {
		for n >= 0 && ahead[n].since > i.clock {
			n--
		}
		if n < 0 {
			return step(nil) == pebble.IterValid
		}
		if state := step(ahead[n].to); state != pebble.IterAtLimit {
			return state == pebble.IterValid
		}
		skipped = keyRange{ahead[n].to, ahead[n].to}
		for ; n >= 0 && ahead[n].since <= i.clock && bytes.Equal(ahead[n].to, skipped.from); n-- {
			i.store.empty.touch(ahead[n])
			skipped.from = ahead[n].from
		}
		i.it.run.addRange(skipped)
	}
}

// reportRun reports the tombstones that the last move has passed. The argument found tells whether it ended at a key.
// The result is false if the iterator has failed.
func (i *Iterator) reportRun(found, reverse bool) bool {
	run := i.it.run.keyRange
	switch {
	case found && reverse:
		run.from = keyAfter(i.it.Key())
	case found:
		run.to = i.it.Key()
	}
	if i.it.Error() != nil || bytes.Compare(run.from, run.to) >= 0 {
		return true
	}
	i.minRun += minDeletedRun
	if err := i.store.empty.learn(i.store, run, i.it.meter); err != nil {
		i.err, i.aborted = err, true
	}
	return !i.aborted
}
