package storage_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/internal/storage/storagetest"
	"github.com/ssmr/ssmr/internal/testhooks/effort"
)

// history records the expected content of a space after each commit. The key "n" stores the number of the commit.
type history struct {
	t  *testing.T
	sp *storage.Space

	mu     sync.Mutex
	states []map[string]string // guarded by mu
	done   atomic.Int64        // number of commits that have returned
}

func (h *history) state(n int) map[string]string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.states[n]
}

// whole reads all keys and checks that they match the state after one commit whose number is not below minimum.
func (h *history) whole(r storage.Reader, minimum int64) bool {
	it, err := r.NewIterator(nil, nil)
	if err != nil {
		h.t.Error(err)
		return false
	}
	defer it.Close()
	got := make(map[string]string)
	for ok := it.First(); ok; ok = it.Next() {
		got[string(it.Key())] = string(it.Value())
	}
	n, err := strconv.Atoi(got["n"])
	if err != nil || int64(n) < minimum {
		h.t.Errorf("the state of commit %q was read after commit %d (%v)", got["n"], minimum, err)
		return false
	}
	if want := h.state(n); !maps.Equal(got, want) {
		h.t.Errorf("commit %d has left %d keys, should be %d", n, len(got), len(want))
		return false
	}
	return true
}

// one reads a key and checks that its value matches the state after some commit whose number is not below minimum.
func (h *history) one(r storage.Reader, key string, minimum int64) bool {
	value, found, err := r.Get([]byte("x"), []byte(key))
	if err != nil {
		h.t.Error(err)
		return false
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, state := range h.states[minimum:] {
		if want, wanted := state[key]; wanted == found && "x"+want == string(value) {
			return true
		}
	}
	h.t.Errorf("after commit %d key %s is %q (%v)", minimum, key, value, found)
	return false
}

// commit writes a random batch, and checks reads from the batch while building it.
func (h *history) commit(random *rand.Rand, key func() string) {
	n := len(h.states)
	next := maps.Clone(h.states[n-1])
	b := h.sp.NewBatch()
	defer b.Close()
	set := func(k, v string) {
		b.Set([]byte(k), []byte(v))
		next[k] = v
	}
	set("n", fmt.Sprint(n))
	for range 1 + random.IntN(20) {
		switch k := key(); random.IntN(13) {
		case 12:
			head, tail := fmt.Sprint(n), strings.Repeat("-", random.IntN(900))
			if random.IntN(200) == 0 {
				tail = strings.Repeat("=", 300<<10) // large enough that it is not copied
			}
			b.SetParts([]byte(k), []byte(head), []byte(tail))
			next[k] = head + tail
		case 0, 1, 2, 3:
			set(k, fmt.Sprint(n, strings.Repeat(".", random.IntN(900))))
		case 4, 5:
			b.Delete([]byte(k))
			delete(next, k)
		case 6:
			if to := key(); k < to && random.IntN(8) == 0 {
				b.DeleteRange([]byte(k), []byte(to))
				maps.DeleteFunc(next, func(of, _ string) bool { return k <= of && of < to })
			}
		default:
			look := b.Get
			if random.IntN(2) == 0 {
				look = b.Probe
			}
			got, found, err := look(nil, []byte(k))
			if want, wanted := next[k]; err != nil || found != wanted || string(got) != want {
				h.t.Errorf("in batch %d key %s is %q (%v, %v), should be %q", n, k, got, found, err, want)
			}
		}
	}
	if random.IntN(4) == 0 {
		h.scan(b, key(), key(), next)
	}
	h.mu.Lock()
	h.states = append(h.states, next)
	h.mu.Unlock()
	if err := b.Commit(storage.Durability(random.IntN(50) == 0)); err != nil {
		h.t.Fatal(err)
	}
	h.done.Store(int64(n))
}

// scan checks that NewScan returns exactly the expected keys and values in a range.
func (h *history) scan(b *storage.Batch, from, to string, state map[string]string) {
	from, to = min(from, to), max(from, to)+"+"
	got, _ := scanned(h.t, b, from, to)
	want := maps.Clone(state)
	maps.DeleteFunc(want, func(k, _ string) bool { return k < from || k >= to })
	if !maps.Equal(got, want) {
		h.t.Errorf("a scan from %s to %s found %d keys, want %d, or the values differ", from, to, len(got), len(want))
	}
}

// scanned returns the keys and values in a range, and the number of NewScan calls needed to read them.
func scanned(t testing.TB, b *storage.Batch, from, to string) (found map[string]string, pieces int) {
	found = make(map[string]string)
	for next := []byte(from); next != nil; pieces++ {
		it, rest, err := b.NewScan(next, []byte(to))
		if err != nil {
			t.Fatal(err)
		}
		for ok := it.First(); ok; ok = it.Next() {
			if _, again := found[string(it.Key())]; again {
				t.Errorf("%s was returned twice", it.Key())
			}
			found[string(it.Key())] = string(it.Value())
		}
		if err := it.Close(); err != nil {
			t.Fatal(err)
		}
		next = rest
	}
	return found, pieces
}

// A scan over many buffered keys is split into several iterators. The batch takes precedence over the write buffer,
// which takes precedence over Pebble.
func TestScanSplitsIntoIterators(t *testing.T) {
	sp := space(t, open(t, storagetest.NewDisk()), 1).Part(300)
	random, want := rand.New(rand.NewPCG(1, 2)), make(map[string]string)
	for layer, durability := range []storage.Durability{storage.Sync, storage.NoSync, storage.NoSync} {
		b := sp.NewBatch()
		defer b.Close()
		for range 1500 {
			key := fmt.Sprintf("%04d", random.IntN(3000))
			if want[key] = fmt.Sprint(layer); random.IntN(4) == 0 {
				delete(want, key)
				b.Delete([]byte(key))
			} else {
				b.Set([]byte(key), []byte(want[key]))
			}
		}
		if got, pieces := scanned(t, b, "0", "9"); !maps.Equal(got, want) || pieces < 2 {
			t.Errorf("layer %d: %d keys in %d pieces, want %d, or the values differ", layer, len(got), pieces, len(want))
		}
		if err := b.Commit(durability); err != nil {
			t.Fatal(err)
		}
	}
}

// A reader always sees the state after exactly one commit, no older than the last commit that had returned. This
// holds whether the changes are in the write buffer or in Pebble. A crash also leaves the state after exactly one
// commit.
func TestReadersSeeWholeCommits(t *testing.T) {
	const seed = 1 // fixed, so that failures come from code changes, not from chance
	disk := storagetest.NewDisk()
	s := open(t, disk)
	h := &history{t: t, sp: space(t, s, 1), states: []map[string]string{{"n": "0"}}}
	put(t, h.sp, storage.Sync, "n", "0")
	stop := make(chan struct{})
	var readers sync.WaitGroup
	reader := func(number uint64, read func(random *rand.Rand, key func() string) bool) {
		random := rand.New(rand.NewPCG(seed, number))
		key := func() string { return fmt.Sprintf("k%02d", random.IntN(100)) }
		readers.Go(func() {
			for read(random, key) {
				select {
				case <-stop:
					return
				default:
				}
			}
		})
	}
	reader(1, func(_ *rand.Rand, key func() string) bool { return h.one(h.sp, key(), h.done.Load()) })
	reader(2, func(*rand.Rand, func() string) bool { return h.whole(h.sp, h.done.Load()) })
	reader(3, func(_ *rand.Rand, key func() string) bool {
		minimum := h.done.Load()
		snap, err := h.sp.Snapshot()
		if err != nil {
			t.Error(err)
			return false
		}
		defer snap.Close()
		return h.whole(snap, minimum) && h.one(snap, key(), minimum)
	})
	reader(4, func(random *rand.Rand, _ func() string) bool {
		if random.IntN(100) == 0 {
			if err := s.Flush(t.Context()); err != nil {
				t.Error(err)
				return false
			}
		}
		return true
	})
	random := rand.New(rand.NewPCG(seed, 0))
	key := func() string { return fmt.Sprintf("k%02d", random.IntN(100)) }
	for range effort.Pick(500, 1500) {
		h.commit(random, key)
	}
	close(stop)
	readers.Wait()
	flushed := h.done.Load()
	if err := s.Flush(t.Context()); err != nil {
		t.Fatal(err)
	}
	for range 50 {
		h.commit(random, key)
	}
	left := []*storagetest.Disk{disk.Copy(), disk.Crash(), disk.CrashSome(seed)}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	for _, d := range append(left, disk) {
		s := open(t, d)
		minimum := flushed
		if d == disk {
			minimum = h.done.Load()
		}
		h.whole(space(t, s, 1), minimum)
		s.Close()
	}
}

// A large batch returns the latest value of each key after the keys were overwritten with longer and shorter
// values.
func TestManyKeysInOneBatch(t *testing.T) {
	s := open(t, storagetest.NewDisk())
	defer s.Close()
	sp := space(t, s, 1)
	model := make(map[string]string)
	b := sp.NewBatch()
	defer b.Close()
	for i := range 30_000 {
		k, v := fmt.Sprint(i*7919%10_000), strings.Repeat("v", i%61)
		b.Set([]byte(k), []byte(v))
		model[k] = v
	}
	check := func(what string, r interface {
		Get(dst, key []byte) ([]byte, bool, error)
	}) {
		t.Helper()
		for _, k := range slices.Sorted(maps.Keys(model)) {
			if v, found, err := r.Get(nil, []byte(k)); err != nil || !found || string(v) != model[k] {
				t.Fatalf("%s: key %s has %q (%v, %v), should be %q", what, k, v, found, err, model[k])
			}
		}
		if _, found, err := r.Get(nil, []byte("10000")); found || err != nil {
			t.Errorf("%s: a key that was not written: %v, %v", what, found, err)
		}
	}
	check("batch", b)
	if err := b.Commit(storage.NoSync); err != nil {
		t.Fatal(err)
	}
	check("committed", sp)
	if err := s.Flush(t.Context()); err != nil {
		t.Fatal(err)
	}
	check("flushed", sp)
}
