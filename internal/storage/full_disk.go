package storage

import (
	"context"
	"errors"
	"slices"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

const (
	compactionCategory vfs.DiskWriteCategory = "pebble-compaction"
	// compactionRetryPause delays the failure of a compaction on a full disk, because Pebble retries at once.
	compactionRetryPause = time.Second
)

// IsDiskFull reports whether an error of the operating system means that the disk or the user's quota is full.
func IsDiskFull(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// retryingFS repeats the writes that find the disk full, because Pebble cannot survive their failure. It never repeats a sync,
// whose failure may have discarded data. Compactions do fail, which frees their output.
type retryingFS struct {
	vfs.FS
	await func(bytes int) bool
}

func (r retryingFS) open(category vfs.DiskWriteCategory, open func() (vfs.File, error)) (vfs.File, error) {
	if category == compactionCategory {
		r.await = func(int) bool {
			time.Sleep(compactionRetryPause)
			return false
		}
	}
	for {
		f, err := open()
		if err == nil {
			return retryingFile{f, r.await}, nil
		}
		if !IsDiskFull(err) || !r.await(0) {
			return nil, err
		}
	}
}

func (r retryingFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	return r.open(category, func() (vfs.File, error) { return r.FS.Create(name, category) })
}

func (r retryingFS) ReuseForWrite(oldname, newname string, category vfs.DiskWriteCategory) (vfs.File, error) {
	return r.open(category, func() (vfs.File, error) { return r.FS.ReuseForWrite(oldname, newname, category) })
}

func (r retryingFS) Unwrap() vfs.FS { return r.FS }

type retryingFile struct {
	vfs.File
	await func(bytes int) bool
}

func (f retryingFile) Write(p []byte) (written int, err error) {
	for {
		n, err := f.File.Write(p[written:])
		written += n
		if err == nil || !IsDiskFull(err) || !f.await(len(p)-written) {
			return written, err
		}
	}
}

// Preallocate ignores a full disk, because the file may never need the space.
func (f retryingFile) Preallocate(offset, length int64) error {
	if err := f.File.Preallocate(offset, length); !IsDiskFull(err) {
		return err
	}
	return nil
}

// Reclaim frees the space of deleted data without waiting for later writes to cause compactions. It skips a key range whose
// remaining data probably exceeds scratchBytes, because a compaction writes its output before it deletes its input. Pebble
// estimates the deleted data in the background, so the effect may need a second call.
func (s *Store) Reclaim(ctx context.Context, scratchBytes int64) error {
	if err := s.Flush(ctx); err != nil {
		return err
	}
	if err := s.enter(); err != nil {
		return err
	}
	defer s.leave()
	levels, err := s.db.SSTables(pebble.WithProperties())
	if err != nil {
		return translateError(err)
	}
	// Tombstones in the last level are there only for snapshots, and Pebble removes them by itself.
	for _, f := range slices.Concat(levels[:len(levels)-1]...) {
		if f.Properties.NumDeletions == 0 {
			continue
		}
		start, end := f.Smallest.UserKey, append(slices.Clone(f.Largest.UserKey), 0)
		size, err := s.db.EstimateDiskUsage(start, end)
		if err != nil {
			return translateError(err)
		}
		garbage := f.TableStats.PointDeletionsBytesEstimate + f.TableStats.RangeDeletionsBytesEstimate
		if garbage < size/16 || int64(size)-int64(garbage) > scratchBytes {
			continue
		}
		if err := s.db.Compact(ctx, start, end, true); err != nil {
			return translateError(err)
		}
	}
	return nil
}
