package storage

import (
	"errors"
	"fmt"
	"testing"
)

// allowance is a Meter that agrees so many times.
type allowance int

var errSpent = errors.New("spent")

func (a *allowance) Spend(int64) error {
	if *a--; *a < 0 {
		return errSpent
	}
	return nil
}

// A move over deleted keys is ended by its meter, and leaves the snapshot fit for the next reader.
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
	snaps, err := Snapshots([]*Space{space, space}) // they share an iterator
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
		for _, allowed := range []allowance{100, 3, 100} {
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
