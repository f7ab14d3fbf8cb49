package storage

import (
	"fmt"
	"runtime"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// guardFS detects write-ahead log errors and fails the store immediately. Without a sync, Pebble notices such an
// error only when it rotates the log, and then crashes the process while holding its locks. guardFS prevents this
// by blocking the rotating goroutine forever.
//
// It also records sync points, tracks the operations in flight, and checks the blocks that are read from table files.
type guardFS struct {
	vfs.FS
	s *Store
}

func isWALFile(name string) bool { return strings.HasSuffix(name, walSuffix) }

// check fails the store if err is an error on a write-ahead log. It returns err.
func (g *guardFS) check(what, name string, err error) error {
	if !isWALFile(name) || !g.s.opened.Load() {
		return err
	}
	if err != nil {
		g.s.fail(fmt.Errorf("%s %s: %w", what, name, err))
	}
	// Even if this call has succeeded, Pebble would hit an earlier error. It knows nothing of an error from a SyncGate, and
	// Close needs the locks that the rotation holds.
	if (err != nil || g.s.isStuck()) && calledFrom("rotateWAL") {
		blockForever()
	}
	return err
}

// calledFrom reports whether a method with the given name is on the current goroutine's call stack.
func calledFrom(method string) bool {
	var pcs [64]uintptr
	frames := runtime.CallersFrames(pcs[:runtime.Callers(2, pcs[:])])
	for {
		f, more := frames.Next()
		if strings.HasSuffix(f.Function, "."+method) {
			return true
		}
		if !more {
			return false
		}
	}
}

// blockForever never returns. It is called after the store has failed, when the process is about to exit.
func blockForever() { select {} }

// Create creates a file.
func (g *guardFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	defer g.s.waits.end(g.s.waits.begin())
	f, err := g.FS.Create(name, category)
	return g.wrap("create", name, f, err)
}

// ReuseForWrite renames an existing file and opens it for overwriting. During a purge it replaces the file instead.
func (g *guardFS) ReuseForWrite(oldname, newname string, category vfs.DiskWriteCategory) (vfs.File, error) {
	defer g.s.waits.end(g.s.waits.begin())
	if g.s.purges.Load() > 0 {
		if err := g.Remove(oldname); err != nil {
			return g.wrap("create", newname, nil, err)
		}
		return g.Create(newname, category)
	}
	g.s.points.remove(g.PathBase(oldname))
	f, err := g.FS.ReuseForWrite(oldname, newname, category)
	return g.wrap("create", newname, f, err)
}

func (g *guardFS) wrap(what, name string, f vfs.File, err error) (vfs.File, error) {
	base := g.PathBase(name)
	number, isWAL := walNumber(base)
	if err = g.check(what, name, err); err != nil || !isWAL && !strings.HasPrefix(base, manifestPrefix) {
		return f, err
	}
	return &guardFile{File: f, g: g, name: name, base: base, walNumber: uint32(number)}, nil
}

// Remove removes a file.
func (g *guardFS) Remove(name string) error {
	g.s.points.remove(g.PathBase(name))
	return g.FS.Remove(name)
}

// Open opens a file for reading.
func (g *guardFS) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	return openChecked(g.FS, name, opts...)
}

// OpenDir opens a directory. It is guarded because Pebble syncs the directory for each new write-ahead log.
func (g *guardFS) OpenDir(name string) (vfs.File, error) {
	f, err := g.FS.OpenDir(name)
	if err != nil {
		return nil, err
	}
	return &guardDir{File: f, g: g, name: name}, nil
}

type guardDir struct {
	vfs.File
	g    *guardFS
	name string
}

// Sync syncs the directory. An error during log rotation fails the store.
func (d *guardDir) Sync() error {
	defer d.g.s.waits.end(d.g.s.waits.begin())
	err := d.File.Sync()
	if err != nil && d.g.s.opened.Load() && calledFrom("rotateWAL") {
		d.g.s.fail(fmt.Errorf("sync %s: %w", d.name, err))
		blockForever()
	}
	return err
}

// Unwrap returns the underlying file system.
func (g *guardFS) Unwrap() vfs.FS { return g.FS }

// guardFile is a write-ahead log or a manifest. Pebble does not write and sync it concurrently.
type guardFile struct {
	vfs.File
	g          *guardFS
	name, base string // with and without the directory
	walNumber  uint32 // zero for a manifest

	written   int64
	syncPoint int64 // the sync point that the next fsync establishes
}

// Write writes p and updates the pending sync point.
func (f *guardFile) Write(p []byte) (int, error) {
	defer f.g.s.waits.end(f.g.s.waits.begin())
	syncPoint, moves := len(p), true
	if f.walNumber != 0 {
		syncPoint, moves = lastRecordStart(p, f.walNumber) // before the call, which may modify p
	}
	n, err := f.File.Write(p)
	if moves && err == nil {
		f.syncPoint = f.written + int64(syncPoint)
	}
	f.written += int64(n)
	return n, f.g.check("write", f.name, err)
}

// synced handles the result of an fsync.
func (f *guardFile) synced(err error) error {
	if err == nil {
		f.g.s.points.set(f.base, f.syncPoint)
	}
	return f.g.check("sync", f.name, err)
}

// Sync syncs the file and records its sync point.
func (f *guardFile) Sync() error {
	defer f.g.s.waits.end(f.g.s.waits.begin())
	return f.synced(f.File.Sync())
}

// SyncData yields to runnable goroutines and then syncs. It yields first because a thread that blocks on the disk
// keeps its processor (a P in Go's scheduler) for milliseconds. The goroutines queued on that processor would have
// to wait too, unless an idle processor took them over.
func (f *guardFile) SyncData() error {
	defer f.g.s.waits.end(f.g.s.waits.begin())
	runtime.Gosched()
	return f.synced(f.File.SyncData())
}

// SyncTo syncs a prefix of the file.
func (f *guardFile) SyncTo(length int64) (bool, error) {
	defer f.g.s.waits.end(f.g.s.waits.begin())
	full, err := f.File.SyncTo(length)
	return full, f.g.check("sync", f.name, err)
}

// Preallocate reserves disk space.
func (f *guardFile) Preallocate(offset, length int64) error {
	defer f.g.s.waits.end(f.g.s.waits.begin())
	return f.g.check("allocate", f.name, f.File.Preallocate(offset, length))
}

// Close closes the file.
func (f *guardFile) Close() error {
	defer f.g.s.waits.end(f.g.s.waits.begin())
	return f.g.check("close", f.name, f.File.Close())
}
