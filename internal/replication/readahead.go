package replication

import (
	"encoding/binary"
	"slices"

	"github.com/hashicorp/raft"
)

// Limits of one read-ahead.
const (
	readAheadBytes   = 256 << 10
	readAheadEntries = 256
)

// readAheadCache holds prefetched log entries. Raft reads entries one at a time and in order when a replica starts
// and when a follower lags. The cache is guarded by logStore.mu.
type readAheadCache struct {
	logs          []*raft.Log // contiguous entries
	last          uint64      // the most recently requested index
	invalidations uint64      // number of times that the end of the log was removed
}

// get copies a prefetched entry to l, and reports whether it was cached.
func (r *readAheadCache) get(index uint64, l *raft.Log) bool {
	if len(r.logs) == 0 || index < r.logs[0].Index || index > r.logs[len(r.logs)-1].Index {
		return false
	}
	r.last = index
	*l = *r.logs[index-r.logs[0].Index]
	return true
}

// recordAccess records a read of index, and reports whether it directly follows the previous read.
func (r *readAheadCache) recordAccess(index uint64) (inOrder bool) {
	inOrder = index == r.last+1
	r.last = index
	return inOrder
}

// invalidate empties the cache, because the cached entries may be overwritten.
func (r *readAheadCache) invalidate() {
	r.logs = nil
	r.invalidations++
}

// readAhead reads the entry at index into l and prefetches the following entries. If it returns false, the caller
// must read the entry directly. The parameter cuts is the value that s.ahead.invalidations had when the caller
// checked that the entry exists. If that counter has changed since, the entries may be outdated, and readAhead
// returns false.
func (s *logStore) readAhead(index, cuts uint64, l *raft.Log) bool {
	it, err := s.space.NewIterator(logKey(index), []byte{keyLog + 1})
	if err != nil {
		return false
	}
	defer it.Close()
	var logs []*raft.Log
	size := 0
	for ok := it.First(); ok && size < readAheadBytes && len(logs) < readAheadEntries; ok = it.Next() {
		value, next := slices.Clone(it.Value()), new(raft.Log)
		at := index + uint64(len(logs))
		if key := it.Key(); len(key) != 9 || binary.BigEndian.Uint64(key[1:]) != at || decodeLog(next, at, value) != nil {
			break
		}
		logs = append(logs, next)
		size += len(value)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(logs) == 0 || it.Err() != nil || s.ahead.invalidations != cuts {
		return false
	}
	s.ahead.logs = logs
	*l = *logs[0]
	return true
}
