package state

import (
	"math/rand/v2"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/state/objects"
)

// Readers that run concurrently with the apply goroutine never see a value older than an acknowledged write, or
// older than one that any reader has already seen.
func TestCacheIsNeverStale(t *testing.T) {
	const rows, writes, readers = 8, 2400, 4
	f := loaded(t, rows)
	f.m.Cache.Reset(100 << 10) // only some of the rows fit
	var acknowledged, seen [rows]atomic.Uint64
	var hits atomic.Int64
	raise := func(v *atomic.Uint64, to uint64) {
		for {
			if now := v.Load(); now >= to || v.CompareAndSwap(now, to) {
				return
			}
		}
	}
	stop := make(chan struct{})
	var wg sync.WaitGroup
	for i := range readers {
		random := rand.New(rand.NewPCG(3, uint64(i)))
		wg.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
				}
				n := random.IntN(rows)
				id := idOf(staticTable, n)
				minimum := max(acknowledged[n].Load(), seen[n].Load())
				if _, cached, _ := f.m.Cache.Get(id); cached {
					hits.Add(1)
				}
				r, found, err := (objects.Store{Reader: f.space, Cache: &f.m.Cache}).Object(id)
				if err != nil || !found || uint64(r.Revision) < minimum {
					t.Errorf("object %d has revision %d (%v, %v), after %d was seen", n, r.Revision, found, err, minimum)
					return
				}
				raise(&seen[n], uint64(r.Revision))
			}
		})
	}
	random := rand.New(rand.NewPCG(3, 99))
	for range writes {
		n := random.IntN(rows)
		f.write(increment(staticTable, n, 0))
		acknowledged[n].Store(uint64(object.NewRevision(1, f.index, false)))
		if random.IntN(3) == 0 {
			runtime.Gosched()
		}
	}
	close(stop)
	wg.Wait()
	if hits.Load() == 0 {
		t.Error("nothing was ever cached; the test is vacuous")
	}
}
