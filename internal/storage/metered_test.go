package storage

import (
	"errors"
	"fmt"
	"testing"
)

// workBudget is a meter that fails after a given number of calls.
type workBudget int

var errSpent = errors.New("spent")

func (a *workBudget) Spend(int64) error {
	if *a--; *a < 0 {
		return errSpent
	}
	return nil
}

// A meter can interrupt an iterator while it skips tombstones. The snapshot remains usable for the next reader.
func TestMeteredIterator(t *testing.T) {
	store, err := Open("state", Options{FS: NewMemFS()})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	space, err := store.Space(1)
	if err != nil {
		t.Fatal(err)
	}
	b := space.NewBatch()
	defer b.Close()
	for i := range 10 * keysPerCharge {
		b.Delete(fmt.Appendf(nil, "b%06d", i))
	}
	b.Set([]byte("a"), nil)
	b.Set([]byte("c"), nil)
	if err := b.Commit(NoSync); err != nil {
		t.Fatal(err)
	}
	snaps, err := Snapshots([]*Space{space, space}) // the two snapshots share an iterator
	if err != nil {
		t.Fatal(err)
	}
	defer snaps[0].Close()
	defer snaps[1].Close()
	for name, move := range map[string]func(*Iterator) bool{
		"Next":   func(i *Iterator) bool { return i.First() && i.Next() },
		"Prev":   func(i *Iterator) bool { return i.Last() && i.Prev() },
		"SeekGE": func(i *Iterator) bool { return i.SeekGE([]byte("b")) },
		"SeekLT": func(i *Iterator) bool { return i.SeekLT([]byte("c")) },
	} {
		for _, allowed := range []workBudget{100, 3, 100} {
			want := errSpent
			if allowed > 10 {
				want = nil
			}
			it, err := (&MeteredReader{snaps[0], &allowed}).NewIterator(nil, nil)
			if err != nil {
				t.Fatal(err)
			}
			if ok := move(it); ok != (want == nil) || it.Valid() != ok || it.Err() != want || it.First() != ok || it.Close() != want {
				t.Errorf("%s: %v, %v; want %v", name, ok, it.err, want)
			}
		}
	}
}
