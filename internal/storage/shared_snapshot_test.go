package storage_test

import (
	"fmt"
	"testing"

	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/internal/storage/storagetest"
)

// Snapshots of several parts are taken at the same instant. Each snapshot shows only the keys of its own part, even
// if they are read one after another.
func TestSnapshotsOfParts(t *testing.T) {
	s := open(t, storagetest.NewDisk())
	whole := space(t, s, 1)
	parts := []*storage.Space{whole.Part(1), whole.Part(2), space(t, s, 2)}
	for i, p := range parts {
		put(t, p, storage.NoSync, "a", fmt.Sprint(i), "b", fmt.Sprint(i))
	}
	snaps, err := storage.Snapshots(parts)
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range parts {
		put(t, p, storage.NoSync, "a", "late", "c", "late")
	}
	for round := range 3 {
		for i, snap := range snaps {
			want(t, snap, fmt.Sprintf("a=%d b=%d", i, i))
			first, err := snap.NewIterator([]byte("b"), nil)
			if err != nil {
				t.Fatal(err)
			}
			second, err := snap.NewIterator(nil, []byte("b")) // while the first iterator is still open
			if err != nil {
				t.Fatal(err)
			}
			if !first.Last() || string(first.Key()) != "b" || first.Prev() || !second.First() || string(second.Key()) != "a" || second.Next() {
				t.Errorf("round %d: an iterator of part %d sees keys of other parts", round, i)
			}
			if err := first.Close(); err != nil {
				t.Error(err)
			}
			if err := second.Close(); err != nil {
				t.Error(err)
			}
			if round == 1 {
				snap.ReleaseIdleIterator()
			}
		}
	}
	for i, snap := range snaps {
		if err := snap.Close(); err != nil {
			t.Error(err)
		}
		if i == 0 {
			want(t, snaps[1], "a=1 b=1")
		}
	}
	if err := s.Close(); err != nil { // fails if anything was left open
		t.Error(err)
	}
}
