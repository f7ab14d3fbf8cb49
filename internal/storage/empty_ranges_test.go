package storage

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/ssmr/ssmr/internal/testhooks/effort"
	"github.com/ssmr/ssmr/internal/testhooks/testrand"
)

// queueSpace is a space whose keys are numbers.
type queueSpace struct {
	*Space
	t *testing.T
}

func newQueueSpace(t *testing.T) queueSpace {
	s, err := Open("dir", Options{FS: NewMemFS()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	sp, err := s.Space(1)
	if err != nil {
		t.Fatal(err)
	}
	return queueSpace{sp, t}
}

func queueKey(n int) []byte { return fmt.Appendf(nil, "%07d", n) }

func (q queueSpace) check(err error) {
	if q.t.Helper(); err != nil {
		q.t.Fatal(err)
	}
}

// write sets or deletes the keys in [from, to), and passes them to Pebble.
func (q queueSpace) write(from, to int, set bool) {
	b := q.NewBatch()
	defer b.Close()
	for n := from; n < to; n++ {
		if set {
			b.Set(queueKey(n), nil)
		} else {
			b.Delete(queueKey(n))
		}
	}
	q.check(b.Commit(NoSync))
	q.check(q.store.drainBuffers())
}

// scan returns up to limit keys in [from, to), and the number of keys and tombstones that it has visited.
func (q queueSpace) scan(r Reader, from, to, limit int, reverse bool) (keys []string, visited int) {
	it, err := r.NewIterator(queueKey(from), queueKey(to))
	q.check(err)
	first, next := it.First, it.Next
	if reverse {
		first, next = it.Last, it.Prev
	}
	for ok := first(); ok; ok = len(keys) < limit && next() {
		keys = append(keys, string(it.Key()))
	}
	visited = it.it.passed
	q.check(it.Close())
	return keys, visited
}

func TestQueueHeadSkipsTombstones(t *testing.T) {
	const jobs, queues, stride = 1500, 3, 100_000
	for _, c := range []struct {
		name    string
		backlog int
		reverse bool
	}{{"drain", jobs, false}, {"drain in descending order", jobs, true}, {"steady state", 10, false}, {"mostly empty", 0, false}, {"stack", 0, true}} {
		t.Run(c.name, func(t *testing.T) {
			q := newQueueSpace(t)
			for base := 0; base < queues*stride; base += stride {
				q.write(base, base+c.backlog, true)
			}
			for n := range jobs {
				for base := 0; base < queues*stride; base += stride {
					head := base + n
					if c.backlog < jobs {
						q.write(head+c.backlog, head+c.backlog+1, true)
					} else if c.reverse {
						head = base + jobs - 1 - n
					}
					snap, err := q.Snapshot()
					q.check(err)
					keys, visited := q.scan(snap, base, base+stride, 2, c.reverse)
					q.check(snap.Close())
					if len(keys) == 0 || keys[0] != string(queueKey(head)) || visited > 2*minDeletedRun {
						t.Fatalf("job %d: got %v after visiting %d keys", head, keys, visited)
					}
					q.write(head, head+1, false)
				}
			}
			if n := len(q.store.empty.ranges()); n > 3*mergeAge {
				t.Errorf("%d ranges remain", n)
			}
		})
	}
}

func TestScanAfterMassDelete(t *testing.T) {
	q := newQueueSpace(t)
	q.write(0, 10_000, true)
	old, err := q.Snapshot()
	q.check(err)
	defer old.Close()
	for n := 0; n < 10_000; n += 1000 {
		q.write(n+1, n+1000, false)
	}
	q.scan(q, 0, 10_000, 10_000, false)
	for _, reverse := range []bool{false, true} {
		if keys, visited := q.scan(q, 0, 10_000, 10_000, reverse); len(keys) != 10 || visited > 50 {
			t.Errorf("got %d keys after visiting %d", len(keys), visited)
		}
		if keys, _ := q.scan(old, 0, 10_000, 10_000, reverse); len(keys) != 10_000 {
			t.Errorf("the older snapshot has %d keys", len(keys))
		}
	}

	f, err := q.store.newTableFile()
	q.check(err)
	q.check(f.add(q.current.Load().key(nil, kindUser, nil, queueKey(500)), nil))
	q.check(q.store.ingest(f))
	if keys, _ := q.scan(q, 1, 1000, 10, false); len(keys) != 1 {
		t.Errorf("got %v after ingesting a key", keys)
	}
}

func TestEmptyRangesAgainstModel(t *testing.T) {
	if testing.Short() {
		t.Skip("a long computation on one goroutine")
	}
	r, q := testrand.New(t), newQueueSpace(t)
	const size = 1500
	type view struct {
		Reader
		keys map[int]bool
	}
	views := []view{{q, map[int]bool{}}}
	for range effort.Pick(1000, 3000) {
		from := r.IntN(size)
		switch to, action := min(size, from+1+r.IntN(1<<r.IntN(10))), r.IntN(20); {
		case action < 5:
			q.write(from, to, action < 2)
			for n := from; n < to; n++ {
				views[0].keys[n] = action < 2
			}
		case action == 5:
			if len(views) > 4 {
				q.check(views[1].Reader.(*Snapshot).Close())
				views = slices.Delete(views, 1, 2)
			}
			snap, err := q.Snapshot()
			q.check(err)
			views = append(views, view{snap, maps.Clone(views[0].keys)})
		default: // a random walk, with changes of direction
			v, to := views[r.IntN(len(views))], from+1+r.IntN(size-from)
			it, err := v.NewIterator(queueKey(from), queueKey(to))
			q.check(err)
			at, valid := 0, false
			for range 20 {
				step, target := 1, r.IntN(size)
				switch move := r.IntN(8); {
				case move < 2 && valid:
					valid, at = it.Next(), at+1
				case move < 4 && valid:
					valid, at, step = it.Prev(), at-1, -1
				case move == 4:
					valid, at = it.First(), from
				case move == 5:
					valid, at, step = it.Last(), to-1, -1
				case move == 6:
					valid, at = it.SeekGE(queueKey(target)), max(target, from)
				default:
					valid, at, step = it.SeekLT(queueKey(target)), min(target, to)-1, -1
				}
				for from <= at && at < to && !v.keys[at] {
					at += step
				}
				if valid != (from <= at && at < to) || valid && string(it.Key()) != string(queueKey(at)) {
					t.Fatalf("expected key %d of [%d, %d); valid: %v", at, from, to, valid)
				}
			}
			q.check(it.Close())
		}
	}
	for _, v := range views[1:] {
		q.check(v.Reader.(*Snapshot).Close())
	}
	if q.store.empty.clock.Load() < 100 {
		t.Error("few ranges were verified")
	}
}

func TestEmptyRangesUnderConcurrentWrites(t *testing.T) {
	q := newQueueSpace(t)
	q.write(0, 300, false)
	var done atomic.Bool
	var readers sync.WaitGroup
	defer readers.Wait()
	defer done.Store(true)
	readers.Go(func() {
		for !done.Load() {
			if it, err := q.NewIterator(nil, nil); err == nil {
				it.First()
				_ = it.Close()
			}
		}
	})
	for n := range 3000 {
		n = n * 7 % 300
		q.write(n, n+1, true)
		if keys, _ := q.scan(q, 0, 300, 2, false); len(keys) != 1 {
			t.Fatalf("got %v after writing %d", keys, n)
		}
		q.write(n, n+1, false)
		if n%100 == 0 {
			q.store.empty.replace(func(emptyRanges) emptyRanges { return nil })
		}
	}
}

// TestEmptyRangesDoNotChangeSnapshots compares iterators that skip ranges with Pebble's own, while other goroutines write,
// ingest, delete ranges and report tombstones.
func TestEmptyRangesDoNotChangeSnapshots(t *testing.T) {
	const size = 600
	rounds := effort.Pick(30, 120)
	seed := testrand.Seed(t)
	q := newQueueSpace(t)
	q.write(0, size, false)
	write := func(r *rand.Rand) error {
		from, b := r.IntN(size), q.NewBatch()
		defer b.Close()
		switch action := r.IntN(40); {
		case action == 0:
			b.DeleteRange(queueKey(from), queueKey(from+20))
		case action == 1:
			f, err := q.store.newTableFile()
			if err != nil {
				return err
			}
			return errors.Join(f.add(q.current.Load().key(nil, kindUser, nil, queueKey(from)), nil), q.store.ingest(f))
		case action == 2:
			for n := range 2 * maxSplits {
				b.Set(queueKey(from+n), nil)
			}
		case action < 20:
			b.Set(queueKey(from), nil)
		default:
			for n := range 200 {
				b.Delete(queueKey((from + n) % size))
			}
		}
		return b.Commit(NoSync)
	}
	compare := func(snap *Snapshot, reverse bool) error {
		var seen [2][]string
		for i, clock := range []uint64{snap.clock, noClock} {
			it, err := newIterator(q.store, snap.snap, clock, snap.prefix, nil, nil, nil)
			if err != nil {
				return err
			}
			first, next := it.First, it.Next
			if reverse {
				first, next = it.Last, it.Prev
			}
			for ok := first(); ok; ok = next() {
				seen[i] = append(seen[i], string(it.Key()))
			}
			if err := it.Close(); err != nil {
				return err
			}
		}
		if !slices.Equal(seen[0], seen[1]) {
			return fmt.Errorf("got %v, want %v", seen[0], seen[1])
		}
		return nil
	}
	var writing sync.Mutex // a space has one writer at a time
	var workers sync.WaitGroup
	for worker := range uint64(4) {
		workers.Go(func() {
			r := rand.New(rand.NewPCG(seed, worker))
			for range rounds {
				snap, err := q.Snapshot()
				if err != nil {
					t.Error(err)
					return
				}
				for i := 0; i < 3 && err == nil; i++ {
					writing.Lock()
					err = write(r)
					writing.Unlock()
					err = errors.Join(err, compare(snap, r.IntN(2) == 0))
				}
				if err = errors.Join(err, snap.Close()); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	workers.Wait()
	if q.store.empty.clock.Load() < 10 {
		t.Error("few ranges were verified")
	}
}
