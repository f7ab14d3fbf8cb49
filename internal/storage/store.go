package storage

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"

	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/lib/batch"
	"github.com/ssmr/ssmr/internal/object"
)

var (
	// ErrClosed is returned by operations on a store that is closed, or being closed.
	ErrClosed = errors.New("storage: store is closed")
	// ErrLocked is returned by Open if another process has the directory open.
	ErrLocked = errors.New("storage: directory is in use by another process")
	// ErrCorrupt is returned if data on disk is damaged.
	ErrCorrupt = errors.New("storage: data on disk is damaged")
	// ErrNewerFormat is returned by Open when a newer version of Pebble has written the files.
	ErrNewerFormat = errors.New("storage: directory was written by a newer version")
)

// formatVersion is the format version that last changed the key layout. An upgrade does not raise it in existing stores.
// formatMajor is the version of Pebble's file format.
const (
	formatVersion = 7
	formatMajor   = pebble.FormatValueSeparation
)

// closeTimeout bounds how long Close waits for open iterators and snapshots.
const closeTimeout = 10 * time.Second

// Store is one Pebble database, divided into Spaces.
type Store struct {
	db   *pebble.DB
	lock *pebble.Lock
	opts Options
	gate SyncGate // nil unless opts.FS implements it
	dir  string

	closed     atomic.Bool
	operations atomic.Int64 // between enter and leave
	handles    atomic.Int64

	writeStalls  atomic.Int64
	stalledSince atomic.Pointer[time.Time] // nil unless writes are stalled
	waits        diskWaits

	failOnce sync.Once
	failed   chan struct{}
	failure  error // written before failed is closed
	// stuck is closed after a failure inside Pebble, whose operations may then never return.
	stuck chan struct{}

	mu     sync.Mutex // guards spaces
	spaces map[object.RaftGroupID]*Space

	opened         atomic.Bool // Open has succeeded
	syncs          *batch.Queue[struct{}, struct{}]
	points         *syncPoints
	rangeDeletions atomic.Int64 // see countRangeDeletion
	purges         atomic.Int32 // running calls of Purge
	empty          knownEmpty
}

// Open opens or creates the store in a directory. Callers can test the error for ErrLocked, *format.VersionError,
// ErrNewerFormat and ErrCorrupt.
func Open(dir string, opts Options) (*Store, error) {
	opts, err := opts.withDefaults()
	if err != nil {
		return nil, err
	}
	s := &Store{opts: opts, dir: dir, failed: make(chan struct{}), stuck: make(chan struct{}), spaces: make(map[object.RaftGroupID]*Space)}
	s.gate, _ = opts.FS.(SyncGate)
	if opts.AwaitSpace != nil {
		s.opts.FS = retryingFS{opts.FS, opts.AwaitSpace}
	}
	s.syncs = newSyncQueue(s.syncNow)
	if err := opts.FS.MkdirAll(dir, 0o755); err != nil {
		return nil, fmt.Errorf("storage: %w", err)
	}
	if s.lock, err = pebble.LockDirectory(dir, opts.FS); err != nil {
		if errors.Is(err, os.ErrPermission) {
			return nil, fmt.Errorf("storage: could not lock %s: %w", dir, err)
		}
		return nil, fmt.Errorf("%w: %s (%v)", ErrLocked, dir, err)
	}
	if err := s.openFiles(); err != nil {
		_ = s.lock.Close()
		if errors.As(err, new(*DamageError)) {
			return nil, err
		}
		return nil, fmt.Errorf("storage: could not open %s: %w", dir, translateError(err))
	}
	s.opened.Store(true)
	if err := s.checkFormatVersion(); err != nil {
		_ = s.Close()
		return nil, err
	}
	return s, nil
}

// openFiles checks the files for damage, and opens the database if they are intact. The check comes first because
// Pebble deletes the files that a damaged manifest does not mention.
func (s *Store) openFiles() error {
	checked, err := inspect(s.opts.FS, s.dir, s.opts)
	if err != nil {
		return err
	}
	if err := s.removeLeftovers(); err != nil {
		return err
	}
	if s.points, err = openSyncPoints(s.opts.FS, s.dir, checked.live); err != nil {
		return err
	}
	if s.db, err = s.openPebble(); err != nil {
		_ = s.points.close()
		return s.tableDamage(err)
	}
	return nil
}

// openPebble opens the database, and converts a fatal error inside Pebble to an ordinary error.
func (s *Store) openPebble() (*pebble.DB, error) {
	type result struct {
		db  *pebble.DB
		err error
	}
	done := make(chan result, 1)
	go func() { // a separate goroutine, because pebbleLogger.Fatalf ends the calling one
		r := result{err: errors.New("the storage engine aborted while opening the database")}
		defer func() {
			if err := s.Err(); err != nil {
				r.err = err
			}
			done <- r
		}()
		r.db, r.err = pebble.Open(s.dir, s.pebbleOptions())
	}()
	select {
	case r := <-done:
		return r.db, r.err
	case <-s.failed: // Pebble may wait forever for a flush that the failure ended
		return nil, s.Err()
	}
}

func (s *Store) pebbleOptions() *pebble.Options {
	o := &pebble.Options{
		FS:                          &guardFS{s.opts.FS, s},
		Lock:                        s.lock,
		CacheSize:                   s.opts.CacheBytes + 2*int64(s.opts.MemTableBytes), // Pebble charges memtables to the cache
		MemTableSize:                uint64(s.opts.MemTableBytes),
		MemTableStopWritesThreshold: s.opts.MemTables,
		MaxOpenFiles:                s.opts.MaxOpenFiles,
		FormatMajorVersion:          formatMajor,
		L0CompactionThreshold:       4,
		L0StopWritesThreshold:       32,
		LBaseMaxBytes:               64 << 20,
		FlushSplitBytes:             4 << 20,
		CompactionConcurrencyRange:  func() (int, int) { return 1, s.opts.Compactions },
		Logger:                      pebbleLogger{s},
	}
	listener := s.eventListener()
	o.EventListener = &listener
	if s.opts.ForLog {
		// Flushed log entries are truncated soon, so compressing and compacting them is not worthwhile.
		o.ApplyCompressionSettings(func() pebble.DBCompressionSettings { return pebble.DBCompressionNone })
		o.L0CompactionThreshold, o.L0StopWritesThreshold = 8, 64
		o.LBaseMaxBytes = 256 << 20
		o.FlushDelayDeleteRange = 30 * time.Second
		return o
	}
	for i := range o.Levels {
		o.Levels[i].FilterPolicy = bloom.FilterPolicy(10)
		o.Levels[i].BlockSize = 8 << 10
		o.Levels[i].IndexBlockSize = 64 << 10
	}
	o.TargetFileSizes[0] = 4 << 20
	o.FlushDelayDeleteRange = fewRangesDelay
	// Without this, a whole write-ahead log is written back at once on rotation, which stalls commits and the syncs
	// of the Raft log.
	o.WALBytesPerSync = 512 << 10
	o.Experimental.SpanPolicyFunc = newFileSplitter(s.opts.MemTableBytes).spanPolicy
	return o
}

// translateError maps a Pebble error to one of this package's errors, if one applies.
func translateError(err error) error {
	if err == nil {
		return nil
	}
	var damage *DamageError
	switch {
	case errors.As(err, &damage):
		return damage
	case pebble.IsCorruptionError(err):
		return fmt.Errorf("%w: %v", ErrCorrupt, err)
	case errors.Is(err, pebble.ErrClosed):
		return ErrClosed
	case strings.Contains(err.Error(), "unknown format major version"):
		return fmt.Errorf("%w: %v", ErrNewerFormat, err)
	}
	return err
}

// checkFormatVersion verifies the version of the key layout, or records it in a new store.
func (s *Store) checkFormatVersion() error {
	value, found, err := s.get(nil, keyFormat)
	if err != nil {
		return err
	}
	if !found {
		return s.set(keyFormat, binary.BigEndian.AppendUint32(nil, formatVersion))
	}
	if len(value) != 4 {
		return fmt.Errorf("%w: %s: format version has invalid length %d", ErrCorrupt, s.dir, len(value))
	}
	if version := int(binary.BigEndian.Uint32(value)); version != formatVersion {
		return format.Check("store "+s.dir, version)
	}
	return nil
}

// removeLeftovers removes table files that were never ingested because of a crash. It also removes Pebble's OPTIONS
// files, so that a damaged one cannot keep the store from opening. Pebble writes a new one when it opens the store.
func (s *Store) removeLeftovers() error {
	names, err := s.opts.FS.List(s.dir)
	if err != nil {
		return err
	}
	for _, name := range names {
		if strings.HasPrefix(name, tableFilePrefix) || strings.HasPrefix(name, optionsPrefix) {
			if err := s.opts.FS.Remove(s.opts.FS.PathJoin(s.dir, name)); err != nil {
				return err
			}
		}
	}
	return nil
}

// Failed returns a channel that is closed when the store fails. See the package comment.
func (s *Store) Failed() <-chan struct{} { return s.failed }

// Err returns the error that failed the store, or nil.
func (s *Store) Err() error {
	select {
	case <-s.failed:
		return s.failure
	default:
		return nil
	}
}

// fail marks the store as failed. Only the first error is kept.
func (s *Store) fail(err error) {
	s.failOnce.Do(func() {
		s.failure = fmt.Errorf("storage: %s has failed: %w", s.dir, err)
		close(s.failed)
		if !errors.Is(err, errSyncRejected) {
			close(s.stuck)
		}
		s.opts.Logger.Error("store has failed; the process must be restarted", "dir", s.dir, "error", err)
	})
}

// enter begins an operation, and keeps the store from closing until leave is called. The caller must call leave
// unless enter returns an error.
func (s *Store) enter() error {
	s.operations.Add(1) // first, so that either Close sees the operation or the operation sees closed
	if s.closed.Load() {
		s.leave()
		return ErrClosed
	}
	if err := s.Err(); err != nil {
		s.leave()
		return err
	}
	return nil
}

func (s *Store) leave() { s.operations.Add(-1) }

// Close waits for running operations and for open iterators, snapshots and batches. It then drains the write buffers
// and closes Pebble, without flushing the memtables. If an iterator, snapshot or batch is still open after
// closeTimeout, Close returns an error and leaves the database open.
//
// Close is idempotent. If the store has failed, or fails during Close, Close returns that error. Unless a SyncGate
// caused the failure, it does not wait for the database to be closed.
func (s *Store) Close() error {
	if s.isStuck() || s.closed.Swap(true) {
		return s.Err()
	}
	closed := make(chan error, 1)
	go func() { closed <- s.finishClose() }()
	select {
	case err := <-closed:
		return cmp.Or(s.Err(), err)
	case <-s.stuck:
		return s.Err()
	}
}

func (s *Store) isStuck() bool {
	select {
	case <-s.stuck:
		return true
	default:
		return false
	}
}

// finishClose waits for in-flight work and closes the database. It may never return if the store fails.
func (s *Store) finishClose() error {
	for s.operations.Load() > 0 && !s.isStuck() {
		time.Sleep(time.Millisecond)
	}
	s.syncs.Close(ErrClosed)
	if s.isStuck() {
		return s.Err()
	}
	for deadline := time.Now().Add(closeTimeout); s.handles.Load() > 0; {
		if time.Now().After(deadline) {
			return fmt.Errorf("storage: %s: %d iterators, snapshots or batches are still open", s.dir, s.handles.Load())
		}
		time.Sleep(time.Millisecond)
	}
	if err := s.drainBuffers(); err != nil && !errors.Is(err, errSyncRejected) {
		return err
	}
	err := errors.Join(s.db.Close(), s.points.close())
	if lockErr := s.lock.Close(); err == nil {
		err = lockErr
	}
	return err
}

// Sync returns when all writes that were committed before the call are durable. Concurrent calls share one sync.
func (s *Store) Sync(ctx context.Context) error {
	_, err := s.syncs.Do(ctx, struct{}{})
	return err
}

// newSyncQueue returns a queue in which concurrent callers share calls of syncNow. A caller that arrives during a sync
// waits for the next one, so that all of its earlier commits are covered.
func newSyncQueue(syncNow func() error) *batch.Queue[struct{}, struct{}] {
	return batch.New(batch.Config[struct{}, struct{}]{Run: func(requests []*batch.Request[struct{}, struct{}]) {
		err := syncNow()
		for _, r := range requests {
			r.Reply(struct{}{}, err)
		}
	}})
}

func (s *Store) syncNow() error {
	if err := s.enter(); err != nil {
		return err
	}
	defer s.leave()
	if err := s.drainBuffers(); err != nil {
		return err
	}
	return s.syncLog()
}

// syncLog makes all writes that Pebble has received durable. The caller has entered the store.
func (s *Store) syncLog() error {
	b := s.db.NewBatch()
	defer b.Close()
	if err := b.LogData(nil, nil); err != nil {
		return err
	}
	return s.write(b, Sync)
}

// Flush is like Sync, but also writes the memtables to table files. This is far more expensive, because even a
// small file is compacted with all files that it overlaps.
func (s *Store) Flush(ctx context.Context) error {
	if err := s.enter(); err != nil {
		return err
	}
	defer s.leave()
	if err := s.drainBuffers(); err != nil {
		return err
	}
	done, err := s.db.AsyncFlush()
	if err != nil {
		return translateError(err)
	}
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-s.failed:
		return s.failure
	}
}

// After each range deletion, Pebble sorts all range tombstones in the memtable again. A memtable with manyRanges
// tombstones is therefore flushed after manyRangesDelay. A memtable with fewer is flushed after fewRangesDelay, only
// to reclaim disk space.
const (
	manyRanges      = 256
	manyRangesDelay = 10 * time.Second
	fewRangesDelay  = time.Minute
)

// countRangeDeletion counts a range deletion, and schedules a flush when the count reaches manyRanges.
func (s *Store) countRangeDeletion() {
	if s.opts.ForLog || s.rangeDeletions.Add(1) != manyRanges {
		return
	}
	time.AfterFunc(manyRangesDelay, func() {
		s.rangeDeletions.Store(0)
		_ = s.Flush(context.Background()) // fails only if the store has failed or is closed
	})
}

// drainBuffers writes the buffered commits of all spaces to Pebble. The caller has entered the store or marked it
// closed.
func (s *Store) drainBuffers() error {
	s.mu.Lock()
	spaces := slices.Collect(maps.Values(s.spaces))
	s.mu.Unlock()
	for _, sp := range spaces {
		if err := sp.current.Load().drainAll(s); err != nil {
			return err
		}
	}
	return nil
}

// get and set access the store's own keys, which belong to no space.
func (s *Store) get(dst, key []byte) (value []byte, found bool, err error) {
	if err := s.enter(); err != nil {
		return dst, false, err
	}
	defer s.leave()
	return getFrom(s.db, dst, key)
}

func (s *Store) set(key, value []byte) error {
	b := s.db.NewBatch()
	defer b.Close()
	if err := b.Set(key, value, nil); err != nil {
		return err
	}
	return s.commit(b, Sync)
}

// commit writes a batch. With Sync it returns when the batch is on disk.
func (s *Store) commit(b *pebble.Batch, durability Durability) error {
	if err := s.enter(); err != nil {
		return err
	}
	defer s.leave()
	return s.write(b, durability)
}

// write is commit for callers that have already entered the store.
func (s *Store) write(b *pebble.Batch, durability Durability) error {
	if durability == NoSync {
		return s.apply(b, pebble.NoSync, s.db.Apply)
	}
	if err := s.passSyncGate(); err != nil {
		return err
	}
	if err := s.apply(b, pebble.Sync, s.db.ApplyNoSyncWait); err != nil {
		return err
	}
	return s.waitForSync(b)
}

// apply passes a batch to Pebble. If a write-ahead log write failed on another goroutine, Pebble notices here and
// panics while holding its locks. apply then fails the store. Goroutines that wait for those locks stay blocked
// until the process exits.
func (s *Store) apply(b *pebble.Batch, o *pebble.WriteOptions, commit func(*pebble.Batch, *pebble.WriteOptions) error) (err error) {
	defer func() {
		switch cause := recover().(type) {
		case nil:
		case runtime.Error:
			panic(cause)
		case error:
			s.fail(fmt.Errorf("write-ahead log: %w", cause))
			err = s.Err()
		default:
			panic(cause)
		}
	}()
	s.empty.writing.RLock()
	defer s.empty.writing.RUnlock()
	s.empty.cutBatch(b)
	return translateError(commit(b, o))
}

// waitForSync blocks until a batch is durable.
func (s *Store) waitForSync(b *pebble.Batch) error {
	if err := b.SyncWait(); err != nil {
		s.fail(fmt.Errorf("write-ahead log: %w", err))
		return s.Err()
	}
	return nil
}

// getStored is the default function with which bufferedContent.lookup reads from Pebble.
func (s *Store) getStored(dst, key []byte, _ uint64) (value []byte, found bool, err error) {
	return getFrom(s.db, dst, key)
}

// getFrom appends the value of a key to dst.
func getFrom(r pebble.Reader, dst, key []byte) (value []byte, found bool, err error) {
	v, closer, err := r.Get(key)
	if err != nil {
		if errors.Is(err, pebble.ErrNotFound) {
			return dst, false, nil
		}
		return dst, false, translateError(err)
	}
	dst = append(dst, v...)
	return dst, true, closer.Close()
}

// deleteSpan removes the keys in [from, to), if there are any.
func (s *Store) deleteSpan(from, to []byte) error {
	empty, err := s.spanIsEmpty(from, to)
	if err != nil || empty {
		return err
	}
	b := s.db.NewBatch()
	defer b.Close()
	if err := b.DeleteRange(from, to, nil); err != nil {
		return translateError(err)
	}
	return s.commit(b, Sync)
}

func (s *Store) spanIsEmpty(from, to []byte) (bool, error) {
	if err := s.enter(); err != nil {
		return false, err
	}
	defer s.leave()
	it, err := s.db.NewIter(&pebble.IterOptions{LowerBound: from, UpperBound: to})
	if err != nil {
		return false, translateError(err)
	}
	empty := !it.First()
	return empty, translateError(it.Close())
}
