package storage

import (
	"bytes"
	"math"
	"slices"
	"sort"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
)

// knownEmpty holds key ranges that contain nothing but tombstones, so that iterators can seek over them. Pebble
// otherwise visits each tombstone until a compaction has dropped it, and reading the head of a queue would get slower
// with every deleted entry. The ranges are kept only in memory, and never change what an iterator returns.
// Without them, taking a job from a queue costs three to five times the CPU time after 10,000 jobs.
//
// Invariant: a range has had no key from the time emptyRange.since until now. Writers keep it true by cutting their
// keys out of the ranges before the keys become visible. A reader must read the clock before it fixes its view of
// Pebble, and the list afterwards. It may then skip the ranges that are not newer than its clock value.
type knownEmpty struct {
	// writing is read-locked by a writer from the time when it checks the list until its keys are visible. It is
	// write-locked to add ranges, so no write is in flight at that moment.
	writing   sync.RWMutex
	verifying sync.Mutex // held while the list has unverified ranges
	mu        sync.Mutex // held to replace the list
	list      atomic.Pointer[emptyRanges]
	clock     atomic.Uint64 // incremented by each verification
	uses      atomic.Uint64 // source of emptyRange.lastUse
}

// emptyRange is an element of knownEmpty. Only lastUse ever changes.
type emptyRange struct {
	keyRange
	since   uint64 // the clock after the range was verified, or unverified
	lastUse atomic.Uint64
}

// emptyRanges is a sorted list of disjoint ranges.
type emptyRanges []*emptyRange

const (
	// unverified is the emptyRange.since of a range that may still have keys.
	unverified = math.MaxUint64
	// noClock is the clock value of a view that must not skip ranges, because it includes uncommitted writes.
	noClock = 0
	// maxEmptyRanges and maxEmptyRangeKeyBytes limit the memory. The least recently used ranges are dropped.
	maxEmptyRanges        = 1024
	maxEmptyRangeKeyBytes = 2 << 10
	// mergeAge is the number of verifications after which adjacent ranges are merged. The result is as new as its
	// newest part, so merging at once would make the whole range useless to all open snapshots.
	mergeAge = 16
	// maxSplits is the number of keys of one batch that are cut out individually. Beyond that, the batch cuts one hole
	// into each range.
	maxSplits = 64
)

// now returns the clock value for a view of Pebble that is about to be created.
func (k *knownEmpty) now() uint64 { return k.clock.Load() + 1 }

func (k *knownEmpty) ranges() emptyRanges {
	if list := k.list.Load(); list != nil {
		return *list
	}
	return nil
}

func (k *knownEmpty) newRange(from, to []byte, since uint64) *emptyRange {
	r := &emptyRange{keyRange: keyRange{from, to}, since: since}
	k.touch(r)
	return r
}

func (k *knownEmpty) touch(r *emptyRange) { r.lastUse.Store(k.uses.Add(1)) }

// replace replaces the list with the result of change, which must not modify its argument.
func (k *knownEmpty) replace(change func(emptyRanges) emptyRanges) {
	k.mu.Lock()
	defer k.mu.Unlock()
	list := change(k.ranges())
	if len(list) > maxEmptyRanges {
		uses := make([]uint64, len(list))
		for i, r := range list {
			uses[i] = r.lastUse.Load()
		}
		slices.Sort(uses)
		oldest := uses[len(uses)-maxEmptyRanges*3/4]
		list = slices.DeleteFunc(list, func(r *emptyRange) bool { return r.lastUse.Load() < oldest })
	}
	k.list.Store(&list)
}

// after returns the ranges that end after key.
func (l emptyRanges) after(key []byte) emptyRanges {
	return l[sort.Search(len(l), func(i int) bool { return bytes.Compare(l[i].to, key) > 0 }):]
}

// before returns the ranges that start before key.
func (l emptyRanges) before(key []byte) emptyRanges {
	return l[:sort.Search(len(l), func(i int) bool { return bytes.Compare(l[i].from, key) >= 0 })]
}

// containing returns the range that contains key, or nil.
func (l emptyRanges) containing(key []byte) *emptyRange {
	if l = l.after(key); len(l) > 0 && l[0].has(key) {
		return l[0]
	}
	return nil
}

// keyAfter returns the smallest key that is greater than key, in new memory.
func keyAfter(key []byte) []byte { return append(slices.Clip(key), 0) }

// cutBatch cuts the keys that a batch sets out of the ranges. The caller holds the read lock of k.writing.
func (k *knownEmpty) cutBatch(b *pebble.Batch) {
	list := k.ranges()
	if len(list) == 0 {
		return
	}
	var keys [][]byte
	for r := b.Reader(); ; {
		kind, key, _, ok, _ := r.Next() // Pebble rejects a malformed batch
		if !ok {
			break
		}
		if kind == pebble.InternalKeyKindSet && list.containing(key) != nil {
			keys = append(keys, key)
		}
	}
	slices.SortFunc(keys, bytes.Compare)
	var holes []keyRange
	for together := len(keys) > maxSplits; len(keys) > 0; {
		n := 1
		for in := list.containing(keys[0]); together && n < len(keys) && in.has(keys[n]); {
			n++
		}
		holes, keys = append(holes, keyRange{bytes.Clone(keys[0]), keyAfter(keys[n-1])}), keys[n:]
	}
	k.cut(holes...)
}

// cut removes sorted key ranges from the list. The caller holds the read lock of k.writing.
func (k *knownEmpty) cut(holes ...keyRange) {
	if len(holes) == 0 {
		return
	}
	k.replace(func(list emptyRanges) emptyRanges {
		out := make(emptyRanges, 0, len(list)+len(holes))
		for _, r := range list {
			for len(holes) > 0 && bytes.Compare(holes[0].to, r.from) <= 0 {
				holes = holes[1:]
			}
			if len(holes) == 0 || bytes.Compare(holes[0].from, r.to) >= 0 {
				out = append(out, r)
				continue
			}
			keep := func(from, to []byte) {
				if bytes.Compare(from, to) < 0 && max(len(from), len(to)) <= maxEmptyRangeKeyBytes {
					out = append(out, k.newRange(from, to, r.since))
				}
			}
			from := r.from
			for i := 0; i < len(holes) && bytes.Compare(holes[i].from, r.to) < 0; i++ {
				keep(from, holes[i].from)
				from = holes[i].to
			}
			keep(from, r.to)
		}
		return out
	})
}

// learn adds a range in which an iterator has found only tombstones. Keys may have been written there since the
// iterator's view, so learn first lists the range as unverified, which makes writers cut it, and then scans it again.
// It does nothing if it would have to wait for another goroutine. It fails only if that scan does.
func (k *knownEmpty) learn(s *Store, found keyRange, meter Meter) error {
	if max(len(found.from), len(found.to)) > maxEmptyRangeKeyBytes || !k.verifying.TryLock() {
		return nil
	}
	defer k.verifying.Unlock()
	if !k.writing.TryLock() {
		return nil
	}
	found = keyRange{bytes.Clone(found.from), bytes.Clone(found.to)}
	k.replace(func(list emptyRanges) emptyRanges { return k.fillGaps(list, found) })
	k.writing.Unlock()

	emptyUpTo := found.from
	defer func() { k.replace(func(list emptyRanges) emptyRanges { return k.confirm(list, emptyUpTo) }) }()
	it, err := iterate(s, s.db, k.now(), nil, nil, found)
	if err != nil {
		return err
	}
	it.it.meter, it.minRun = meter, math.MaxInt
	if it.First() {
		emptyUpTo = bytes.Clone(it.it.Key())
	} else if it.Err() == nil {
		emptyUpTo = found.to
	}
	return it.Close()
}

// fillGaps adds the parts of r that the list does not cover, as unverified ranges.
func (k *knownEmpty) fillGaps(list emptyRanges, r keyRange) emptyRanges {
	rest := list.after(r.from)
	out, from := append(make(emptyRanges, 0, len(list)+1), list[:len(list)-len(rest)]...), r.from
	for ; len(rest) > 0 && bytes.Compare(rest[0].from, r.to) < 0; rest = rest[1:] {
		if bytes.Compare(from, rest[0].from) < 0 {
			out = append(out, k.newRange(from, rest[0].from, unverified))
		}
		out, from = append(out, rest[0]), rest[0].to
	}
	if bytes.Compare(from, r.to) < 0 {
		out = append(out, k.newRange(from, r.to, unverified))
	}
	return append(out, rest...)
}

// confirm verifies the unverified ranges up to a key, and drops the others. It also merges old ranges.
func (k *knownEmpty) confirm(list emptyRanges, upTo []byte) emptyRanges {
	now := k.clock.Add(1) + 1
	out := make(emptyRanges, 0, len(list))
	for _, r := range list {
		if r.since == unverified {
			if bytes.Compare(r.from, upTo) >= 0 {
				continue
			}
			r = k.newRange(r.from, slices.MinFunc([][]byte{r.to, upTo}, bytes.Compare), now)
		}
		if n := len(out) - 1; n >= 0 && now-max(r.since, out[n].since) >= mergeAge && bytes.Equal(out[n].to, r.from) {
			out[n] = k.newRange(out[n].from, r.to, max(r.since, out[n].since))
		} else {
			out = append(out, r)
		}
	}
	return out
}
