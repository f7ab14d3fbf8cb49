package limits

import (
	"testing"

	"github.com/ssmr/ssmr/configs"
	"github.com/ssmr/ssmr/internal/storage"
)

// TestHeapAndCachesFitTheLimit checks that the heap and the storage caches leave room for the executable within the
// memory limit, and that the caches shrink only if necessary.
func TestHeapAndCachesFitTheLimit(t *testing.T) {
	usual := configs.Storage{CacheBytes: 128 << 20, MemtableBytes: 32 << 20}
	for _, limit := range []int64{256 << 20, 512 << 20, 768 << 20, 1 << 30, 16 << 30} {
		cfg := &configs.Config{Storage: usual}
		cfg.Limits.Memory.Bytes = limit
		s, heap := fitStorage(cfg), HeapBytes(cfg)
		if storage.CachesOnHeap {
			heap -= storeBytes(s)
		}
		if heap < limit/2 || heap+storeBytes(s)+64<<20 > limit || (s == usual) != (limit >= 768<<20) {
			t.Errorf("%d MiB: a heap of %d MiB in addition to %+v", limit>>20, heap>>20, s)
		}
	}
}

func TestDefaultCachesFollowTheLimit(t *testing.T) {
	for _, c := range []struct{ limit, cache, memtable int64 }{ // in MiB
		{512, 64, 16}, {1 << 10, 128, 32}, {2 << 10, 128, 32}, {8 << 10, 512, 32}, {16 << 10, 1 << 10, 64}, {256 << 10, 16 << 10, 128},
	} {
		cfg := &configs.Config{}
		cfg.Limits.Memory.Bytes = c.limit << 20
		if s := fitStorage(cfg); s.CacheBytes != c.cache<<20 || s.MemtableBytes != c.memtable<<20 {
			t.Errorf("%d MiB: a cache of %d MiB and memtables of %d MiB", c.limit, s.CacheBytes>>20, s.MemtableBytes>>20)
		}
	}
}
