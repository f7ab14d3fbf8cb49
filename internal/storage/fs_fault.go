//go:build fault

package storage

import (
	"io/fs"
	"os"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// faultVariable is the environment variable that names the control file for disk fault injection. Only test
// binaries built with the fault tag read it.
const faultVariable = "FAULT_DISK"

// systemFS returns the operating system's file system with fault injection. The content of the file named by
// FAULT_DISK selects the fault:
//
//	full             writes are partial and fail with "no space left on device"
//	fsync            fsync fails, and the data written since the last fsync is lost
//	slow <duration>  every fsync is delayed by the duration
//	stall            every fsync blocks until the file selects another fault, or none
//	power            all unsynced data is lost, and the process is killed
//
// Any other content, or a missing file, means that there is no fault.
func systemFS() FS {
	name := os.Getenv(faultVariable)
	if name == "" {
		return vfs.Default
	}
	return newFaultFS(vfs.Default, name)
}

const faultRefresh = 5 * time.Millisecond

// faultFS is a file system that injects the fault named in a control file.
type faultFS struct {
	vfs.FS
	control string

	// writing is read-locked during writes and syncs. A simulated power failure locks it permanently.
	writing sync.RWMutex

	mu         sync.Mutex // guards the fields below
	lastPolled time.Time
	mode       string
	files      map[*faultFile]bool
}

func newFaultFS(under vfs.FS, control string) *faultFS {
	f := &faultFS{FS: under, control: control, files: make(map[*faultFile]bool)}
	go f.watchPower()
	return f
}

// currentFault returns the fault that the control file currently selects.
func (f *faultFS) currentFault() (mode, argument string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if time.Since(f.lastPolled) > faultRefresh {
		text, _ := os.ReadFile(f.control)
		f.lastPolled, f.mode = time.Now(), strings.TrimSpace(string(text))
	}
	mode, argument, _ = strings.Cut(f.mode, " ")
	return mode, argument
}

// watchPower polls for the "power" fault and then simulates a power failure.
func (f *faultFS) watchPower() {
	for {
		if mode, _ := f.currentFault(); mode == "power" {
			break
		}
		time.Sleep(2 * faultRefresh)
	}
	f.writing.Lock() // never unlocked, so that nothing more is written
	f.mu.Lock()
	for file := range f.files {
		file.discardUnsynced()
	}
	_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
	select {}
}

// waitWhileStalled blocks while the "stall" fault is active.
func (f *faultFS) waitWhileStalled() {
	for mode, _ := f.currentFault(); mode == "stall"; mode, _ = f.currentFault() {
		time.Sleep(2 * faultRefresh)
	}
}

// checkFull returns ENOSPC if the "full" fault is active.
func (f *faultFS) checkFull(op, name string) error {
	if mode, _ := f.currentFault(); mode == "full" {
		return &fs.PathError{Op: op, Path: name, Err: syscall.ENOSPC}
	}
	return nil
}

// Create creates a file.
func (f *faultFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if err := f.checkFull("create", name); err != nil {
		return nil, err
	}
	file, err := f.FS.Create(name, category)
	return f.wrap(name, file, err)
}

// ReuseForWrite renames an existing file and opens it for overwriting.
func (f *faultFS) ReuseForWrite(oldname, newname string, category vfs.DiskWriteCategory) (vfs.File, error) {
	file, err := f.FS.ReuseForWrite(oldname, newname, category)
	return f.wrap(newname, file, err)
}

func (f *faultFS) wrap(name string, file vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	w := &faultFile{File: file, fs: f, name: name}
	f.mu.Lock()
	f.files[w] = true
	f.mu.Unlock()
	return w, nil
}

// Unwrap returns the underlying file system.
func (f *faultFS) Unwrap() vfs.FS { return f.FS }

// faultFile tracks how much of a sequentially written file has been synced.
type faultFile struct {
	vfs.File
	fs   *faultFS
	name string

	mu      sync.Mutex // guards the fields below
	written int64
	synced  int64 // length of the durable prefix
}

// discardUnsynced truncates the file to its synced length.
func (f *faultFile) discardUnsynced() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.synced < f.written {
		_ = os.Truncate(f.name, f.synced)
	}
}

// Write writes p. If the disk is full, it writes half of p and fails.
func (f *faultFile) Write(p []byte) (int, error) {
	f.fs.writing.RLock()
	defer f.fs.writing.RUnlock()
	full := f.fs.checkFull("write", f.name)
	if full != nil {
		p = p[:len(p)/2]
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	n, err := f.File.Write(p)
	f.written += int64(n)
	if err == nil {
		err = full
	}
	return n, err
}

// Preallocate reserves disk space, unless the disk is full.
func (f *faultFile) Preallocate(offset, length int64) error {
	if err := f.fs.checkFull("allocate", f.name); err != nil {
		return err
	}
	return f.File.Preallocate(offset, length)
}

// sync injects any active fsync fault, calls do, and records the synced length.
func (f *faultFile) sync(do func() error) error {
	f.fs.waitWhileStalled()
	f.fs.writing.RLock()
	defer f.fs.writing.RUnlock()
	switch mode, argument := f.fs.currentFault(); mode {
	case "fsync":
		f.discardUnsynced()
		return &fs.PathError{Op: "fsync", Path: f.name, Err: syscall.EIO}
	case "slow":
		d, _ := time.ParseDuration(argument)
		time.Sleep(d)
	}
	f.mu.Lock()
	written := f.written
	f.mu.Unlock()
	if err := do(); err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.synced = max(f.synced, written)
	return nil
}

// Sync syncs the file, subject to injected faults.
func (f *faultFile) Sync() error { return f.sync(f.File.Sync) }

// SyncData syncs the file's data, subject to injected faults.
func (f *faultFile) SyncData() error { return f.sync(f.File.SyncData) }

// SyncTo syncs all of the file's data, regardless of the requested length.
func (f *faultFile) SyncTo(int64) (bool, error) { return true, f.sync(f.File.SyncData) }

// Close closes the file. A later simulated power failure still discards its unsynced data.
func (f *faultFile) Close() error {
	f.mu.Lock()
	safe := f.synced == f.written
	f.mu.Unlock()
	if safe {
		f.fs.mu.Lock()
		delete(f.fs.files, f)
		f.fs.mu.Unlock()
	}
	return f.File.Close()
}
