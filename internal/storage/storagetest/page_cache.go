package storagetest

import (
	"errors"
	"math/rand/v2"
	"os"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/ssmr/ssmr/internal/storage"
)

// PageCache is the operating system's file system without the cost of fsync. It records how much of each file has been
// synced instead, so that a test can simulate a power failure. Changes of directories count as durable at once.
type PageCache struct {
	storage.FS

	mu    sync.Mutex             // guards files, and the lengths in them
	files map[string]*cachedFile // the files that were created, by their current path
}

// NewPageCache returns a PageCache for which all existing files are durable.
func NewPageCache() *PageCache {
	return &PageCache{FS: vfs.Default, files: make(map[string]*cachedFile)}
}

// Unsynced returns the part of each file that a power failure endangers, by the file's path.
func (c *PageCache) Unsynced() map[string]Tail {
	c.mu.Lock()
	defer c.mu.Unlock()
	tails := make(map[string]Tail)
	for path, f := range c.files {
		if f.synced < f.written {
			tails[path] = Tail{f.synced, f.written}
		}
	}
	return tails
}

// pageSize is the unit in which a disk receives the writes to a file.
const pageSize = 4096

// Tail is the range of bytes at the end of a file that have been written, but not synced.
type Tail struct{ From, To int64 }

// Lose removes the tail from a file. If random is not nil, the disk has stored a random half of the tail's pages, in any order.
// The other pages then read as zeros, or the file ends before them.
func (t Tail) Lose(path string, random *rand.Rand) error {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	length := t.From
	for from := t.From; from < t.To && random != nil && err == nil; {
		to := min(t.To, (from/pageSize+1)*pageSize)
		if random.IntN(2) == 0 {
			length = to
		} else {
			_, err = f.WriteAt(make([]byte, to-from), from)
		}
		from = to
	}
	if random != nil && random.IntN(2) == 0 { // the file's size has reached the disk before its pages
		length = t.To
	}
	return errors.Join(err, f.Truncate(length), f.Close())
}

func (c *PageCache) wrap(f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return &cachedFile{File: f, cache: c}, nil
}

// track wraps a file that will be written from its start.
func (c *PageCache) track(path string, f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.files[path] = &cachedFile{File: f, cache: c}
	return c.files[path], nil
}

func (c *PageCache) forget(path string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.files, path)
}

// Create creates a file.
func (c *PageCache) Create(path string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := c.FS.Create(path, category)
	return c.track(path, f, err)
}

// ReuseForWrite renames a file and opens it for overwriting.
func (c *PageCache) ReuseForWrite(from, to string, category vfs.DiskWriteCategory) (vfs.File, error) {
	c.forget(from)
	f, err := c.FS.ReuseForWrite(from, to, category)
	return c.track(to, f, err)
}

// OpenReadWrite opens a file whose writes are durable at once.
func (c *PageCache) OpenReadWrite(path string, category vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	return c.wrap(c.FS.OpenReadWrite(path, category, opts...))
}

// OpenDir opens a directory.
func (c *PageCache) OpenDir(path string) (vfs.File, error) { return c.wrap(c.FS.OpenDir(path)) }

// Remove removes a file.
func (c *PageCache) Remove(path string) error {
	c.forget(path)
	return c.FS.Remove(path)
}

// Rename renames a file.
func (c *PageCache) Rename(from, to string) error {
	c.mu.Lock()
	delete(c.files, to)
	if f := c.files[from]; f != nil {
		c.files[to] = f
		delete(c.files, from)
	}
	c.mu.Unlock()
	return c.FS.Rename(from, to)
}

type cachedFile struct {
	vfs.File
	cache           *PageCache
	written, synced int64
}

func (f *cachedFile) Write(p []byte) (int, error) {
	n, err := f.File.Write(p)
	f.cache.mu.Lock()
	defer f.cache.mu.Unlock()
	f.written += int64(n)
	return n, err
}

func (f *cachedFile) Sync() error {
	f.cache.mu.Lock()
	defer f.cache.mu.Unlock()
	f.synced = f.written
	return nil
}

func (f *cachedFile) SyncData() error { return f.Sync() }

// SyncTo only hints at writeback, and makes nothing durable.
func (f *cachedFile) SyncTo(int64) (fullSync bool, err error) { return false, nil }

func (f *cachedFile) Preallocate(_, _ int64) error { return nil }
