package storagetest

import (
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/ssmr/ssmr/internal/storage"
)

// WatchSyncs is like FS, but calls before whenever a file that it has created is about to be synced. pages is the number of pages
// that the sync will write. before must not wait, because Pebble may hold a mutex. It may call Crash or CrashSome.
func (d *Disk) WatchSyncs(before func(path string, pages int)) storage.FS {
	return watchedFS{d.fs, before}
}

type watchedFS struct {
	storage.FS
	before func(path string, pages int)
}

func (w watchedFS) Create(path string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := w.FS.Create(path, category)
	return w.wrap(path, f, err)
}

func (w watchedFS) ReuseForWrite(from, to string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := w.FS.ReuseForWrite(from, to, category)
	return w.wrap(to, f, err)
}

func (w watchedFS) wrap(path string, f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return &watchedFile{File: f, path: path, before: w.before}, nil
}

// watchedFile is a file that one goroutine at a time appends to and syncs.
type watchedFile struct {
	vfs.File
	path            string
	before          func(path string, pages int)
	synced, written int
}

func (f *watchedFile) Write(p []byte) (int, error) {
	n, err := f.File.Write(p)
	f.written += n
	return n, err
}

func (f *watchedFile) Sync() error {
	if f.written > f.synced {
		f.before(f.path, (f.written-1)/pageSize-f.synced/pageSize+1)
	}
	f.synced = f.written
	return f.File.Sync()
}

func (f *watchedFile) SyncData() error { return f.Sync() }
