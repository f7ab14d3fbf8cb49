package replication

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ssmr/ssmr/internal/lib/broadcast"
	"github.com/ssmr/ssmr/internal/lib/sleeplock"
	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
)

// Key prefixes in a Raft group's space of the log store.
const (
	keyLog      = 'l' // followed by the index, 8 bytes big-endian
	keyStable   = 's' // followed by Raft's StableStore key
	keySnapshot = 'm' // raft.SnapshotMeta
)

// Limits of the cache of decoded recent entries. Entries are sent and applied right after they are stored.
const (
	recentBytes      = 4 << 20
	recentEntries    = 512
	minRecentEntries = 2
)

// errNotFound reports a missing key. Raft recognizes the error by its text.
var errNotFound = errors.New("not found")

// logStore stores the log, term and vote of one replica. It implements raft.LogStore and raft.StableStore.
//
// Raft panics on some store errors. Once the replica is running, such an error stops only the replica instead:
// logStore calls fatal and then ends Raft's goroutine with runtime.Goexit, which runs its deferred functions.
type logStore struct {
	space  *storage.Space
	limits Limits
	fatal  func(error)
	ready  atomic.Bool // the replica is running
	onFull func()      // called when the log has grown enough for a snapshot
	// canSyncAsync reports whether this replica is the leader of a Raft group that has other voters. If so, it may
	// replicate a command entry while it is still syncing the entry to its own disk. See log_sync.go.
	canSyncAsync func() bool
	appended     broadcast.Signal // woken after last has grown
	// applied returns the index and the term of the state's last entry. It is nil while no state is open.
	applied func() (index, term uint64, err error)

	// writing is held from the checks of a change of the entries until it is stored. Raft appends, compacts and installs snapshots
	// on three goroutines.
	writing sleeplock.Mutex
	votes   voteRecord
	fence   termFence
	pause   PauseHook

	// configurations contains the indexes of the configuration entries that the log had when it was opened, in
	// ascending order.
	configurations []uint64

	mu                   sync.Mutex // guards the fields below; never held during a write
	first, last          uint64     // both 0 if the log is empty
	sizes                []uint32   // uncompressed size of each entry, which also reflects its apply cost
	bytes                int64      // sum of sizes
	bytesSinceSnapshot   int64      // bytes appended since the last snapshot
	entriesSinceSnapshot uint64
	recent               []*raft.Log // cache of the newest entries, contiguous
	recentBytes          int64
	ahead                readAheadCache
	retentions           map[*logRetention]struct{}
	covered              uint64          // index of the stored snapshot
	discardThrough       uint64          // no entry up to this index is kept as a trailing entry
	replaced             replacedEntries // see raftLog; empty once the log has entries again
	closed               bool

	// durable is the last index that is known to be on disk. It is less than last only while a leader's command
	// entries are being synced.
	durable   uint64
	syncing   []*pendingSync            // pending writes without a waiter, oldest first
	finishing map[*pendingSync]struct{} // pending writes that a goroutine has claimed
	synced    chan struct{}             // closed to wake waitDurable; nil if there is no waiter
}

// logRetention prevents truncation of the entries from the given index onward. It is ignored once the log exceeds a
// size limit.
type logRetention struct{ from uint64 }

var (
	_ raft.LogStore          = (*logStore)(nil)
	_ raft.StableStore       = (*logStore)(nil)
	_ raft.MonotonicLogStore = (*logStore)(nil)
)

func openLog(space *storage.Space, limits Limits, fatal func(error), full func()) (*logStore, error) {
	s := &logStore{space: space, limits: limits, fatal: fatal, onFull: full, retentions: make(map[*logRetention]struct{}), finishing: make(map[*pendingSync]struct{})}
	it, err := space.NewIterator([]byte{keyLog}, []byte{keyLog + 1})
	if err != nil {
		return nil, err
	}
	defer it.Close()
	for ok := it.First(); ok; ok = it.Next() {
		key := it.Key()
		if len(key) != 9 {
			return nil, fmt.Errorf("%w: log key has invalid length %d", storage.ErrCorrupt, len(key))
		}
		index := binary.BigEndian.Uint64(key[1:])
		if s.last != 0 && index != s.last+1 {
			return nil, fmt.Errorf("%w: log entry %d follows %d", storage.ErrCorrupt, index, s.last)
		}
		if s.last == 0 {
			s.first = index
		}
		s.last = index
		value := it.Value()
		size := len(value)
		if l := (raft.Log{}); decodeLog(&l, index, value) == nil {
			size += compressionSavings(&l)
		}
		if size > 0 && raft.LogType(value[0]) == raft.LogConfiguration {
			s.configurations = append(s.configurations, index)
		}
		s.sizes = append(s.sizes, uint32(size))
		s.bytes += int64(size)
	}
	s.durable = s.last
	return s, it.Close()
}

// configurationAt returns the newest configuration at or before index, among those that the log had when it was
// opened. at is the configuration's index, or 0 if there is none.
func (s *logStore) configurationAt(index uint64) (c raft.Configuration, at uint64, err error) {
	for _, i := range s.configurations {
		if i <= index {
			at = i
		}
	}
	if at == 0 {
		return c, 0, nil
	}
	var l raft.Log
	if err := s.GetLog(at, &l); err != nil {
		return c, 0, err
	}
	return raft.DecodeConfiguration(l.Data), at, nil
}

func logKey(index uint64) []byte {
	return binary.BigEndian.AppendUint64(append(make([]byte, 0, 9), keyLog), index)
}

// failReplica stops the replica after an error on which Raft would panic, and ends the calling goroutine with
// runtime.Goexit. If the replica is not yet running, it returns the error instead.
func (s *logStore) failReplica(what string, err error) error {
	err = fmt.Errorf("%s: %w", what, err)
	if !s.ready.Load() {
		return err
	}
	s.fatal(err)
	runtime.Goexit()
	return err
}

// errInvariant marks the errors that only a bug can cause.
var errInvariant = errors.New("an invariant of the Raft log does not hold")

// violation stops the replica instead of a write that would break an invariant, and returns the cause.
func (s *logStore) violation(format string, args ...any) error {
	err := fmt.Errorf("%w: %s", errInvariant, fmt.Sprintf(format, args...))
	if s.fatal != nil {
		s.fatal(err)
	}
	return err
}

// IsMonotonic returns true, because the log cannot contain gaps.
func (s *logStore) IsMonotonic() bool { return true }

// FirstIndex returns the index of the first entry, or 0 if the log is empty.
func (s *logStore) FirstIndex() (uint64, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return 0, ErrStopped
	}
	return s.first, nil
}

// LastIndex returns the index of the last entry, or 0 if the log is empty.
func (s *logStore) LastIndex() (uint64, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return 0, ErrStopped
	}
	return s.last, nil
}

// GetLog reads an entry.
func (s *logStore) GetLog(index uint64, l *raft.Log) error {
	s.mu.Lock()
	if s.closed {
		s.mu.Unlock()
		return ErrStopped
	}
	if index < s.first || index > s.last || s.last == 0 {
		s.mu.Unlock()
		return raft.ErrLogNotFound
	}
	if n := len(s.recent); n > 0 && index >= s.recent[0].Index {
		*l = *s.recent[index-s.recent[0].Index]
		s.mu.Unlock()
		return nil
	}
	if s.ahead.get(index, l) {
		s.mu.Unlock()
		return nil
	}
	inOrder, cuts := s.ahead.recordAccess(index), s.ahead.invalidations
	s.mu.Unlock()
	if inOrder && s.readAhead(index, cuts, l) {
		return nil
	}

	value, found, err := s.space.Get(nil, logKey(index))
	if err == nil && !found {
		s.mu.Lock()
		truncated := index < s.first || index > s.last
		s.mu.Unlock()
		if truncated {
			return raft.ErrLogNotFound
		}
		err = fmt.Errorf("%w: entry is missing", storage.ErrCorrupt)
	}
	if err == nil {
		err = decodeLog(l, index, value)
	}
	if err != nil {
		return s.failReplica(fmt.Sprintf("could not read log entry %d", index), err)
	}
	return nil
}

// appendNewer extends the entries of an AppendEntries request with newer cached entries of the same term. Raft
// treats all entries in the request as sent.
func (s *logStore) appendNewer(entries []*raft.Log, term uint64) []*raft.Log {
	next := entries[len(entries)-1].Index + 1
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.recent) == 0 || next < s.recent[0].Index {
		return entries
	}
	for _, l := range s.recent[min(next-s.recent[0].Index, uint64(len(s.recent))):] {
		if l.Term != term || len(entries) == entriesPerMessage {
			break
		}
		entries = append(entries, l)
	}
	return entries
}

// lastApplied returns the index of the newest entry, at or before the given index, that Raft passes to the FSM. It
// skips the no-op and barrier entries that start a term, because they never advance the applied index. It examines
// only cached entries.
func (s *logStore) lastApplied(index uint64) uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	for ; len(s.recent) > 0 && index >= s.recent[0].Index && index <= s.last; index-- {
		if l := s.recent[index-s.recent[0].Index]; l.Type != raft.LogNoop && l.Type != raft.LogBarrier {
			break
		}
	}
	return index
}

// StoreLog stores one entry.
func (s *logStore) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }

// StoreLogs appends entries to the log and returns when they are durable. Raft groups that append concurrently
// share one sync. For a leader's command entries it returns before the sync completes; see log_sync.go.
func (s *logStore) StoreLogs(logs []*raft.Log) error {
	if len(logs) == 0 {
		return nil
	}
	s.writing.Lock()
	defer s.writing.Unlock()
	if err := s.checkAppend(logs); err != nil {
		return err
	}
	b := s.space.NewWriteBatch()
	early := s.ready.Load() && s.canSyncAsync != nil && s.canSyncAsync()
	sizes := make([]uint32, len(logs))
	var buf []byte
	for i, l := range logs {
		early = early && l.Type == raft.LogCommand
		buf = appendLog(buf[:0], l)
		sizes[i] = uint32(len(buf) + compressionSavings(l))
		b.Set(logKey(l.Index), buf)
	}
	commit := b.CommitAsync
	if !early {
		commit = func() error { return b.Commit(storage.Sync) }
	}
	if err := commit(); err != nil {
		b.Close()
		s.fatal(fmt.Errorf("could not store log entries: %w", err))
		return err
	}
	if early {
		s.recordStored(logs, sizes, b)
		return nil
	}
	s.recordStored(logs, sizes, nil)
	b.Close()
	return nil
}

// checkAppend fails unless entries continue the log, or the snapshot if the log is empty. A gap is no violation: a message can
// wait for Raft while a snapshot is installed, and the leader then sends the right entries.
func (s *logStore) checkAppend(logs []*raft.Log) error {
	s.mu.Lock()
	closed, last, term := s.closed, cmp.Or(s.last, s.covered), uint64(0)
	if n := len(s.recent); n > 0 {
		term = s.recent[n-1].Term
	}
	s.mu.Unlock()
	if closed {
		return ErrStopped
	}
	for _, l := range logs {
		if l.Index != last+1 {
			return fmt.Errorf("log entry %d cannot follow %d", l.Index, last)
		}
		if l.Term < term {
			return s.violation("entry %d of term %d follows one of term %d", l.Index, l.Term, term)
		}
		last, term = l.Index, l.Term
	}
	return nil
}

// recordStored updates the in-memory state after entries have been written. If the write's sync is still pending,
// the last argument is the write's batch. Otherwise it is nil.
func (s *logStore) recordStored(logs []*raft.Log, sizes []uint32, early *storage.Batch) {
	s.mu.Lock()
	if s.last == 0 {
		s.first, s.replaced = logs[0].Index, replacedEntries{}
		s.sizes, s.recent, s.bytes, s.recentBytes = nil, nil, 0, 0
	}
	s.last = logs[len(logs)-1].Index
	if early == nil {
		s.advanceDurable(s.last) // the sync also covered all earlier writes
		s.finishAll()
	} else {
		s.syncing = append(s.syncing, &pendingSync{s.last, early})
	}
	for i, l := range logs {
		c := *l
		s.recent = append(s.recent, &c)
		s.recentBytes += int64(sizes[i])
		s.bytes += int64(sizes[i])
		s.bytesSinceSnapshot += int64(sizes[i])
	}
	s.sizes = append(s.sizes, sizes...)
	s.entriesSinceSnapshot += uint64(len(logs))
	drop := 0
	for left := len(s.recent); left > minRecentEntries && (s.recentBytes > recentBytes || left > inject.Shrink(inject.RaftLog, recentEntries, 4)); left-- {
		s.recentBytes -= int64(s.sizes[s.recent[drop].Index-s.first])
		s.recent[drop] = nil
		drop++
	}
	s.recent = s.recent[drop:]
	full := s.bytesSinceSnapshot >= s.limits.SnapshotBytes || s.entriesSinceSnapshot >= s.limits.SnapshotEntries
	s.mu.Unlock()
	s.appended.Wake()
	if full {
		s.onFull()
	}
}

// snapshotTaken records that a snapshot at index is stored, and resets the log growth counters to cover only the later entries.
func (s *logStore) snapshotTaken(index uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.covered = index
	s.bytesSinceSnapshot, s.entriesSinceSnapshot = s.sizeBetween(index, s.last), 0
	if s.last > index {
		s.entriesSinceSnapshot = s.last - index
	}
}

// retainFrom prevents truncation of the entries from the given index onward, until the returned function is called.
// A follower that is receiving a state transfer needs those entries afterwards.
func (s *logStore) retainFrom(from uint64) (release func()) {
	h := &logRetention{from: from}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.retentions[h] = struct{}{}
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.retentions, h)
	}
}

// finishAll completes all unclaimed pending writes in the background. The caller holds mu.
func (s *logStore) finishAll() {
	if writes := s.takeSyncs(math.MaxUint64); len(writes) > 0 {
		go s.finishSyncs(writes)
	}
}

// close makes all further operations fail. Some Raft goroutines outlive shutdown and still access the log.
func (s *logStore) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	s.finishAll()
	s.wake()
}

// extent returns the index range and the total size of the retained entries.
func (s *logStore) extent() (first, last uint64, bytes int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.first, s.last, s.bytes
}

// bytesBetween returns the total size of the entries in (after, to].
func (s *logStore) bytesBetween(after, to uint64) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.sizeBetween(after, to)
}

func (s *logStore) sizeBetween(after, to uint64) int64 {
	bytes := int64(0)
	for index := max(after+1, s.first); index <= min(to, s.last) && s.last != 0; index++ {
		bytes += int64(s.sizes[index-s.first])
	}
	return bytes
}

// appendLog encodes a log entry without its index: the type (1 byte), the term (uvarint), the append time (varint,
// Unix nanoseconds or 0), the length of the extensions (uvarint), the extensions and the data.
func appendLog(dst []byte, l *raft.Log) []byte {
	dst = append(dst, byte(l.Type))
	dst = binary.AppendUvarint(dst, l.Term)
	var at int64
	if !l.AppendedAt.IsZero() {
		at = l.AppendedAt.UnixNano()
	}
	dst = binary.AppendVarint(dst, at)
	dst = wire.AppendBytes(dst, l.Extensions)
	return append(dst, l.Data...)
}

var errCorruptLogEntry = fmt.Errorf("%w: invalid log entry", storage.ErrCorrupt)

// decodeLog is the inverse of appendLog. The entry shares memory with b.
func decodeLog(l *raft.Log, index uint64, b []byte) error {
	r := wire.NewReader(b, errCorruptLogEntry)
	*l = raft.Log{Index: index, Type: raft.LogType(r.Byte()), Term: r.Uvarint()}
	if at := r.Varint(); at != 0 {
		l.AppendedAt = time.Unix(0, at)
	}
	if extensions := r.Bytes(); len(extensions) > 0 {
		l.Extensions = extensions
	}
	if r.Len() > 0 {
		l.Data = r.Rest()
	}
	return r.Err()
}
