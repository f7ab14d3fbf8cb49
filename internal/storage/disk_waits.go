package storage

import (
	"slices"
	"sync"
	"time"
)

// diskWaits tracks the file operations in flight. The zero value is ready to use.
type diskWaits struct {
	mu     sync.Mutex
	starts []time.Time // guarded by mu; oldest first
}

// begin records the start of an operation. The caller must pass the result to end.
func (w *diskWaits) begin() time.Time {
	w.mu.Lock()
	defer w.mu.Unlock()
	start := time.Now()
	w.starts = append(w.starts, start)
	return start
}

func (w *diskWaits) end(start time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	i := slices.IndexFunc(w.starts, start.Equal)
	w.starts = slices.Delete(w.starts, i, i+1)
}

// DiskWait returns the age of the oldest write or sync in flight, or 0 if there is none. It never waits for the disk.
//
// It covers the write-ahead logs, the manifest and the directory. Syncing a table file can take long on a healthy
// disk, and delays commits only if it causes a write stall (see Stalled).
func (s *Store) DiskWait() time.Duration {
	s.waits.mu.Lock()
	defer s.waits.mu.Unlock()
	if len(s.waits.starts) == 0 {
		return 0
	}
	return time.Since(s.waits.starts[0])
}
