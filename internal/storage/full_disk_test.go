package storage

import (
	"crypto/rand"
	"errors"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
)

// TestWritesWaitForSpace lets every write fail once, also while the store is opened.
func TestWritesWaitForSpace(t *testing.T) {
	var room atomic.Int64
	files := errorfs.Wrap(NewMemFS(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind != errorfs.OpFileWrite && op.Kind != errorfs.OpCreate || room.Swap(0) > 0 {
			return nil
		}
		return syscall.ENOSPC
	}))
	for round := range 2 {
		s, err := Open("store", Options{FS: files, AwaitSpace: func(int) bool { room.Add(1); return true }})
		if err != nil {
			t.Fatal(err)
		}
		_, found, err := s.NodeRecord("name")
		if err = errors.Join(err, s.SetNodeRecord("name", []byte("value")), s.Close()); err != nil || found != (round > 0) {
			t.Fatalf("round %d: found %v, error %v", round, found, err)
		}
	}
}

func TestReclaim(t *testing.T) {
	s, err := Open("store", Options{FS: NewMemFS()})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	value := make([]byte, 16<<10)
	for key := range byte(200) {
		rand.Read(value)
		err = errors.Join(err, s.db.Set([]byte{1, key}, value, nil))
	}
	err = errors.Join(err, s.Purge(t.Context()))
	for key := range byte(150) {
		err = errors.Join(err, s.db.Delete([]byte{1, key}, nil))
	}
	if err != nil {
		t.Fatal(err)
	}
	poll.Until(t, "the deleted values have left the files", func() bool {
		if err := s.Reclaim(t.Context(), 2<<20); err != nil {
			t.Fatal(err)
		}
		return s.db.Metrics().Total().TablesSize < 1<<20
	})
}
