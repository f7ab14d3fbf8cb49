package storage

import (
	"cmp"
	"fmt"
	"log/slog"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// FS is the file system that holds a store. Tests provide their own.
type FS = vfs.FS

// NewMemFS returns an in-memory file system.
func NewMemFS() *vfs.MemFS { return vfs.NewMem() }

// Options configures a store. Zero values select the defaults.
type Options struct {
	// FS holds the store's files. Default: the operating system's file system.
	FS FS
	// CacheBytes is the size of the block cache. Default: 64 MiB, or 8 MiB with ForLog.
	CacheBytes int64
	// MemTableBytes is the size of one memtable. Default: 16 MiB.
	MemTableBytes int
	// MemTables limits the number of memtables that wait to be flushed. Writes stall at the limit. Memory for two
	// memtables is reserved in addition to the block cache. Further memtables take their memory from the block
	// cache. Default: 4.
	MemTables int
	// MaxOpenFiles limits the number of open files. Default: 1000.
	MaxOpenFiles int
	// Compactions limits the number of concurrent compactions. Default: 2.
	Compactions int
	// ForLog tunes the store for Raft logs, which are appended to and truncated but rarely read.
	ForLog bool
	// MustExist makes Open report a missing store as damage instead of creating it.
	MustExist bool
	// AwaitSpace is called when a write of the given size finds the disk full. It makes room or pauses, and returns true to have
	// the write repeated. Default: the write fails.
	AwaitSpace func(bytes int) (retry bool)
	// Logger receives messages about changes in the store's state. Default: no logging.
	Logger *slog.Logger
}

func (o Options) withDefaults() (Options, error) {
	if o.FS == nil {
		o.FS = systemFS()
	}
	if o.CacheBytes == 0 {
		o.CacheBytes = 64 << 20
		if o.ForLog {
			o.CacheBytes = 8 << 20
		}
	}
	o.MemTableBytes = cmp.Or(o.MemTableBytes, 16<<20)
	o.MemTables = cmp.Or(o.MemTables, 4)
	o.MaxOpenFiles = cmp.Or(o.MaxOpenFiles, 1000)
	o.Compactions = cmp.Or(o.Compactions, 2)
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	switch {
	case o.CacheBytes < 1<<20:
		return o, fmt.Errorf("storage: CacheBytes is %d, but must be at least 1 MiB", o.CacheBytes)
	case o.MemTableBytes < 1<<20 || o.MemTableBytes > 1<<30:
		return o, fmt.Errorf("storage: MemTableBytes is %d, but must be between 1 MiB and 1 GiB", o.MemTableBytes)
	case o.MemTables < 2:
		return o, fmt.Errorf("storage: MemTables is %d, but must be at least 2", o.MemTables)
	case o.MaxOpenFiles < 50:
		return o, fmt.Errorf("storage: MaxOpenFiles is %d, but must be at least 50", o.MaxOpenFiles)
	case o.Compactions < 1:
		return o, fmt.Errorf("storage: Compactions is %d, but must be at least 1", o.Compactions)
	}
	return o, nil
}
