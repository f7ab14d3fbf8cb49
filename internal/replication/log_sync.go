package replication

import (
	"fmt"

	"github.com/ssmr/ssmr/internal/storage"
)

// The leader syncs a command entry to its own disk in parallel with replicating it. StoreLogs returns before the
// sync completes, and Raft immediately counts the leader's copy toward the quorum. That assumption must not become
// visible until it is true. Until the entry is durable on the leader:
//
//   - The leader does not apply it (applier.ApplyBatch), so it is neither acknowledged to the client nor readable.
//   - The leader does not report it to followers as committed (transport.AppendEntries).
//   - If this replica has since become a follower, it does not acknowledge the entry (transport.handleAppend).
//
// Votes and all other records that the replica stores reach the disk after the entry. If the replica crashes before
// the sync, only other replicas have the entry, as if the leader had sent it without storing it.

// pendingSync is a write of log entries that is not yet known to be durable.
type pendingSync struct {
	last  uint64 // guarded by logStore.mu
	batch *storage.Batch
}

// finishSyncs waits until the given writes, which takeSyncs returned, are durable.
func (s *logStore) finishSyncs(writes []*pendingSync) {
	for _, w := range writes {
		err := w.batch.Wait()
		w.batch.Close()
		s.mu.Lock()
		delete(s.finishing, w)
		if err == nil {
			s.advanceDurable(w.last)
		}
		s.mu.Unlock()
		if err != nil {
			s.fatal(fmt.Errorf("could not store log entries: %w", err))
		}
	}
}

// takeSyncs claims the unclaimed pending writes, up to the one that contains index. The caller holds mu.
func (s *logStore) takeSyncs(index uint64) []*pendingSync {
	n := 0
	for n < len(s.syncing) && (n == 0 || s.syncing[n-1].last < index) {
		s.finishing[s.syncing[n]] = struct{}{}
		n++
	}
	taken := s.syncing[:n:n]
	s.syncing = s.syncing[n:]
	return taken
}

// advanceDurable records that all entries up to index are on disk. The caller holds mu.
func (s *logStore) advanceDurable(index uint64) {
	if index > s.durable {
		s.durable = index
		s.wake()
	}
}

// wake wakes the goroutines that are blocked in waitDurable. The caller holds mu.
func (s *logStore) wake() {
	if s.synced != nil {
		close(s.synced)
		s.synced = nil
	}
}

// durableIndex returns the index of the last entry that is on disk.
func (s *logStore) durableIndex() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.durable
}

// waitDurable waits until an entry is on disk or has been removed from the log. If no goroutine is waiting for the
// entry's sync yet, the caller claims and finishes the pending write, which avoids waking a helper goroutine.
func (s *logStore) waitDurable(index uint64) error {
	for {
		s.mu.Lock()
		if s.durable >= index || s.last < index {
			s.mu.Unlock()
			return nil
		}
		if s.closed {
			s.mu.Unlock()
			return ErrStopped
		}
		if writes := s.takeSyncs(index); len(writes) > 0 {
			s.mu.Unlock()
			s.finishSyncs(writes)
			continue
		}
		if s.synced == nil {
			s.synced = make(chan struct{})
		}
		synced := s.synced
		s.mu.Unlock()
		<-synced
	}
}
