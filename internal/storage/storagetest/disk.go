// Package storagetest provides an in-memory disk for tests. It can inject errors, stall operations and simulate
// power failures.
//
//	disk := storagetest.NewDisk()
//	store, err := storage.Open("state", storage.Options{FS: disk.FS()})
//	disk.Fail(storagetest.Sync, errors.New("no"))
//	after := disk.Crash() // the disk as a power failure would leave it now
package storagetest

import (
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/ssmr/ssmr/internal/storage"
)

// Op is a kind of operation that can be made to fail.
type Op int

const (
	// Sync is every sync of a file.
	Sync Op = iota
	// Write is every write to a file, and its creation.
	Write
	// Read is every read of a file.
	Read
)

// Disk is an in-memory file system with fault injection.
type Disk struct {
	mem *cloneableFS
	fs  storage.FS

	mu    sync.Mutex // guards the fields below
	fails map[Op]error
	only  string
	stall map[Op]stallRule
}

// stallRule blocks operations on files whose path contains only, until over is closed.
type stallRule struct {
	only string
	over chan struct{}
}

// NewDisk returns an empty disk.
func NewDisk() *Disk { return newDisk(vfs.NewCrashableMem()) }

func newDisk(mem *vfs.MemFS) *Disk {
	d := &Disk{mem: &cloneableFS{MemFS: mem}, fails: make(map[Op]error), stall: make(map[Op]stallRule)}
	d.fs = errorfs.Wrap(d.mem, errorfs.InjectorFunc(d.inject))
	return d
}

// FS returns the disk for storage.Options.
func (d *Disk) FS() storage.FS { return d.fs }

// Fail makes all further operations of a kind return err. A nil err clears the fault.
func (d *Disk) Fail(op Op, err error) { d.FailIn("", op, err) }

// FailIn is like Fail, but affects only files whose path contains the given substring.
func (d *Disk) FailIn(path string, op Op, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.only = path
	d.fails[op] = err
}

// Stall makes operations of a kind wait until resume is called.
func (d *Disk) Stall(op Op) (resume func()) { return d.StallIn("", op) }

// StallIn is like Stall, but affects only files whose path contains the given substring.
func (d *Disk) StallIn(path string, op Op) (resume func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	wait := make(chan struct{})
	d.stall[op] = stallRule{path, wait}
	return sync.OnceFunc(func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		delete(d.stall, op)
		close(wait)
	})
}

func (d *Disk) inject(op errorfs.Op) error {
	kind, known := kindOf(op.Kind)
	if !known {
		return nil
	}
	d.mu.Lock()
	s, stalls := d.stall[kind]
	d.mu.Unlock()
	if stalls && strings.Contains(op.Path, s.only) {
		<-s.over
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if !strings.Contains(op.Path, d.only) {
		return nil
	}
	return d.fails[kind]
}

func kindOf(op errorfs.OpKind) (Op, bool) {
	switch op {
	case errorfs.OpFileSync, errorfs.OpFileSyncData, errorfs.OpFileSyncTo:
		return Sync, true
	case errorfs.OpFileWrite, errorfs.OpFileWriteAt, errorfs.OpCreate, errorfs.OpReuseForWrite:
		return Write, true
	case errorfs.OpFileRead, errorfs.OpFileReadAt:
		return Read, true
	}
	return 0, false
}

// Crash returns an independent copy of the disk without any unsynced data, as after a power failure.
func (d *Disk) Crash() *Disk { return newDisk(d.mem.CrashClone(vfs.CrashCloneCfg{})) }

// CrashSome is like Crash, but a random half of the unsynced data survives.
func (d *Disk) CrashSome(seed uint64) *Disk {
	return newDisk(d.mem.CrashClone(vfs.CrashCloneCfg{
		UnsyncedDataPercent: 50, RNG: rand.New(rand.NewPCG(seed, seed)),
	}))
}

// Copy returns a copy of the disk that includes unsynced data, as after the process was killed.
func (d *Disk) Copy() *Disk {
	return newDisk(d.mem.CrashClone(vfs.CrashCloneCfg{
		UnsyncedDataPercent: 100, RNG: rand.New(rand.NewPCG(1, 1)),
	}))
}

// Files lists the files in a directory.
func (d *Disk) Files(dir string) ([]string, error) { return d.mem.List(dir) }

// ReadFile returns the content of a file.
func (d *Disk) ReadFile(path string) ([]byte, error) {
	f, err := d.mem.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(f)
}

// WriteFile replaces the content of a file.
func (d *Disk) WriteFile(path string, content []byte) error {
	f, err := d.mem.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = f.Write(slices.Clone(content))
	return errors.Join(err, f.Sync(), f.Close())
}

// RemoveFile durably removes a file.
func (d *Disk) RemoveFile(path string) error {
	dir, err := d.mem.OpenDir(d.mem.PathDir(path))
	if err != nil {
		return err
	}
	return errors.Join(d.mem.Remove(path), dir.Sync(), dir.Close())
}

// Damage flips bits in the middle of a file.
func (d *Disk) Damage(path string) error {
	content, err := d.ReadFile(path)
	if err != nil {
		return err
	}
	content[len(content)/2] ^= 0xff
	return d.WriteFile(path, content)
}
