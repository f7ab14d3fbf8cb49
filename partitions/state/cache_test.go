package state

import (
	"context"
	"math/rand/v2"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/reads"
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
				if _, cached, _ := f.m.Cache.Get(id, objects.Latest); cached {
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

// pinnedCheck is a snapshot whose reads through the object cache are compared with its stored objects.
type pinnedCheck struct {
	f      *fixture
	pinned *reads.PinnedState
}

func (f *fixture) pinForCheck() *pinnedCheck { return &pinnedCheck{f, must(f.m.Pin())} }

func (p *pinnedCheck) close() {
	if p != nil {
		p.pinned.Close()
	}
}

// compare reads an object by a span of one key, which uses the cache, and by a slightly wider span, which does not.
func (p *pinnedCheck) compare(id object.ID) {
	p.f.t.Helper()
	var got [2]string
	for i, end := range []object.ID{id + "\x00", id + "\x00\x00"} {
		q := must(p.pinned.Begin(&command.Read{
			Table: id.Table(), Schema: schemaVersion, Spans: []command.Span{{Start: id, End: end}}, PushdownExpr: projectAll(), Limit: -1,
			Layout: p.pinned.Layout(),
		}))
		got[i] = chunkOutcome(p.f.t, must(q.Next(context.Background())))
		q.Close()
	}
	if got[0] != got[1] {
		p.f.t.Fatalf("%s/%d in a snapshot: %q through the cache, and %q in the store", tableName(id), keyOf(id), got[0], got[1])
	}
}

// A snapshot reads unchanged rows from the cache, and never a row that was written later.
func TestSnapshotUsesCache(t *testing.T) {
	f := loaded(t, 2)
	f.m.Cache.Reset(1 << 20)
	kept, changed := idOf(staticTable, 0), idOf(staticTable, 1)
	old, asOf := f.pinForCheck(), f.m.Cache.Now()
	defer old.close()
	old.compare(kept)
	f.write(increment(staticTable, 1, 0))
	old.compare(changed)
	if _, found, _ := f.m.Cache.Get(kept, asOf); !found {
		t.Error("the snapshot has not cached the row that it read")
	}
	if _, found, _ := f.m.Cache.Get(changed, asOf); found {
		t.Error("the snapshot may use a newer row")
	}
	f.expect("the latest state", chunkOutcome(t, f.point(staticTable, 1, 0)), "1,2,s")
}

// Snapshots from each phase of a split keep their rows, and do not bring back those that have left.
func TestSnapshotsAcrossSplit(t *testing.T) {
	const rows = 60
	s := newSplit(t, rows)
	snapshots := []*pinnedCheck{s.source.pinForCheck()}
	for _, step := range []func(){s.handOver, s.purge} {
		step()
		snapshots = append(snapshots, s.source.pinForCheck(), s.added.pinForCheck())
		for _, p := range snapshots {
			for key := range rows {
				p.compare(idOf(staticTable, key))
			}
		}
	}
	for _, p := range snapshots {
		p.close()
	}
	if _, found, _ := s.source.m.Cache.Get(idOf(staticTable, s.key(true)), objects.Latest); found {
		t.Error("the source caches a row that has left")
	}
}
