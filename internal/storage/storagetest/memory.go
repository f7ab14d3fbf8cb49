package storagetest

import (
	"io"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// cloneableFS is a MemFS that can be cloned safely at any time. In Pebble 2.1, three operations take the clone lock
// twice, and deadlock if a clone starts between the two acquisitions.
type cloneableFS struct {
	*vfs.MemFS
	cloning sync.RWMutex
}

func (m *cloneableFS) CrashClone(cfg vfs.CrashCloneCfg) *vfs.MemFS {
	m.cloning.Lock()
	defer m.cloning.Unlock()
	return m.MemFS.CrashClone(cfg)
}

func (m *cloneableFS) Link(from, to string) error {
	m.cloning.RLock()
	defer m.cloning.RUnlock()
	return m.MemFS.Link(from, to)
}

func (m *cloneableFS) ReuseForWrite(from, to string, category vfs.DiskWriteCategory) (vfs.File, error) {
	m.cloning.RLock()
	defer m.cloning.RUnlock()
	return m.MemFS.ReuseForWrite(from, to, category)
}

func (m *cloneableFS) Lock(path string) (io.Closer, error) {
	m.cloning.RLock()
	defer m.cloning.RUnlock()
	return m.MemFS.Lock(path)
}
