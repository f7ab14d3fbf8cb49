package storage

import (
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"
)

const (
	spareFilePrefix = "spare-"
	// firstWALBytes is how much Pebble writes to its first write-ahead log before rotating. The size doubles with
	// each rotation, up to MemTableBytes.
	firstWALBytes = 256 << 10
	// spareWriteBytes is the size of each write. It is small because the kernel caches a file in units as large as
	// the writes that created it, and writes each dirty unit back as a whole.
	spareWriteBytes = 4 << 10
	// spareSyncBytes is the amount written between two syncs. It is limited because commits sync concurrently.
	spareSyncBytes = 1 << 20
)

// spareWAL is a zero-filled file that becomes the next write-ahead log. Syncing an overwrite takes half as long as
// syncing an append or a write to preallocated space, because the file system has no metadata to update. Pebble
// recycles obsolete logs for the same reason, but a newly opened store has none.
//
// The file is unused until Pebble requests a new log and it is renamed. If it cannot be created, Pebble gets an
// empty file. Open removes any spare file left by a crash. Pebble treats the zeros after the last record as the end
// of the log, as it does with stale data in a recycled file.
type spareWAL struct {
	fs       vfs.FS
	path     string // unique in the process, because a failed Store may still be running
	maxBytes int64

	mu        sync.Mutex // guards the fields below
	nextBytes int64      // size of the next spare file
	filling   bool       // a background goroutine owns the file
	ready     bool
	closed    bool
	running   sync.WaitGroup
}

var spareNumber atomic.Uint64

func newSpareWAL(fs vfs.FS, dir string, maxBytes int64) *spareWAL {
	return &spareWAL{fs: fs, path: fs.PathJoin(dir, fmt.Sprintf("%s%d.tmp", spareFilePrefix, spareNumber.Add(1))), maxBytes: maxBytes, nextBytes: 2 * firstWALBytes}
}

// create creates a write-ahead log, from the spare file if one is ready, and starts preparing the next spare file.
func (s *spareWAL) create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	s.mu.Lock()
	ready := s.ready
	s.ready = false
	s.mu.Unlock()
	defer s.prepare(nil)
	if ready {
		if f, err := s.fs.ReuseForWrite(s.path, name, category); err == nil {
			return f, nil
		}
	}
	return s.fs.Create(name, category)
}

// begin prepares the first spare file and then calls change, which must make Pebble rotate its log. The log that
// Pebble created during Open is not zero-filled. After a restart the memtable may already be large, so that slower
// log would otherwise stay in use for a long time.
func (s *spareWAL) begin(memTable int64, change func()) {
	if memTable <= firstWALBytes {
		return
	}
	s.mu.Lock()
	s.nextBytes = memTable / 2
	s.mu.Unlock()
	s.prepare(change)
}

// prepare fills a new spare file in the background, unless one is ready or in progress. If then is not nil, it is
// called once the new file is ready.
func (s *spareWAL) prepare(then func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.nextBytes = min(2*s.nextBytes, s.maxBytes)
	if s.filling || s.ready || s.closed {
		return
	}
	s.filling = true
	size := s.nextBytes
	s.running.Go(func() {
		err := s.writeZeros(size)
		s.mu.Lock()
		s.filling = false
		s.ready = err == nil && !s.closed
		ready := s.ready
		s.mu.Unlock()
		if ready && then != nil {
			then()
		}
	})
}

func (s *spareWAL) writeZeros(size int64) error {
	f, err := s.fs.Create(s.path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	zeros := make([]byte, spareWriteBytes)
	for written := int64(0); written < size && err == nil; {
		var n int
		n, err = f.Write(zeros)
		if written += int64(n); err == nil && written%spareSyncBytes == 0 {
			if err = f.Sync(); s.isClosed() {
				break
			}
		}
	}
	if err == nil {
		err = f.Sync()
	}
	if closeErr := f.Close(); err == nil {
		err = closeErr
	}
	return err
}

func (s *spareWAL) isClosed() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.closed
}

// close stops any background work, waits for it, and removes the spare file.
func (s *spareWAL) close() {
	s.mu.Lock()
	s.closed, s.ready = true, false
	s.mu.Unlock()
	s.running.Wait()
	_ = s.fs.Remove(s.path)
}
