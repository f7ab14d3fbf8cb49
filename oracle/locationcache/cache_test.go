package locationcache

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

// oracle/DESIGN.md: caches are monotone by version.
func TestCacheIsMonotone(t *testing.T) {
	l := New(1 << 20)
	rng := rand.New(rand.NewPCG(7, 7))
	newest := make(map[object.ID]object.LocationVersion)
	for range 20000 {
		id := object.ID(fmt.Sprintf("key %d", rng.IntN(50)))
		v := object.LocationVersion(1 + rng.IntN(1000))
		switch rng.IntN(10) {
		case 0:
			l.Forget(id, v)
			if newest[id] <= v {
				delete(newest, id)
			}
		default:
			l.Learn(id, object.Location{Partition: 1, Version: v}, rng.IntN(2) == 0, AdmitAlways)
			newest[id] = max(newest[id], v)
		}
		got, ok := l.Lookup(id)
		if want := newest[id]; ok != (want != 0) || got.Version != want {
			t.Fatalf("%s: version %d, want %d", id, got.Version, want)
		}
	}
}

func TestCacheTracksArrivals(t *testing.T) {
	l := New(1 << 20)
	at := object.Location{Partition: 2, Version: 9}
	steps := []struct {
		version  object.LocationVersion
		arriving bool
		want     bool
	}{
		{9, true, true}, {9, true, true}, {9, false, false}, {9, true, false}, {8, true, false}, {10, true, true},
	}
	for i, s := range steps {
		at.Version = s.version
		l.Learn("x", at, s.arriving, AdmitAlways)
		if got, _ := l.Lookup("x"); got.Arriving != s.want {
			t.Errorf("step %d: arriving %v, want %v", i, got.Arriving, s.want)
		}
	}
}

// STYLE: everything has a bound. What is used stays.
func TestCacheIsBounded(t *testing.T) {
	const bytes = cacheShards * 10 * (entryOverhead + 8)
	l := New(bytes)
	hot := object.ID("hot id 1")
	for i := range 5000 {
		l.Learn(hot, object.Location{Partition: 1, Version: 1}, false, AdmitAlways)
		if _, ok := l.Lookup(hot); !ok {
			t.Fatal("a frequently used entry was evicted")
		}
		l.Learn(object.ID(fmt.Sprintf("%08d", i)), object.Location{Partition: 1, Version: 1}, false, AdmitAlways)
	}
	var s catalog.CacheStats
	l.AddStats(&s)
	if s.Bytes > bytes || s.Entries > bytes/entryOverhead || s.Entries < 300 || s.Evictions == 0 {
		t.Errorf("stats %+v, limit %d", s, bytes)
	}
	l.Learn(object.ID(make([]byte, 1<<20)), object.Location{Partition: 1, Version: 1}, false, AdmitAlways)

	// A bulk load fills free capacity but evicts nothing.
	for i := range 5000 {
		l.Learn(object.ID(fmt.Sprintf("load%04d", i)), object.Location{Partition: 1, Version: 1}, false, AdmitWithoutEviction)
	}
	evicted := s.Evictions
	s = catalog.CacheStats{}
	if l.AddStats(&s); s.Evictions != evicted {
		t.Errorf("%d entries were evicted by a bulk load", s.Evictions-evicted)
	}
	empty := New(bytes)
	empty.Learn("load", object.Location{Partition: 1, Version: 1}, false, AdmitWithoutEviction)
	empty.Learn("load", object.Location{Partition: 2, Version: 2}, false, AdmitWithoutEviction)
	if got, _ := empty.Lookup("load"); got.Partition != 2 {
		t.Errorf("with enough capacity, an ID is at %+v", got)
	}
}

func TestLookupDoesNotAllocate(t *testing.T) {
	l := New(1 << 20)
	l.Learn("x", object.Location{Partition: 1, Version: 1}, false, AdmitAlways)
	if n := testing.AllocsPerRun(100, func() { l.Lookup("x"); l.Lookup("y") }); n > 0 {
		t.Errorf("%v allocations", n)
	}
}

// A lookup returns the location that was stored last, regardless of other insertions and evictions.
func TestCacheReturnsLatestLocation(t *testing.T) {
	for seed := range uint64(20) {
		random := rand.New(rand.NewPCG(seed, 1))
		bytes := int64(cacheShards * (entryOverhead + 8) * (1 + random.IntN(40)))
		l := New(bytes)
		reported := make(map[object.ID]object.Location)
		found := 0
		for n := range 20_000 {
			id := object.ID(fmt.Sprintf("%08d", random.IntN(3000)))
			switch random.IntN(4) {
			case 0:
				at := object.Location{Partition: 1, Version: object.LocationVersion(n + 1)}
				l.Learn(id, at, false, AdmitAlways)
				reported[id] = at
			case 1:
				l.Forget(id, object.LocationVersion(n+1))
				if _, ok := l.Lookup(id); ok {
					t.Fatalf("seed %d: %s should have been removed", seed, id)
				}
				delete(reported, id)
			default:
				if got, ok := l.Lookup(id); ok {
					if found++; got.Location != reported[id] {
						t.Fatalf("seed %d: %s is at %v, should be at %v", seed, id, got.Location, reported[id])
					}
				}
			}
		}
		var s catalog.CacheStats
		l.AddStats(&s)
		for i := range l.shards {
			shard := &l.shards[i]
			used := 0
			for at, n := range shard.index {
				if n == 0 {
					continue
				}
				used++
				e := &shard.slots[n-1]
				if where, ok := shard.find(e.id, e.hash); !ok || where != uint32(at) {
					t.Fatalf("seed %d: %q is in the index and is not found", seed, e.id)
				}
			}
			if used != shard.entries() {
				t.Fatalf("seed %d: the index has %d entries, the shard %d", seed, used, shard.entries())
			}
		}
		if found == 0 || s.Bytes > bytes {
			t.Errorf("seed %d: %d found, %+v", seed, found, s)
		}
	}
}
