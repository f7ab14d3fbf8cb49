package storage

import (
	"errors"
	"testing"

	"github.com/ssmr/ssmr/internal/testhooks/bubble"
)

type gatedFS struct {
	FS
	err error
}

func (f *gatedFS) AwaitSync() error { return f.err }

// Pebble rotates the log by itself some time after a range deletion. If a SyncGate has failed the store by then, the
// rotation must finish, because Close needs the locks that it holds.
func TestLogRotatesAfterRejectedSync(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		disk := &gatedFS{FS: NewMemFS()}
		s, err := Open("dir", Options{FS: disk, ForLog: true})
		if err != nil {
			t.Fatal(err)
		}
		disk.err = errors.New("no power")
		if err := s.passSyncGate(); !errors.Is(err, errSyncRejected) {
			t.Fatalf("the sync returned %v, want %v", err, errSyncRejected)
		}
		if err := s.db.Flush(); err != nil {
			t.Fatal(err)
		}
		if err := s.Close(); !errors.Is(err, errSyncRejected) {
			t.Errorf("Close returned %v, want %v", err, errSyncRejected)
		}
	})
}
