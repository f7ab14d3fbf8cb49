package storage

import (
	"context"
	"slices"

	"github.com/cockroachdb/pebble/v2"
)

// Purge removes the data that was deleted or overwritten before the call from the store's files. It flushes the
// memtables, replaces the write-ahead logs and compacts all table files, so it may rewrite the whole store.
//
// Data that an open snapshot or iterator can still see remains. So can a few keys, which the manifest records as the
// bounds of files. Purge deletes files, and does not overwrite the disk blocks that they occupied.
func (s *Store) Purge(ctx context.Context) error {
	s.purges.Add(1)
	defer s.purges.Add(-1)
	// Each flush starts a write-ahead log in place of the oldest one that Pebble keeps for reuse.
	for range s.opts.MemTables + 3 {
		if err := s.Flush(ctx); err != nil {
			return err
		}
	}
	if err := s.enter(); err != nil {
		return err
	}
	defer s.leave()
	compact := func() error {
		return translateError(s.db.Compact(ctx, []byte{}, []byte{0xff, 0xff, 0xff, 0xff, 0xff}, true))
	}
	if err := compact(); err != nil {
		return err
	}
	if found, err := s.overlapPinnedFiles(); err != nil || !found {
		return err
	}
	return compact()
}

// overlapPinnedFiles makes the next compaction rewrite the table files that kept old values for a snapshot. Pebble does
// not rewrite a file that no newer write overlaps. The write is a deletion of range keys, which a store never has.
func (s *Store) overlapPinnedFiles() (found bool, err error) {
	levels, err := s.db.SSTables(pebble.WithProperties())
	if err != nil {
		return false, translateError(err)
	}
	b := s.db.NewBatch()
	defer b.Close()
	for _, f := range slices.Concat(levels...) {
		if p := f.Properties; p.SnapshotPinnedKeys > 0 || p.NumDeletions > 0 {
			if err := b.RangeKeyDelete(f.Smallest.UserKey, append(slices.Clone(f.Smallest.UserKey), 0), nil); err != nil {
				return false, translateError(err)
			}
		}
	}
	if b.Empty() {
		return false, nil
	}
	return true, s.write(b, NoSync)
}
