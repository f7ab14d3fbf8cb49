package storage

import (
	"encoding/binary"
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/ssmr/ssmr/internal/format"
)

func TestNewerFormats(t *testing.T) {
	fs := NewMemFS()
	s, err := Open("dir", Options{FS: fs})
	if err != nil {
		t.Fatal(err)
	}
	if err := s.set(keyFormat, binary.BigEndian.AppendUint32(nil, format.Version+1)); err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := Open("dir", Options{FS: fs}); !errors.As(err, new(*format.VersionError)) {
		t.Errorf("a newer layout gave %v, want a VersionError", err)
	}
	// The failed Open must have closed the store, so a second attempt fails in the same way.
	if _, err := Open("dir", Options{FS: fs}); !errors.As(err, new(*format.VersionError)) {
		t.Errorf("at the second attempt: %v", err)
	}

	fs = NewMemFS()
	if s, err = Open("dir", Options{FS: fs}); err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	names, err := fs.List("dir")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		if strings.HasPrefix(name, "marker.format-version.") {
			if err := fs.Remove("dir/" + name); err != nil {
				t.Fatal(err)
			}
		}
	}
	f, err := fs.Create("dir/marker.format-version.000099.999", vfs.WriteCategoryUnspecified)
	if err != nil {
		t.Fatal(err)
	}
	f.Close()
	if _, err := Open("dir", Options{FS: fs}); !errors.Is(err, ErrNewerFormat) {
		t.Errorf("files of a newer Pebble gave %v, want ErrNewerFormat", err)
	}
}

func TestSyncsAreShared(t *testing.T) { synctest.Test(t, testSyncsAreShared) }

func testSyncsAreShared(t *testing.T) {
	goOn := make(chan struct{})
	syncs := 0
	q := newSyncQueue(func() error {
		syncs++
		<-goOn
		return nil
	})
	wait := func() error { _, err := q.Do(t.Context(), struct{}{}); return err }
	done := make(chan error, 11)
	go func() { done <- wait() }()
	synctest.Wait()
	for range 10 { // these arrive during the first sync, which may not cover their writes
		go func() { done <- wait() }()
	}
	synctest.Wait()
	goOn <- struct{}{}
	goOn <- struct{}{}
	for range 11 {
		if err := <-done; err != nil {
			t.Error(err)
		}
	}
	q.Close(ErrClosed)
	if syncs != 2 {
		t.Errorf("%d syncs for 11 callers", syncs)
	}
	if err := wait(); !errors.Is(err, ErrClosed) {
		t.Errorf("after close: %v", err)
	}
}
