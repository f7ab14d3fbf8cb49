package storage

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// tableFilePrefix is the name prefix of table files that Pebble has not ingested yet. Open removes any that a crash
// left behind.
const tableFilePrefix = "replace-"

var tableFileNumber atomic.Uint64

// tableFile is an SSTable that is being written for ingestion into Pebble. Use it only between calls of Store.enter
// and Store.leave.
type tableFile struct {
	store  *Store
	path   string
	writer *sstable.Writer // nil after close
	bytes  int             // total size of the keys and values
	keys   keyRange        // covers all keys; set by close
}

func (s *Store) newTableFile() (*tableFile, error) {
	fs := s.opts.FS
	path := fs.PathJoin(s.dir, fmt.Sprintf("%s%d.tmp", tableFilePrefix, tableFileNumber.Add(1)))
	f, err := fs.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return nil, fmt.Errorf("storage: %w", err)
	}
	o := s.pebbleOptions()
	o.EnsureDefaults()
	f = vfs.NewSyncingFile(f, vfs.SyncingFileOptions{BytesPerSync: o.BytesPerSync})
	w := sstable.NewWriter(&bufferedFile{f, bufio.NewWriterSize(f, tableFileBuffer)}, o.MakeWriterOptions(6, s.db.TableFormat()))
	return &tableFile{store: s, path: path, writer: w}, nil
}

// tableFileBuffer is the write buffer size. With Pebble's default of 4 kB, system calls take a fifth of the time
// needed to write a file.
const tableFileBuffer = 128 << 10

// bufferedFile is an objstorage.Writable.
type bufferedFile struct {
	file   vfs.File
	buffer *bufio.Writer
}

func (f *bufferedFile) Write(p []byte) error {
	_, err := f.buffer.Write(p)
	return err
}

func (f *bufferedFile) Finish() error {
	return errors.Join(f.buffer.Flush(), f.file.Sync(), f.file.Close())
}

func (f *bufferedFile) Abort() { _ = f.file.Close() }

// add appends a key, which must be greater than all previous keys.
func (f *tableFile) add(key, value []byte) error {
	f.bytes += len(key) + len(value)
	return f.writer.Set(key, value)
}

func (f *tableFile) close() error {
	w := f.writer
	if f.writer = nil; w == nil {
		return nil
	}
	if err := w.Close(); err != nil {
		return err
	}
	meta, err := w.Metadata()
	if err == nil {
		f.keys = keyRange{meta.SmallestPoint.UserKey, keyAfter(meta.LargestPoint.UserKey)}
	}
	return err
}

// discard removes a file that was not ingested.
func (f *tableFile) discard() {
	_ = f.close()
	_ = f.store.opts.FS.Remove(f.path)
}

// ingest durably adds files to Pebble. Their key ranges must not overlap each other.
func (s *Store) ingest(files ...*tableFile) error {
	paths := make([]string, len(files))
	for i, f := range files {
		if err := f.close(); err != nil {
			return fmt.Errorf("storage: %w", err)
		}
		paths[i] = f.path
	}
	s.empty.writing.RLock()
	defer s.empty.writing.RUnlock()
	for _, f := range files {
		s.empty.cut(f.keys)
	}
	if err := s.db.Ingest(context.Background(), paths); err != nil {
		return fmt.Errorf("storage: could not ingest table files: %w", translateError(err))
	}
	return nil
}
