package limits

import (
	"cmp"
	"log/slog"
	"os"
	"runtime/debug"

	"github.com/ssmr/ssmr/configs"
	"github.com/ssmr/ssmr/internal/resource/machine"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/storage"
)

// Memory returns the memory limit of the process (limits.memory) in bytes.
func Memory(cfg *configs.Config) int64 {
	return cfg.Limits.Memory.Resolve(machine.Memory(os.DirFS("/")))
}

// CatalogBytes returns the memory budget of the catalog (limits.catalog).
func CatalogBytes(cfg *configs.Config) int64 {
	return cmp.Or(cfg.Limits.CatalogBytes, Memory(cfg)/2)
}

// HeapBytes returns the part of Memory that is available to the Go heap.
func HeapBytes(cfg *configs.Config) int64 {
	limit := Memory(cfg)
	s := fitStorage(cfg)
	heap := max(heapAfterStores(s, limit), limit/4)
	if storage.CachesOnHeap {
		heap += storeBytes(s)
	}
	return heap
}

// heapAfterStores returns how much of limit remains for the Go heap after the stores' caches and fixed overhead.
func heapAfterStores(s configs.Storage, limit int64) int64 {
	const program = 64 << 20                                       // the executable's code and the cache allocator's overhead
	return limit - storeBytes(s) - program - min(limit/16, 64<<20) // margin, because the garbage collector's limit is soft
}

// storageSizes returns the configured cache and memtable sizes, and derives those that are 0 from the memory limit. The
// shares are modest, because the operating system's page cache backs the block cache, and because several nodes with the
// default limit may share a machine.
func storageSizes(cfg *configs.Config) configs.Storage {
	s, limit := cfg.Storage, Memory(cfg)
	if s.CacheBytes == 0 {
		s.CacheBytes = max(limit/16>>20<<20, 128<<20)
	}
	if s.MemtableBytes == 0 {
		for s.MemtableBytes = 32 << 20; s.MemtableBytes < 128<<20 && 2*s.MemtableBytes <= limit/256; {
			s.MemtableBytes *= 2
		}
	}
	return s
}

// fitStorage returns the cache and memtable sizes, halved as often as needed to leave the Go heap half of
// limits.memory or 1 GiB, whichever is smaller.
func fitStorage(cfg *configs.Config) configs.Storage {
	const minCache, minMemtable = 8 << 20, 4 << 20
	s, limit := storageSizes(cfg), Memory(cfg)
	for heapAfterStores(s, limit) < min(limit/2, 1<<30) {
		switch {
		case s.MemtableBytes >= 2*minMemtable && (4*s.MemtableBytes > s.CacheBytes || s.CacheBytes < 2*minCache):
			s.MemtableBytes /= 2
		case s.CacheBytes >= 2*minCache:
			s.CacheBytes /= 2
		default:
			return s
		}
	}
	return s
}

// storeBytes returns the memory used by the block caches and memtables of both stores.
func storeBytes(s configs.Storage) int64 {
	const logCache = 8 << 20
	return s.CacheBytes + logCache + 4*s.MemtableBytes // two memtables for each store
}

// ColumnBytes returns the total size of the partitions' column caches, which serve full table scans. A higher memory
// limit enlarges these caches more than the block cache, because the operating system's page cache can serve a
// block cache miss, whereas no other cache backs the column caches.
func ColumnBytes(cfg *configs.Config) int64 {
	limit := min(Memory(cfg), debug.SetMemoryLimit(-1)) // GOMEMLIMIT may be lower
	return cfg.Storage.CacheBytes/4 + max(limit-1<<30, 0)/8
}

// newBudget creates the memory budget that clients share. The budget is three quarters of the memory that remains of
// limits.memory after the caches. The last quarter is for untracked memory and garbage.
func newBudget(cfg *configs.Config, sharedHeap bool, log *slog.Logger) *memory.Budget {
	limit := Memory(cfg)
	s, configured := fitStorage(cfg), cfg.Storage
	if s.CacheBytes < configured.CacheBytes || s.MemtableBytes < configured.MemtableBytes {
		log.Warn("reduced storage.cache and storage.memtable to fit limits.memory", "cache", s.CacheBytes, "memtable", s.MemtableBytes)
	}
	cfg.Storage = s
	const plans = 64 << 20
	caches := storeBytes(cfg.Storage) + cfg.Storage.CacheBytes/2 + ColumnBytes(cfg) + cfg.Limits.LocationCacheBytes + plans
	bytes := (limit - caches) / 4 * 3
	if minimum := limit / 4; bytes < minimum {
		bytes = minimum
		log.Warn("caches use most of limits.memory", "memory", limit, "caches", caches, "clients", bytes)
	}
	if sharedHeap {
		return memory.New(memory.Config{Bytes: bytes})
	}
	return memory.New(memory.Config{Bytes: bytes, HeapBytes: HeapBytes(cfg) + limit/4})
}
