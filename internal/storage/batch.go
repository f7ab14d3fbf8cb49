package storage

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2"
)

// Durability says when a commit returns.
type Durability bool

const (
	// NoSync returns when the batch is in memory, and will be on disk some day.
	NoSync Durability = false
	// Sync returns when the batch is on disk.
	Sync Durability = true
)

// Batch gathers writes to one space that take effect together. Its own reads see
// them at once. It belongs to one goroutine. Errors of writes are kept and
// returned by Commit.
type Batch struct {
	*writes
	part []byte
}

// writes is what a batch and its parts share. They are gathered in changes as long as
// nothing needs their order, else in b; both are nil when the batch is closed.
type writes struct {
	space   *Space
	content *content
	changes *changes
	ranges  []keyRange   // that are deleted, before changes take effect
	runs    []*run       // of Ingest; only while the writes are gathered
	begins  []*Ingestion // whose first keys are among the writes
	passed  int          // changes that were looked at for ranges
	b       *pebble.Batch
	buf     []byte
	err     error
	reads   bool

	probe  *pebble.Iterator // of Probe
	probed uint64           // content.moves when it was made, or before
}

// NewBatch returns an empty batch that can be read through. The caller closes it.
func (sp *Space) NewBatch() *Batch { return sp.newBatch(true) }

// NewWriteBatch returns an empty batch that cannot be read. It goes to Pebble as it is,
// which is cheaper for what is written once, in order.
func (sp *Space) NewWriteBatch() *Batch { return sp.newBatch(false) }

var changesPool = sync.Pool{New: func() any { return new(changes) }}

func (sp *Space) newBatch(reads bool) *Batch {
	b := &Batch{writes: &writes{space: sp, content: sp.current.Load(), reads: reads}, part: sp.part}
	if b.err = sp.store.enter(); b.err != nil {
		return b
	}
	defer sp.store.leave()
	if reads {
		b.changes = changesPool.Get().(*changes)
	} else {
		b.b = sp.store.db.NewBatch()
	}
	sp.store.handles.Add(1)
	return b
}

// Part is the same batch, seen from a part of its space (Space.Part).
func (b *Batch) Part(of *Space) *Batch { return &Batch{writes: b.writes, part: of.part} }

// order has the writes in a batch of Pebble, for what needs their order. Only where it is to be read it gets an index.
func (b *writes) order(toRead bool) error {
	if b.b != nil {
		return nil
	}
	b.dissolveRuns()
	if err := b.endProbe(); err != nil {
		return err
	}
	if toRead {
		b.b = b.space.store.db.NewIndexedBatch()
	} else {
		b.b = b.space.store.db.NewBatch()
	}
	var err error
	for _, r := range b.ranges {
		err = errors.Join(err, b.b.DeleteRange(r.from, r.to, nil))
	}
	err = errors.Join(err, b.changes.write(b.b, b.changes.ordered(nil)))
	b.dropChanges()
	return err
}

func (b *writes) dropChanges() {
	b.changes.reset()
	changesPool.Put(b.changes)
	b.changes, b.ranges, b.runs = nil, nil, nil
}

// gathered reports whether nothing has needed the order of the writes so far.
func (b *writes) gathered() bool { return b.b == nil && len(b.ranges) == 0 }

// keyRange is a range of keys as Pebble has them.
type keyRange struct{ from, to []byte }

func (r keyRange) has(key []byte) bool {
	return bytes.Compare(r.from, key) <= 0 && bytes.Compare(key, r.to) < 0
}

// An ordered batch costs more for each key that is written and read. So the changes are searched for those in a range,
// up to maxPassed changes and maxRanges ranges.
const (
	maxPassed = 1 << 16
	maxRanges = 16
)

// passes reports whether the changes can be searched once more.
func (b *writes) passes() bool {
	if b.b != nil || len(b.ranges) >= maxRanges || b.passed+len(b.changes.list) > maxPassed {
		return false
	}
	b.passed += len(b.changes.list)
	return true
}

// touches reports whether the batch may have changed something in a range.
func (b *writes) touches(r keyRange) bool {
	if !b.passes() {
		return true
	}
	for _, o := range b.ranges {
		if bytes.Compare(o.from, r.to) < 0 && bytes.Compare(r.from, o.to) < 0 {
			return true
		}
	}
	for i := range b.changes.list {
		if r.has(b.changes.keyOf(&b.changes.list[i])) {
			return true
		}
	}
	return false
}

// Get reads a key as it will be after the commit; see Reader.
func (b *Batch) Get(dst, key []byte) (value []byte, found bool, err error) {
	return b.read(dst, key, b.space.store.getStored)
}

// read looks for a key among the writes, and then in what is committed: stored is asked
// for what is not among the recent changes.
func (b *Batch) read(dst, key []byte, stored func(dst, key []byte, moves uint64) ([]byte, bool, error)) (value []byte, found bool, err error) {
	if err := b.readable(); err != nil {
		return dst, false, err
	}
	store := b.space.store
	if err := store.enter(); err != nil {
		return dst, false, err
	}
	defer store.leave()
	b.buf = b.content.key(b.buf[:0], kindUser, b.part, key)
	if b.b != nil {
		if err := b.content.writeThrough(store); err != nil {
			return dst, false, err
		}
		return getFrom(b.b, dst, b.buf)
	}
	if slices.ContainsFunc(b.runs, func(r *run) bool { return r.mayHave(b.buf) }) {
		b.dissolveRuns()
	}
	if one := b.changes.find(hashOf(b.buf), b.buf); one != nil {
		value, found = b.changes.get(dst, one)
		return value, found, nil
	}
	for _, r := range b.ranges {
		if r.has(b.buf) {
			return dst, false, nil
		}
	}
	return b.content.look(store, dst, b.buf, stored)
}

// probeOptions has the filters of all levels asked.
var probeOptions = pebble.IterOptions{UseL6Filters: true}

// Probe is Get of a key that is hardly there. Get reads a block of the lowest level to
// find that out. Probe asks filters, with an iterator that is kept: 2 us for the first key
// and 0.5 us for others, where Get takes 3 to 7 us (BenchmarkLook). Of keys that are there
// it takes about as long.
func (b *Batch) Probe(dst, key []byte) (value []byte, found bool, err error) {
	return b.read(dst, key, b.probeStored)
}

func (b *Batch) probeStored(dst, key []byte, moves uint64) (value []byte, found bool, err error) {
	if b.probe != nil && b.probed != moves {
		if err := b.endProbe(); err != nil {
			return dst, false, err
		}
	}
	if b.probe == nil {
		if b.probe, err = b.space.store.db.NewIter(&probeOptions); err != nil {
			return dst, false, classify(err)
		}
		b.probed = moves
	}
	if !b.probe.SeekPrefixGE(key) {
		return dst, false, classify(b.probe.Error())
	}
	v, err := b.probe.ValueAndErr()
	if err != nil {
		return dst, false, classify(err)
	}
	return append(dst, v...), true, nil
}

// endProbe closes the iterator of Probe.
func (b *writes) endProbe() error {
	if b.probe == nil {
		return nil
	}
	err := b.probe.Close()
	b.probe = nil
	return classify(err)
}

// NewIterator iterates over the content as it will be after the commit; see
// Reader. It does not see what is written to the batch after the call.
func (b *Batch) NewIterator(lower, upper []byte) (*Iterator, error) {
	if err := b.readable(); err != nil {
		return nil, err
	}
	store := b.space.store
	if err := store.enter(); err != nil {
		return nil, err
	}
	defer store.leave()
	b.dissolveRuns()
	r := keyRange{}
	r.from, r.to = bounds(b.content.prefix, b.part, lower, upper)
	if !b.touches(r) { // what is written later is not seen, and need not have an order
		if err := b.content.writeThrough(store); err != nil {
			return nil, err
		}
		return newIterator(store, store.db, b.content.prefix, b.part, lower, upper)
	}
	if err := b.direct(true); err != nil {
		return nil, err
	}
	return newIterator(store, b.b, b.content.prefix, b.part, lower, upper)
}

// NewScan is NewIterator for who reads a range piece by piece, and writes much elsewhere in between. What was written last stays
// gathered, so that Pebble gets it in large sorted batches; for that each call looks at all of it. Where much of it is in the range the
// iterator ends early: rest is the key at which the next one is to begin then, else nil.
func (b *Batch) NewScan(lower, upper []byte) (_ *Iterator, rest []byte, err error) {
	if err := b.readable(); err != nil {
		return nil, nil, err
	}
	if len(b.runs) > 0 || !b.gathered() {
		it, err := b.NewIterator(lower, upper)
		return it, nil, err
	}
	store := b.space.store
	if err := store.enter(); err != nil {
		return nil, nil, err
	}
	defer store.leave()
	from, to := bounds(b.content.prefix, b.part, lower, upper)
	r := keyRange{from, to}
	it, err := b.content.scan(store, b.changes, &r, b.part)
	if err == nil && !bytes.Equal(r.to, to) {
		rest = r.to[maxKeyPrefixLen+len(b.part):]
	}
	return it, rest, err
}

func (b *Batch) readable() error {
	switch {
	case b.err != nil:
		return b.err
	case b.closed():
		return ErrClosed
	case !b.reads:
		return fmt.Errorf("storage: read from a batch that is for writes only")
	}
	return nil
}

func (b *writes) closed() bool { return b.b == nil && b.changes == nil }

// Set writes a key. Key and value are copied.
func (b *Batch) Set(key, value []byte) { b.set(kindUser, key, value, nil, false) }

// SetParts writes a key with a value that lies in two parts. The second is not copied from LargeValue
// on: it must not be changed any more.
func (b *Batch) SetParts(key, value, tail []byte) { b.set(kindUser, key, value, tail, false) }

// SetMeta writes a key of Space.Meta.
func (b *Batch) SetMeta(key, value []byte) { b.set(kindMeta, key, value, nil, false) }

// Delete removes a key. A key that is not there is no error.
func (b *Batch) Delete(key []byte) { b.set(kindUser, key, nil, nil, true) }

// DeleteMeta removes a key of Space.Meta.
func (b *Batch) DeleteMeta(key []byte) { b.set(kindMeta, key, nil, nil, true) }

var errTooLarge = errors.New("storage: batch is too large")

// set writes a key, or deletes it.
func (b *Batch) set(kind byte, key, value, tail []byte, deleted bool) {
	if b.closed() {
		return
	}
	b.buf = b.content.key(b.buf[:0], kind, b.part, key)
	switch {
	case b.b != nil && deleted:
		b.note(b.b.Delete(b.buf, nil))
	case b.b != nil:
		b.note(setParts(b.b, b.buf, value, tail))
	case !b.changes.hasRoom(len(b.buf) + len(value) + len(tail)):
		b.note(errTooLarge)
	default:
		b.changes.set(hashOf(b.buf), b.buf, value, tail, deleted)
	}
}

// DeleteRange removes the keys in [lower, upper); nil means no bound.
func (b *Batch) DeleteRange(lower, upper []byte) {
	if b.closed() {
		return
	}
	from := b.content.key(nil, kindUser, b.part, lower)
	to := b.content.end(kindUser, b.part)
	if upper != nil {
		to = b.content.key(nil, kindUser, b.part, upper)
	}
	b.space.store.deletedRange()
	b.dissolveRuns()
	if b.passes() {
		r := keyRange{from, to}
		b.changes.deleteIn(r)
		b.ranges = append(b.ranges, r)
		return
	}
	if b.note(b.order(true)); b.err == nil {
		b.note(b.b.DeleteRange(from, to, nil))
	}
}

func (b *Batch) note(err error) {
	if err != nil && b.err == nil {
		b.err = classify(err)
	}
}

// Empty reports whether nothing was written.
func (b *Batch) Empty() bool {
	if b.b != nil {
		return b.b.Empty()
	}
	return b.changes == nil || len(b.changes.list)+len(b.ranges)+len(b.runs) == 0
}

// Bytes returns the size of what was written so far.
func (b *Batch) Bytes() int {
	switch {
	case b.b != nil:
		return b.b.Len()
	case b.changes != nil:
		return b.changes.size() + bytesOf(b.runs)
	}
	return 0
}

// Commit makes the writes visible, all or none. After an error of a Sync commit
// it is not known whether the batch will be there after a restart; the store has
// failed then.
func (b *Batch) Commit(durability Durability) error {
	if err := b.ready(); err != nil || b.Empty() {
		return err
	}
	store := b.space.store
	if err := store.enter(); err != nil {
		return err
	}
	defer store.leave()
	if b.gathered() && len(b.begins) == 0 && durability == NoSync {
		runs := b.runs
		b.runs = nil
		return b.content.commit(store, b.changes, runs)
	}
	if err := b.direct(false); err != nil {
		return err
	}
	err := store.write(b.b, durability)
	for _, in := range b.begins {
		in.begun = err == nil
	}
	return err
}

// direct prepares what is done by Pebble itself: the writes are in one of its batches, and
// what was committed before is where that looks.
func (b *Batch) direct(toRead bool) error {
	if err := b.order(toRead); err != nil {
		return err
	}
	if !toRead && len(b.begins) > 0 { // it is an ingestion's own doing
		return b.content.moveAll(b.space.store)
	}
	return b.content.writeThrough(b.space.store)
}

// Begin is a Commit with Sync that returns as soon as the writes are visible. They
// are on disk when Wait has returned, which is to be called, on any goroutine, before
// Close. A batch is on disk not later than those that are committed after it.
func (b *Batch) Begin() error {
	if err := b.ready(); err != nil {
		return err
	}
	store := b.space.store
	if err := store.enter(); err != nil {
		return err
	}
	defer store.leave()
	if err := b.direct(false); err != nil {
		return err
	}
	return store.apply(b.b, pebble.Sync, store.db.ApplyNoSyncWait)
}

// Wait returns when what Begin has committed is on disk; after an error the store has
// failed.
func (b *Batch) Wait() error { return b.space.store.await(b.b) }

// ready returns why the batch cannot be committed.
func (b *Batch) ready() error {
	switch {
	case b.err != nil:
		return b.err
	case b.closed():
		return ErrClosed
	case b.content != b.space.current.Load():
		return fmt.Errorf("storage: content of group %d was replaced while a batch was open", b.space.group)
	}
	return b.endProbe()
}

// Close frees the batch; what was not committed is dropped. Calling it again is
// harmless.
func (b *Batch) Close() {
	if b.closed() {
		return
	}
	_ = b.endProbe()
	if b.b != nil {
		_ = b.b.Close()
		b.b = nil
	} else {
		b.dropChanges()
	}
	b.space.store.handles.Add(-1)
}
