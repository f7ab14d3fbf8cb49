package storage_test

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
)

// filesWith returns the names of the files in dir that contain text.
func filesWith(dir, text string) (names []string) {
	files, _ := os.ReadDir(dir)
	for _, f := range files {
		if b, _ := os.ReadFile(filepath.Join(dir, f.Name())); bytes.Contains(b, []byte(text)) {
			names = append(names, f.Name())
		}
	}
	return names
}

func TestPurgeRemovesOldValuesFromFiles(t *testing.T) {
	const old, live = "Zq7xW2pLk9vB4mRt", "Hn3cY8sJd5gF6aUe" // no compression shortens these
	must := func(t *testing.T, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx := context.Background()
	for name, replace := range map[string]func(*testing.T, *storage.Store, *storage.Space){
		"in the write-ahead log": func(t *testing.T, _ *storage.Store, sp *storage.Space) { put(t, sp, storage.Sync, "k", "new") },
		"in a table file": func(t *testing.T, s *storage.Store, sp *storage.Space) {
			must(t, s.Flush(ctx))
			put(t, sp, storage.NoSync, "k", "new")
		},
		"kept for a snapshot that has since closed": func(t *testing.T, s *storage.Store, sp *storage.Space) {
			snap, err := sp.Snapshot()
			must(t, err)
			put(t, sp, storage.Sync, "k", "new")
			must(t, s.Purge(ctx))
			must(t, snap.Close())
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			s, err := storage.Open(dir, storage.Options{MemTableBytes: 1 << 20})
			must(t, err)
			sp := space(t, s, 1)
			put(t, sp, storage.Sync, "k", old, "l", live)
			replace(t, s, sp)
			if filesWith(dir, old) == nil {
				t.Fatal("the search does not find the old value before the purge")
			}
			must(t, s.Purge(ctx))
			poll.NoError(t, "Pebble deletes the old files", func() error {
				if files := filesWith(dir, old); files != nil {
					return fmt.Errorf("the old value is still in %v", files)
				}
				return nil
			})
			must(t, s.Close())
			s, err = storage.Open(dir, storage.Options{})
			must(t, err)
			defer s.Close()
			if v, _, err := space(t, s, 1).Get(nil, []byte("l")); string(v) != live {
				t.Errorf("the live value is %q, %v", v, err)
			}
		})
	}
}
