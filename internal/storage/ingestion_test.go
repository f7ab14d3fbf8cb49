package storage_test

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/internal/storage/storagetest"
	"github.com/ssmr/ssmr/internal/testhooks/effort"
)

// filler fills the key ranges a, b and c through ingestions, adding 50 keys to each range per commit. The key
// "zcommits" stores the number of commits.
type filler struct {
	t       *testing.T
	sp      *storage.Space
	ins     [3]storage.Ingestion
	commits int
	model   map[string]string
}

const keysOfCommit = 50

func filledKey(in, n int) string { return fmt.Sprintf("%c%06d", 'a'+in, 2*n) }

func newFiller(t *testing.T, s *storage.Store) *filler {
	return &filler{t: t, sp: space(t, s, 1), model: make(map[string]string)}
}

// commit commits the next batch. If more is not nil, commit calls it after adding the keys.
func (f *filler) commit(more func(*storage.Batch)) error {
	b := f.sp.NewBatch()
	defer b.Close()
	for i := range keysOfCommit * len(f.ins) {
		in := i % len(f.ins)
		f.ingest(b, in, filledKey(in, f.commits*keysOfCommit+i/len(f.ins)))
	}
	f.commits++
	f.set(b, "zcommits", strconv.Itoa(f.commits))
	if more != nil {
		more(b)
	}
	return b.Commit(storage.NoSync)
}

func (f *filler) ingest(b *storage.Batch, in int, key string) {
	head, tail := strconv.Itoa(f.commits), strings.Repeat(key, 10)
	b.Ingest(&f.ins[in], []byte(key), []byte(head), []byte(tail))
	f.model[key] = head + tail
}

func (f *filler) set(b *storage.Batch, key, value string) {
	b.Set([]byte(key), []byte(value))
	f.model[key] = value
}

func (f *filler) finds(r storage.Reader, key string) {
	f.t.Helper()
	want, exists := f.model[key]
	if got, found, err := r.Get(nil, []byte(key)); err != nil || found != exists || string(got) != want {
		f.t.Fatalf("commit %d: %s is %q, %v, %v; want %q", f.commits, key, got, found, err, want)
	}
}

func (f *filler) findsAll(r storage.Reader) {
	f.t.Helper()
	var all []string
	for _, key := range slices.Sorted(maps.Keys(f.model)) {
		all = append(all, key+"="+f.model[key])
	}
	if content(f.t, r) != strings.Join(all, " ") {
		f.t.Fatalf("commit %d: the content differs from the written data", f.commits)
	}
}

// Ingested keys can be read, overwritten and deleted like other keys, both in their own batch and later.
func TestIngestionIsTransparent(t *testing.T) {
	for seed := range uint64(effort.Pick(11, 33)) {
		random, disk := rand.New(rand.NewPCG(seed, 0)), storagetest.NewDisk()
		s := open(t, disk)
		f := newFiller(t, s)
		late := func() (in int, key string) { // returns a key from the latest commits
			in = random.IntN(len(f.ins))
			return in, filledKey(in, max(f.commits*keysOfCommit-1-random.IntN(2*keysOfCommit), 0))
		}
		key := func() string { _, key := late(); return key }
		steps := []func(*storage.Batch){
			func(b *storage.Batch) { f.finds(b, key()) },
			func(b *storage.Batch) { k := key(); f.set(b, k, "again"); f.finds(b, key()); f.finds(b, k) },
			func(b *storage.Batch) { k := key(); b.Delete([]byte(k)); delete(f.model, k) },
			func(b *storage.Batch) { in, k := late(); f.ingest(b, in, k); f.ingest(b, in, k+"x") },
			func(b *storage.Batch) { f.findsAll(b) },
			func(b *storage.Batch) {
				from := key()
				b.DeleteRange([]byte(from), []byte{from[0] + 1})
				maps.DeleteFunc(f.model, func(k, _ string) bool { return k >= from && k[0] == from[0] })
				f.ingest(b, int(from[0]-'a'), filledKey(int(from[0]-'a'), f.commits*keysOfCommit-1)+"y")
			},
		}
		for i := range 40 {
			var more func(*storage.Batch)
			if i > 10 && i%3 == 0 { // one kind per seed, as most kinds divert later keys to the normal write path
				more = steps[seed%11%uint64(len(steps))]
			}
			if err := f.commit(more); err != nil {
				t.Fatal(err)
			}
			if seed%11 > 5 && i > 20 {
				f.finds(f.sp, filledKey(0, random.IntN(f.commits*keysOfCommit)))
			}
		}
		f.findsAll(f.sp)
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		s = open(t, disk)
		f.findsAll(space(t, s, 1))
		s.Close()
	}
}

// After a crash, every surviving commit has all of its ingested keys. Ingested keys of later commits may also
// survive, but only if the first commit does.
func TestIngestionAndCrash(t *testing.T) {
	disk := storagetest.NewDisk()
	s := open(t, disk)
	defer s.Close()
	f, ahead := newFiller(t, s), 0
	for i := range uint64(400) {
		if err := f.commit(nil); err != nil {
			t.Fatal(err)
		}
		if i%20 != 0 {
			continue
		}
		for _, after := range []*storagetest.Disk{disk.Crash(), disk.CrashSome(i)} {
			left := open(t, after)
			sp := space(t, left, 1)
			value, _, _ := sp.Get(nil, []byte("zcommits"))
			commits, _ := strconv.Atoi(string(value))
			keys := content(t, sp)
			for in := range f.ins {
				if commits > 0 {
					f.finds(sp, filledKey(in, commits*keysOfCommit-1))
				}
			}
			switch n := strings.Count(keys, "=") - 1; {
			case commits == 0 && keys != "", commits > 0 && n < commits*keysOfCommit*len(f.ins):
				t.Fatalf("%d commits of %d are left, and %d keys", commits, f.commits, n)
			case n > commits*keysOfCommit*len(f.ins):
				ahead++
			}
			if names, _ := after.Files("dir"); slices.ContainsFunc(names, func(name string) bool { return strings.HasSuffix(name, ".tmp") }) {
				t.Errorf("files are left: %v", names)
			}
			left.Close()
		}
	}
	if ahead == 0 {
		t.Error("no file was ingested")
	}
}

// Ingestion creates no table files while readers keep arriving. Without readers it does, and the store fails if a
// file cannot be written.
func TestIngestionYieldsToReaders(t *testing.T) {
	disk, broken := storagetest.NewDisk(), errors.New("no room")
	s := open(t, disk)
	defer s.Close()
	disk.FailIn(".tmp", storagetest.Write, broken)
	f := newFiller(t, s)
	for i := range 200 {
		if err := f.commit(nil); err != nil {
			t.Fatal(err)
		}
		if i%20 == 1 {
			f.finds(f.sp, filledKey(0, f.commits*keysOfCommit-1))
			f.findsAll(f.sp)
		}
	}
	var err error
	for i := 0; i < 400 && err == nil; i++ {
		err = f.commit(nil)
	}
	if !errors.Is(err, broken) {
		t.Errorf("without readers: %v", err)
	}
}
