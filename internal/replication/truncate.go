package replication

import (
	"context"
	"fmt"

	"github.com/ssmr/ssmr/internal/storage"
)

// DiscardLog is like Compact, but keeps no trailing entry up to the given index, which must be applied. It still keeps
// the log's last entry and the entries that a state transfer needs. A follower that lacks a discarded entry gets a state
// transfer.
func (g *RaftGroup) DiscardLog(ctx context.Context, through uint64) error {
	g.logs.mu.Lock()
	g.logs.discardThrough = max(g.logs.discardThrough, through)
	g.logs.mu.Unlock()
	return g.Compact(ctx)
}

// DeleteRange removes a suffix that conflicts with the leader's log, the whole log, or a prefix that a snapshot
// covers. When it removes a prefix, it keeps the trailing entries that Limits specifies and the entries retained
// for state transfers.
func (s *logStore) DeleteRange(from, to uint64) error {
	s.mu.Lock()
	if s.closed {
		s.mu.Unlock()
		return ErrStopped
	}
	if s.last == 0 || from > s.last || to < s.first || from > to {
		s.mu.Unlock()
		return nil
	}
	prefix := from <= s.first && to < s.last
	if prefix {
		to = s.truncatable(to)
	} else if to < s.last {
		s.mu.Unlock()
		return fmt.Errorf("cannot delete log entries %d to %d from the middle of the log (%d to %d)", from, to, s.first, s.last)
	}
	s.mu.Unlock()
	if prefix && to == 0 {
		return nil
	}

	b := s.space.NewWriteBatch()
	defer b.Close()
	if prefix {
		b.DeleteRange([]byte{keyLog}, logKey(to+1))
	} else {
		b.DeleteRange(logKey(from), []byte{keyLog + 1})
	}
	// Update the in-memory bounds before deleting the keys. A concurrent reader would otherwise mistake a truncated
	// entry for corruption.
	s.mu.Lock()
	if prefix {
		s.dropBefore(to + 1)
	} else {
		s.dropFrom(from)
	}
	s.mu.Unlock()
	return b.Commit(storage.NoSync)
}

// truncatable returns the highest index, at most to, through which the log may be truncated. It returns 0 if
// nothing may be removed. The caller holds mu.
func (s *logStore) truncatable(to uint64) uint64 {
	trailing := s.bytes
	last := uint64(0)
	for index := s.first; index <= to && index < s.last; index++ {
		if index > s.discardThrough && trailing <= s.limits.TrailingBytes && s.last-index < s.limits.TrailingEntries {
			break
		}
		trailing -= int64(s.sizes[index-s.first])
		last = index
	}
	for h := range s.retentions {
		if h.from <= last && s.bytes < 16*(s.limits.SnapshotBytes+s.limits.TrailingBytes) {
			last = h.from - 1
		}
	}
	if last < s.first {
		return 0
	}
	return last
}

// dropBefore removes the entries before index from the in-memory state. The caller holds mu.
func (s *logStore) dropBefore(index uint64) {
	for s.first < index && s.first <= s.last && s.last != 0 {
		if len(s.recent) > 0 && s.recent[0].Index == s.first {
			s.recentBytes -= int64(s.sizes[0])
			s.recent = s.recent[1:]
		}
		s.bytes -= int64(s.sizes[0])
		s.sizes = s.sizes[1:]
		s.first++
	}
	s.sizes = append([]uint32(nil), s.sizes...)
	if s.first > s.last {
		s.resetEntries()
	}
}

// dropFrom removes the entries at and after index from the in-memory state. The caller holds mu.
func (s *logStore) dropFrom(index uint64) {
	s.ahead.invalidate()
	s.durable = min(s.durable, index-1)
	for _, w := range s.syncing {
		w.last = min(w.last, index-1)
	}
	for w := range s.finishing {
		w.last = min(w.last, index-1)
	}
	s.wake()
	for s.last >= index && s.last >= s.first && s.last != 0 {
		n := len(s.sizes) - 1
		if r := len(s.recent); r > 0 {
			s.recentBytes -= int64(s.sizes[n])
			s.recent = s.recent[:r-1]
		}
		s.bytes -= int64(s.sizes[n])
		s.sizes = s.sizes[:n]
		s.last--
	}
	if s.last < s.first {
		s.resetEntries()
	}
}

func (s *logStore) resetEntries() {
	s.ahead.invalidate()
	s.first, s.last, s.bytes, s.recentBytes = 0, 0, 0, 0
	s.sizes, s.recent = nil, nil
}
