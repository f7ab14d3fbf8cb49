package diskspace

import (
	"crypto/rand"
	"errors"
	"io"
	"os"
	"sync"
	"sync/atomic"
)

// ballastStep is how much a Ballast releases beyond a request. A program that keeps writing takes whatever is released.
const ballastStep = 1 << 20

// Ballast is a file that only occupies space. It is safe for concurrent use.
type Ballast struct {
	path  string
	mu    sync.Mutex // serializes changes of the file
	bytes atomic.Int64
}

// OpenBallast returns the ballast at path. The file need not exist.
func OpenBallast(path string) *Ballast {
	b := &Ballast{path: path}
	b.refresh()
	return b
}

// Bytes returns the size of the file.
func (b *Ballast) Bytes() int64 { return b.bytes.Load() }

// refresh reads the size of the file, which an operator may have deleted.
func (b *Ballast) refresh() int64 {
	var size int64
	if info, err := os.Stat(b.path); err == nil {
		size = info.Size()
	}
	b.bytes.Store(size)
	return size
}

// Release frees somewhat more than the given number of bytes. It returns false if nothing is left.
func (b *Ballast) Release(bytes int) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	defer b.refresh()
	size := b.refresh()
	return size > 0 && os.Truncate(b.path, max(0, size-int64(bytes)-ballastStep)) == nil
}

// grow appends bytes. They are random, because a file system may compress zeros.
func (b *Ballast) grow(bytes int64) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	defer b.refresh()
	f, err := os.OpenFile(b.path, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	_, err = io.CopyN(f, rand.Reader, bytes)
	return errors.Join(err, f.Close())
}
