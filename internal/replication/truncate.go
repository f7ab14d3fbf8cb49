package replication

import (
	"context"
	"errors"

	"github.com/ssmr/ssmr/internal/storage"
)

// ErrLogBehindState means that a crash has interrupted a state transfer, so that the replica still has its earlier log. The leader
// will replace that log.
var ErrLogBehindState = errors.New("the replica's log has not caught up with its state")

// DiscardLog is like Compact, but keeps no trailing entry up to the given index, which must be applied. It still keeps
// the log's last entry and the entries that a state transfer needs. A follower that lacks a discarded entry gets a state
// transfer. The error may be ErrLogBehindState.
func (g *RaftGroup) DiscardLog(ctx context.Context, through uint64) error {
	g.logs.mu.Lock()
	g.logs.discardThrough = max(g.logs.discardThrough, through)
	g.logs.mu.Unlock()
	if err := g.Compact(ctx); err != nil {
		return err
	}
	if first, _, _ := g.logs.extent(); g.snapshots.index() < through && first != 0 && first <= through {
		return ErrLogBehindState
	}
	return nil
}

// DeleteRange removes a prefix that the snapshot covers, or a suffix that conflicts with the leader's log. When it removes a
// prefix, it keeps the trailing entries that Limits specifies and the entries retained for state transfers.
//
// Only the snapshot tells the two apart. A compaction's range may have become the whole log since Raft chose it.
func (s *logStore) DeleteRange(from, to uint64) error {
	defer s.pause.around("DeleteRange")()
	s.writing.Lock()
	defer s.writing.Unlock()
	s.mu.Lock()
	closed, first, last, covered := s.closed, s.first, s.last, s.covered
	s.mu.Unlock()
	switch {
	case closed:
		return ErrStopped
	case last == 0 || from > last || to < first || from > to:
		return nil
	case to <= covered:
		return s.deletePrefix(to)
	case to < last || from <= covered:
		return s.violation("entries %d to %d are neither in the snapshot at %d nor a suffix after it, which would end at %d", from, to, covered, last)
	}
	return s.deleteSuffix(from)
}

// deletePrefix and deleteSuffix update the in-memory bounds before they delete the keys. A concurrent reader would otherwise
// mistake a truncated entry for corruption. The caller holds writing.
func (s *logStore) deletePrefix(to uint64) error {
	s.mu.Lock()
	if to = s.truncatable(to); to == 0 {
		s.mu.Unlock()
		return nil
	}
	s.dropBefore(to + 1)
	s.mu.Unlock()
	return s.deleteKeys([]byte{keyLog}, logKey(to+1))
}

func (s *logStore) deleteSuffix(from uint64) error {
	if s.applied != nil {
		index, term, err := s.applied()
		if err != nil {
			return err
		}
		// After a state transfer, the log may have other entries than those that the state has applied.
		if own, found, err := s.entryID(index); err != nil {
			return err
		} else if found && own.term == term && from <= index {
			return s.violation("the entries from %d cannot be deleted, because entry %d is applied", from, index)
		}
	}
	s.mu.Lock()
	s.dropFrom(from)
	s.mu.Unlock()
	return s.deleteKeys(logKey(from), []byte{keyLog + 1})
}

func (s *logStore) deleteKeys(start, end []byte) error {
	s.pause.before("DeleteKeys")
	b := s.space.NewWriteBatch()
	defer b.Close()
	b.DeleteRange(start, end)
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
