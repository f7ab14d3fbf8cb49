package storage

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2"

	"github.com/ssmr/ssmr/internal/object"
)

// splitFixture is a store in which Raft group 7 has parts 1 to 4 and 300, each with one key that is still buffered.
type splitFixture struct {
	t     *testing.T
	opts  Options
	store *Store
}

func newSplitFixture(t *testing.T) *splitFixture {
	f := &splitFixture{t: t, opts: Options{FS: NewMemFS()}}
	f.store, _ = openSpace(t, "dir", f.opts)
	for _, part := range []uint32{1, 2, 3, 4, 300} {
		f.put(7, part, "old")
	}
	return f
}

func (f *splitFixture) check(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *splitFixture) space(group object.RaftGroupID) *Space {
	sp, err := f.store.Space(group)
	f.check(err)
	return sp
}

func (f *splitFixture) reopen() {
	f.check(f.store.Close())
	f.store, _ = openSpace(f.t, "dir", f.opts)
}

func (f *splitFixture) put(group object.RaftGroupID, part uint32, value string) {
	b := f.space(group).Part(part).NewBatch()
	defer b.Close()
	b.Set([]byte("k"), []byte(value))
	f.check(b.Commit(NoSync))
}

func (f *splitFixture) split(from, to object.RaftGroupID, parts ...uint32) error {
	b, child := f.space(from).NewBatch(), f.space(to).NewWriteBatch()
	defer b.Close()
	defer child.Close()
	b.SetMeta([]byte("m"), []byte("parent"))
	child.SetMeta([]byte("m"), []byte("child"))
	return b.CommitSplit(parts, child)
}

// expect checks the whole content of a space.
func (f *splitFixture) expect(group object.RaftGroupID, want ...string) {
	f.t.Helper()
	snap, err := f.space(group).Snapshot()
	f.check(err)
	defer snap.Close()
	var got []string
	f.check(snap.ForEach(func(key, value []byte) error {
		got = append(got, fmt.Sprintf("%x=%s", key[:len(key)-1], value))
		return nil
	}))
	expect(f.t, fmt.Sprint("Raft group ", group), got, want...)
}

// storedKeys counts the keys of all parts in Pebble, whether or not a space owns them.
func (f *splitFixture) storedKeys() (n int) {
	f.check(f.store.Sync(f.t.Context()))
	it, err := f.store.db.NewIter(&pebble.IterOptions{UpperBound: makePrefix(firstReserved, 0)[:]})
	f.check(err)
	defer it.Close()
	for ok := it.First(); ok; ok = it.Next() {
		if it.Key()[prefixLen] == kindUser {
			n++
		}
	}
	return n
}

func TestSplitMovesPartsWithoutCopying(t *testing.T) {
	f := newSplitFixture(t)
	stale := f.space(7).Part(2)
	pinned, err := stale.Snapshot()
	f.check(err)
	f.check(f.split(7, 8, 2, 300))
	f.put(8, 2, "new")
	f.put(8, 5, "new")
	if n := f.storedKeys(); n != 6 {
		t.Errorf("the store has %d keys, want 6", n)
	}
	expect(t, "snapshot from before the split", contentOf(t, pinned), "k=old")
	f.check(pinned.Close())

	b := stale.NewBatch()
	b.Set([]byte("k"), []byte("lost"))
	_, _, getErr := stale.Get(nil, []byte("k"))
	_, snapshotErr := Snapshots([]*Space{f.space(7).Part(1), stale})
	for _, err := range []error{b.Commit(NoSync), getErr, snapshotErr, f.split(7, 9, 2)} {
		if !errors.Is(err, ErrPartMoved) {
			t.Errorf("an access to a moved part returned %v", err)
		}
	}
	b.Close()
	if _, err := f.space(7).NewIterator(nil, nil); err == nil {
		t.Error("an iterator over the parent would include the child's keys")
	}
	if err := f.split(7, 8, 3); err == nil {
		t.Error("a space that is not empty adopted a part")
	}

	f.check(f.split(8, 9, 5, 300)) // a part of its own, and an adopted one
	for range 2 {
		f.expect(7, "01=old", "03=old", "04=old")
		f.expect(8, "02=new")
		f.expect(9, "05=new", "ac02=old")
		if value, _, err := f.space(9).Meta([]byte("m")); string(value) != "child" {
			t.Errorf("the child's metadata is %q, %v", value, err)
		}
		f.reopen()
	}
}

// Clearing either space of a split deletes its parts and no others.
func TestClearAfterSplit(t *testing.T) {
	content := map[object.RaftGroupID][]string{7: {"01=old", "03=old", "04=old"}, 8: {"02=old", "ac02=old"}}
	for _, order := range [][2]object.RaftGroupID{{7, 8}, {8, 7}} {
		f := newSplitFixture(t)
		first, second := order[0], order[1]
		f.check(f.split(7, 8, 2, 300))
		f.check(f.space(first).Clear())
		f.reopen()
		f.expect(first)
		f.expect(second, content[second]...)
		if groups, err := f.store.RaftGroups(); !slices.Equal(groups, order[1:]) || f.storedKeys() != len(content[second]) {
			t.Errorf("after clearing %d, the store has %d keys of Raft groups %v, %v", first, f.storedKeys(), groups, err)
		}
		f.check(f.space(second).Clear())
		if n := f.storedKeys(); n != 0 {
			t.Errorf("%d keys are left", n)
		}
	}
}

func TestSplitWithoutChildDeletesParts(t *testing.T) {
	f := newSplitFixture(t)
	b := f.space(7).NewBatch()
	defer b.Close()
	f.check(b.CommitSplit([]uint32{1, 300}, nil))
	f.expect(7, "02=old", "03=old", "04=old")
	if n := f.storedKeys(); n != 3 {
		t.Errorf("the store has %d keys, want 3", n)
	}
}

// A generation number that has wrapped around must not make the parent see the child's parts again.
func TestGenerationOfAdoptedPartIsNotReused(t *testing.T) {
	f := newSplitFixture(t)
	f.check(f.split(7, 8, 2))
	f.check(f.store.set(keyLayout(7), (&spaceLayout{generationPrefix: makePrefix(7, math.MaxUint16)}).encode()))
	f.reopen()
	f.check(f.space(7).Clear())
	f.expect(7)
	f.expect(8, "02=old")
}

func FuzzLayout(f *testing.F) {
	f.Add([]byte{0, 1, layoutAdopted, 1, 0, 0, 0, 7, 0, 0, layoutMoved, 2})
	f.Fuzz(func(t *testing.T, b []byte) {
		if l, err := decodeLayout(1, b); err == nil {
			if again, err := decodeLayout(1, l.encode()); err != nil || !slices.Equal(again.encode(), l.encode()) {
				t.Errorf("%x does not survive encoding: %v", b, err)
			}
		}
	})
}
