package spill

import (
	"bytes"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

func open(t *testing.T, bytes int64) *Store {
	t.Helper()
	s, err := Open(Config{Dir: filepath.Join(t.TempDir(), "spill"), Bytes: bytes})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// TestRuns appends to several runs in turn, reads them while they grow, and checks that every record can be read
// back.
func TestRuns(t *testing.T) {
	store := open(t, 1<<30)
	account := memory.New(memory.Config{Bytes: 1 << 30}).Open()
	held := memory.Reservation{Account: account}
	space := store.Account().NewTempFile(&held)
	const seed = 7
	random := rand.New(rand.NewPCG(seed, 0))
	type written struct {
		run     *Run
		reader  *Reader // reads the run while it grows
		records [][]byte
		starts  []int64
	}
	for range 2 { // the second iteration reuses freed blocks
		runs := make([]written, 5)
		for i := range runs {
			runs[i].run = space.Run()
			runs[i].reader = runs[i].run.Reader()
		}
		for range 2000 {
			w := &runs[random.IntN(len(runs))]
			size := random.IntN(300)
			if random.IntN(50) == 0 {
				size = random.IntN(3 * BufferBytes)
			}
			record := make([]byte, size)
			for i := range record {
				record[i] = byte(random.Uint32())
			}
			w.starts = append(w.starts, w.run.Size())
			w.records = append(w.records, record)
			if err := w.run.Append(record); err != nil {
				t.Fatal(err)
			}
			if got, ok, err := w.reader.Next(); !ok || err != nil || !bytes.Equal(got, record) {
				t.Fatalf("a follower got %d bytes, %v, %v; want %d", len(got), ok, err, len(record))
			}
		}
		for i := range runs {
			w := &runs[i]
			w.reader.Close()
			if err := w.run.Finish(); err != nil {
				t.Fatal(err)
			}
			r := w.run.Reader()
			for _, want := range w.records {
				if got, ok, err := r.Next(); !ok || err != nil || !bytes.Equal(got, want) {
					t.Fatalf("got %d bytes, %v, %v; want %d", len(got), ok, err, len(want))
				}
			}
			if _, ok, err := r.Next(); ok || err != nil {
				t.Fatalf("past the end: %v, %v", ok, err)
			}
			for range 100 {
				at := random.IntN(len(w.records))
				r.MoveTo(w.starts[at])
				if got, _, err := r.Next(); err != nil || !bytes.Equal(got, w.records[at]) {
					t.Fatalf("record %d: %d bytes, %v", at, len(got), err)
				}
			}
			r.Close()
			w.run.Release()
		}
		if held.Bytes() != 0 {
			t.Errorf("%d bytes are held for buffers", held.Bytes())
		}
	}
	if left, err := os.ReadDir(store.cfg.Dir); err != nil || len(left) > 0 {
		t.Errorf("files were not unlinked: %v, %v", left, err)
	}
	space.Close()
	space.Close()
	if store.Used() != 0 {
		t.Errorf("%d bytes are used", store.Used())
	}
}

// One session can use at most half of the disk space limit, and all sessions together can use all of it. Closing a
// file releases its space.
func TestDiskSpaceLimits(t *testing.T) {
	store := open(t, 8*BufferBytes)
	fill := func(s *TempFile) (blocks int, err error) {
		run, block := s.Run(), make([]byte, BufferBytes)
		for ; err == nil; blocks++ {
			err = run.Append(block)
		}
		if e := pgerror.As(err); e == nil || e.Code != pgerror.ConfigurationLimitExceeded {
			t.Errorf("%v, want 53400", err)
		}
		return blocks - 1, err
	}
	first, second, third := store.Account(), store.Account(), store.Account()
	one, other := first.NewTempFile(nil), first.NewTempFile(nil)
	if n, _ := fill(one); n != 4 {
		t.Errorf("one session had %d blocks", n)
	}
	if n, _ := fill(other); n != 0 {
		t.Errorf("its other statement had %d blocks", n)
	}
	if n, _ := fill(second.NewTempFile(nil)); n != 4 {
		t.Errorf("another session had %d blocks", n)
	}
	if n, _ := fill(third.NewTempFile(nil)); n != 0 {
		t.Errorf("a third session had %d blocks", n)
	}
	one.Close()
	if n, _ := fill(third.NewTempFile(nil)); n != 4 {
		t.Errorf("after another session closed, a session had %d blocks", n)
	}
}

// Open removes leftover files. A process may have crashed between creating a temporary file and unlinking it.
func TestOpenRemovesLeftoverFiles(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "spill")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "run-1"), []byte("old"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(Config{Dir: dir, Bytes: 1}); err != nil {
		t.Fatal(err)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("left: %v, %v", left, err)
	}
}
