package server

import (
	"os"
	"runtime/debug"

	"github.com/ssmr/ssmr/configs"
	"github.com/ssmr/ssmr/internal/memory"
	"github.com/ssmr/ssmr/internal/turns"
)

// MemoryLimit is what the process may use: limits.memory, in bytes.
func MemoryLimit(cfg *configs.Config) int64 {
	return cfg.Limits.Memory.Resolve(memory.Machine(os.DirFS("/")))
}

// HeapBytes is the part of it that is left for the Go heap.
func HeapBytes(cfg *configs.Config) int64 {
	limit := MemoryLimit(cfg)
	return max(heapBeside(fitStorage(cfg), limit), limit/4)
}

// heapBeside is what the stores' caches, which are not in the Go heap, leave of a limit.
func heapBeside(s configs.Storage, limit int64) int64 {
	const program = 64 << 20                                       // its code, and what the allocator of the caches loses
	return limit - storeBytes(s) - program - min(limit/16, 64<<20) // the collector's limit is a soft one
}

// fitStorage returns the sizes of the stores: those of the configuration, halved until they leave the heap half of
// limits.memory, or a gigabyte.
func fitStorage(cfg *configs.Config) configs.Storage {
	const leastCache, leastMemtable = 8 << 20, 4 << 20
	s, limit := cfg.Storage, MemoryLimit(cfg)
	for heapBeside(s, limit) < min(limit/2, 1<<30) {
		switch {
		case s.MemtableBytes >= 2*leastMemtable && (4*s.MemtableBytes > s.CacheBytes || s.CacheBytes < 2*leastCache):
			s.MemtableBytes /= 2
		case s.CacheBytes >= 2*leastCache:
			s.CacheBytes /= 2
		default:
			return s
		}
	}
	return s
}

// storeBytes is what the stores' caches take.
func storeBytes(s configs.Storage) int64 {
	const logCache = 8 << 20
	return s.CacheBytes + logCache + 4*s.MemtableBytes // two of each store
}

// columnBytes is what partitions may keep of the columns of tables that are read whole. Blocks that the cache has no room
// for are in the system's; columns are nowhere else, so their room grows with the machine.
func columnBytes(cfg *configs.Config) int64 {
	limit := min(MemoryLimit(cfg), debug.SetMemoryLimit(-1)) // GOMEMLIMIT may be lower
	return cfg.Storage.CacheBytes/4 + max(limit-1<<30, 0)/8
}

// newBudget makes what clients share: what the caches leave of limits.memory, without a
// quarter for what is not counted and for garbage; and turns on the processors.
func (n *Node) newBudget() {
	limit := MemoryLimit(&n.cfg.Config)
	if s := fitStorage(&n.cfg.Config); s != n.cfg.Storage {
		n.log.Warn("storage.cache and storage.memtable are made smaller to fit limits.memory", "cache", s.CacheBytes, "memtable", s.MemtableBytes)
		n.cfg.Storage = s
	}
	const plans = 64 << 20
	caches := storeBytes(n.cfg.Storage) + n.cfg.Storage.CacheBytes/2 + columnBytes(&n.cfg.Config) + n.cfg.Limits.LocationCacheBytes + plans
	bytes := (limit - caches) / 4 * 3
	if least := limit / 4; bytes < least {
		bytes = least
		n.log.Warn("caches take most of limits.memory", "memory", limit, "caches", caches, "clients", bytes)
	}
	n.budget = memory.New(memory.Config{Bytes: bytes, HeapBytes: HeapBytes(&n.cfg.Config) + limit/4})
	n.turns = turns.New(n.budget.CheckHeap)
}
