package storage

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2"
)

// Durability specifies whether a commit waits for the disk.
type Durability bool

const (
	// NoSync returns once the batch is visible in memory. The batch becomes durable later.
	NoSync Durability = false
	// Sync returns when the batch is on disk.
	Sync Durability = true
)

// Batch collects writes to one space and commits them atomically. Reads through the batch see its uncommitted
// writes. A Batch is not safe for concurrent use. The first write error is saved and returned by Commit.
type Batch struct {
	*batchState
	prefix *generationPrefix
	part   []byte
}

// batchState is the state that a Batch shares with the views that Batch.Part returns. Writes are first collected in
// a hash table, the field changes. Once an operation needs them in key order, they move to a Pebble batch, the field
// b. Both fields are nil after the batch is closed.
type batchState struct {
	space          *Space
	content        *bufferedContent
	changes        *changeSet
	deletedRanges  []keyRange   // range deletions, which take effect before changes
	runs           []*sortedRun // keys added by Ingest; only while the writes are buffered
	newIngestions  []*Ingestion // ingestions whose first keys are in this batch
	scannedChanges int          // changes examined by range checks so far
	b              *pebble.Batch
	buf            []byte
	err            error
	allowReads     bool

	probe           *pebble.Iterator // iterator that Probe reuses
	probeDrainCount uint64           // bufferedContent.drainCount at or before the creation of probe
}

// NewBatch returns an empty batch that supports reads. The caller must close it.
func (sp *Space) NewBatch() *Batch { return sp.newBatch(true) }

// NewWriteBatch returns an empty write-only batch. It bypasses the write buffer, which is cheaper for keys that are
// written once and in order.
func (sp *Space) NewWriteBatch() *Batch { return sp.newBatch(false) }

var changesPool = sync.Pool{New: func() any { return new(changeSet) }}

func (sp *Space) newBatch(reads bool) *Batch {
	b := (&batchState{space: sp, content: sp.current.Load(), allowReads: reads}).view(sp.part)
	if err := sp.store.enter(); err != nil {
		b.err = err
		return b
	}
	defer sp.store.leave()
	if reads {
		b.changes = changesPool.Get().(*changeSet)
	} else {
		b.b = sp.store.db.NewBatch()
	}
	sp.store.handles.Add(1)
	return b
}

// Part returns a view of the batch whose keys belong to a part of its space (see Space.Part).
func (b *Batch) Part(of *Space) *Batch { return b.view(of.part) }

// view returns a Batch for the keys of a part. If the part has moved, the batch can no longer be read or committed.
func (b *batchState) view(part []byte) *Batch {
	prefix, err := b.content.prefixOf(part)
	if err != nil {
		prefix, b.err = b.content.generationPrefix, cmp.Or(b.err, err)
	}
	return &Batch{batchState: b, prefix: prefix, part: part}
}

// convertToPebble moves the writes into a Pebble batch, for operations that need them in order. The Pebble batch is
// indexed only if toRead is true.
func (b *batchState) convertToPebble(toRead bool) error {
	if b.b != nil {
		return nil
	}
	b.mergeRunsIntoChanges()
	if err := b.endProbe(); err != nil {
		return err
	}
	if toRead {
		b.b = b.space.store.db.NewIndexedBatch()
	} else {
		b.b = b.space.store.db.NewBatch()
	}
	var err error
	for _, r := range b.deletedRanges {
		err = errors.Join(err, b.b.DeleteRange(r.from, r.to, nil))
	}
	err = errors.Join(err, b.changes.write(b.b, b.changes.ordered(nil)))
	b.dropChanges()
	return err
}

func (b *batchState) dropChanges() {
	b.changes.reset()
	changesPool.Put(b.changes)
	b.changes, b.deletedRanges, b.runs = nil, nil, nil
}

// isBuffered reports whether the batch has neither a Pebble batch nor range deletions, so that it can be committed
// to the write buffer.
func (b *batchState) isBuffered() bool { return b.b == nil && len(b.deletedRanges) == 0 }

// keyRange is a half-open range of full Pebble keys.
type keyRange struct{ from, to []byte }

func (r keyRange) has(key []byte) bool {
	return bytes.Compare(r.from, key) <= 0 && bytes.Compare(key, r.to) < 0
}

// An indexed Pebble batch makes every read and write more expensive. To avoid one, range operations scan the
// unordered changes linearly, up to a total of maxScannedChanges changes and maxRanges range deletions.
const (
	maxScannedChanges = 1 << 16
	maxRanges         = 16
)

// chargeScan reports whether the budget allows another linear scan of the changes, and charges the scan if so.
func (b *batchState) chargeScan() bool {
	if b.b != nil || len(b.deletedRanges) >= maxRanges || b.scannedChanges+len(b.changes.list) > maxScannedChanges {
		return false
	}
	b.scannedChanges += len(b.changes.list)
	return true
}

// mayOverlap reports whether the batch may have written a key in r.
func (b *batchState) mayOverlap(r keyRange) bool {
	if !b.chargeScan() {
		return true
	}
	for _, o := range b.deletedRanges {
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

// Get reads a key, including the batch's uncommitted writes. See Reader.
func (b *Batch) Get(dst, key []byte) (value []byte, found bool, err error) {
	return b.read(dst, key, b.space.store.getStored)
}

// read looks for a key in the batch and then in the write buffer. If neither has the key, read calls its function
// argument, stored, to fetch the key from Pebble.
func (b *Batch) read(dst, key []byte, stored func(dst, key []byte, moves uint64) ([]byte, bool, error)) (value []byte, found bool, err error) {
	if err := b.readable(); err != nil {
		return dst, false, err
	}
	store := b.space.store
	if err := store.enter(); err != nil {
		return dst, false, err
	}
	defer store.leave()
	b.buf = b.prefix.key(b.buf[:0], kindUser, b.part, key)
	if b.b != nil {
		if err := b.content.drainForRead(store); err != nil {
			return dst, false, err
		}
		return getFrom(b.b, dst, b.buf)
	}
	if slices.ContainsFunc(b.runs, func(r *sortedRun) bool { return r.mayHave(b.buf) }) {
		b.mergeRunsIntoChanges()
	}
	if one := b.changes.find(hashOf(b.buf), b.buf); one != nil {
		value, found = b.changes.get(dst, one)
		return value, found, nil
	}
	for _, r := range b.deletedRanges {
		if r.has(b.buf) {
			return dst, false, nil
		}
	}
	return b.content.lookup(store, dst, b.buf, stored)
}

// probeOptions enables the Bloom filters of all levels.
var probeOptions = pebble.IterOptions{UseL6Filters: true}

// Probe is like Get, but is optimized for keys that probably do not exist. Get reads a block from the lowest level
// to find that a key is absent, which takes 3 to 7 µs. Probe checks the Bloom filters with a reused iterator,
// which takes 2 µs for the first key and 0.5 µs for later keys (BenchmarkLookup). For existing keys, both take
// about the same time.
func (b *Batch) Probe(dst, key []byte) (value []byte, found bool, err error) {
	return b.read(dst, key, b.probeStored)
}

func (b *Batch) probeStored(dst, key []byte, moves uint64) (value []byte, found bool, err error) {
	if b.probe != nil && b.probeDrainCount != moves {
		if err := b.endProbe(); err != nil {
			return dst, false, err
		}
	}
	if b.probe == nil {
		if b.probe, err = b.space.store.db.NewIter(&probeOptions); err != nil {
			return dst, false, translateError(err)
		}
		b.probeDrainCount = moves
	}
	if !b.probe.SeekPrefixGE(key) {
		return dst, false, translateError(b.probe.Error())
	}
	v, err := b.probe.ValueAndErr()
	if err != nil {
		return dst, false, translateError(err)
	}
	return append(dst, v...), true, nil
}

// endProbe closes the iterator of Probe.
func (b *batchState) endProbe() error {
	if b.probe == nil {
		return nil
	}
	err := b.probe.Close()
	b.probe = nil
	return translateError(err)
}

// NewIterator returns an iterator over the committed data and the batch's writes so far. It does not see later
// writes to the batch. See Reader.
func (b *Batch) NewIterator(lower, upper []byte) (*Iterator, error) {
	if err := cmp.Or(b.readable(), b.content.checkIterable(b.part)); err != nil {
		return nil, err
	}
	store := b.space.store
	if err := store.enter(); err != nil {
		return nil, err
	}
	defer store.leave()
	b.mergeRunsIntoChanges()
	r := keyRange{}
	r.from, r.to = iteratorBounds(b.prefix, b.part, lower, upper)
	if !b.mayOverlap(r) { // the iterator does not see later writes, so they can stay unordered
		if err := b.content.drainForRead(store); err != nil {
			return nil, err
		}
		return newIterator(store, store.db, store.empty.now(), b.prefix, b.part, lower, upper)
	}
	if err := b.bypassBuffer(true); err != nil {
		return nil, err
	}
	return newIterator(store, b.b, noClock, b.prefix, b.part, lower, upper)
}

// FirstKeys returns up to limit keys of [lower, upper), in order. The caller owns the result.
func (b *Batch) FirstKeys(lower, upper []byte, limit int) (keys [][]byte, err error) {
	it, err := b.NewIterator(lower, upper)
	if err != nil {
		return nil, err
	}
	for ok := it.First(); ok && len(keys) < limit; ok = it.Next() {
		keys = append(keys, slices.Clone(it.Key()))
	}
	return keys, it.Close()
}

// NewScan is like NewIterator, for callers that read a range in chunks and write heavily elsewhere between the
// chunks. It does not drain the write buffer, so Pebble still receives large sorted batches. In exchange, each call
// scans the whole buffer.
//
// If many buffered keys are in the range, the iterator ends early, and rest is the key at which the next scan
// should start. Otherwise rest is nil.
func (b *Batch) NewScan(lower, upper []byte) (_ *Iterator, rest []byte, err error) {
	if err := cmp.Or(b.readable(), b.content.checkIterable(b.part)); err != nil {
		return nil, nil, err
	}
	if len(b.runs) > 0 || !b.isBuffered() {
		it, err := b.NewIterator(lower, upper)
		return it, nil, err
	}
	store := b.space.store
	if err := store.enter(); err != nil {
		return nil, nil, err
	}
	defer store.leave()
	from, to := iteratorBounds(b.prefix, b.part, lower, upper)
	r := keyRange{from, to}
	it, err := b.content.scan(store, b.changes, &r, b.prefix, b.part)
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
	case !b.allowReads:
		return fmt.Errorf("storage: cannot read from a write-only batch")
	}
	return nil
}

func (b *batchState) closed() bool { return b.b == nil && b.changes == nil }

// Set writes a key. Key and value are copied.
func (b *Batch) Set(key, value []byte) { b.set(kindUser, key, value, nil, false) }

// SetParts writes a key whose value is value followed by tail. A tail of LargeValue bytes or more is not copied, so
// the caller must not modify it afterwards.
func (b *Batch) SetParts(key, value, tail []byte) { b.set(kindUser, key, value, tail, false) }

// SetMeta writes a metadata key (see Space.Meta).
func (b *Batch) SetMeta(key, value []byte) { b.set(kindMeta, key, value, nil, false) }

// Delete removes a key. Deleting a missing key is not an error.
func (b *Batch) Delete(key []byte) { b.set(kindUser, key, nil, nil, true) }

// DeleteMeta removes a metadata key (see Space.Meta).
func (b *Batch) DeleteMeta(key []byte) { b.set(kindMeta, key, nil, nil, true) }

var errTooLarge = errors.New("storage: batch is too large")

// set writes a key, or deletes it.
func (b *Batch) set(kind byte, key, value, tail []byte, deleted bool) {
	if b.closed() {
		return
	}
	b.buf = b.prefix.key(b.buf[:0], kind, b.part, key)
	switch {
	case b.b != nil && deleted:
		b.recordError(b.b.Delete(b.buf, nil))
	case b.b != nil:
		b.recordError(setParts(b.b, b.buf, value, tail))
	case !b.changes.hasCapacity(len(b.buf) + len(value) + len(tail)):
		b.recordError(errTooLarge)
	default:
		b.changes.set(hashOf(b.buf), b.buf, value, tail, deleted)
	}
}

// DeleteRange removes the keys in [lower, upper); nil means no bound.
func (b *Batch) DeleteRange(lower, upper []byte) {
	if b.closed() {
		return
	}
	from := b.prefix.key(nil, kindUser, b.part, lower)
	to := b.prefix.end(kindUser, b.part)
	if upper != nil {
		to = b.prefix.key(nil, kindUser, b.part, upper)
	}
	b.space.store.countRangeDeletion()
	b.mergeRunsIntoChanges()
	if b.chargeScan() {
		r := keyRange{from, to}
		b.changes.deleteIn(r)
		b.deletedRanges = append(b.deletedRanges, r)
		return
	}
	if b.recordError(b.convertToPebble(true)); b.err == nil {
		b.recordError(b.b.DeleteRange(from, to, nil))
	}
}

// Fail makes the commit of the batch fail with err. It is for a writer that cannot return the error of a read.
func (b *Batch) Fail(err error) { b.recordError(err) }

func (b *Batch) recordError(err error) {
	if err != nil && b.err == nil {
		b.err = translateError(err)
	}
}

// Empty reports whether nothing was written.
func (b *Batch) Empty() bool {
	if b.b != nil {
		return b.b.Empty()
	}
	return b.changes == nil || len(b.changes.list)+len(b.deletedRanges)+len(b.runs) == 0
}

// Bytes returns the size of the batch's writes.
func (b *Batch) Bytes() int {
	switch {
	case b.b != nil:
		return b.b.Len()
	case b.changes != nil:
		return b.changes.size() + bytesOf(b.runs)
	}
	return 0
}

// Commit makes the writes visible atomically. If a Sync commit returns an error, the store has failed, and the
// batch may or may not survive a restart.
func (b *Batch) Commit(durability Durability) error {
	if err := b.checkCommittable(); err != nil || b.Empty() {
		return err
	}
	store := b.space.store
	if err := store.enter(); err != nil {
		return err
	}
	defer store.leave()
	if b.isBuffered() && len(b.newIngestions) == 0 && durability == NoSync {
		runs := b.runs
		b.runs = nil
		return b.content.commit(store, b.changes, runs)
	}
	if err := b.bypassBuffer(false); err != nil {
		return err
	}
	err := store.write(b.b, durability)
	for _, in := range b.newIngestions {
		in.begun = err == nil
		b.content.ingestPauseBytes.Store(0) // the readers that interrupted an earlier ingestion may be gone
	}
	return err
}

// bypassBuffer prepares for an operation that uses Pebble directly. It converts the writes to a Pebble batch and
// drains the write buffer.
func (b *Batch) bypassBuffer(toRead bool) error {
	if err := b.convertToPebble(toRead); err != nil {
		return err
	}
	if !toRead && len(b.newIngestions) > 0 { // an ingestion's own first commit must not pause ingestion
		return b.content.drainAll(b.space.store)
	}
	return b.content.drainForRead(b.space.store)
}

// CommitAsync is like Commit(Sync), but returns as soon as the writes are visible. They are durable when Wait
// returns. Wait must be called before Close, on any goroutine. A batch becomes durable no later than the batches
// that are committed after it.
func (b *Batch) CommitAsync() error {
	if err := b.checkCommittable(); err != nil {
		return err
	}
	store := b.space.store
	if err := store.enter(); err != nil {
		return err
	}
	defer store.leave()
	if err := b.bypassBuffer(false); err != nil {
		return err
	}
	if store.gate != nil { // the sync must not begin before Wait has passed the gate
		return store.write(b.b, NoSync)
	}
	return store.apply(b.b, pebble.Sync, store.db.ApplyNoSyncWait)
}

// Wait blocks until the writes of CommitAsync are durable. After an error, the store has failed.
func (b *Batch) Wait() error {
	store := b.space.store
	if store.gate != nil {
		return store.syncLog() // the open batch keeps the store from closing
	}
	return store.waitForSync(b.b)
}

// checkCommittable returns an error if the batch cannot be committed.
func (b *Batch) checkCommittable() error {
	switch {
	case b.err != nil:
		return b.err
	case b.closed():
		return ErrClosed
	case b.content != b.space.current.Load():
		return fmt.Errorf("storage: content of Raft group %d was replaced while a batch was open", b.space.group)
	}
	return b.endProbe()
}

// Close frees the batch and discards any uncommitted writes. It is idempotent.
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
