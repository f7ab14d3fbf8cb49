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

// tableFilePrefix begins the names of table files that Pebble has not ingested yet. Open removes those that a crash has left.
const tableFilePrefix = "replace-"

var tableFileNumber atomic.Uint64

// tableFile is a table file in the making, for Pebble to ingest. Its user has entered the store.
type tableFile struct {
	store  *Store
	path   string
	writer *sstable.Writer // nil: it is closed
	bytes  int             // of keys and values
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

// tableFileBuffer is what is written at once. With Pebble's own 4 kB the system calls take a fifth of the time that a file takes.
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

// add adds a key that is greater than all before.
func (f *tableFile) add(key, value []byte) error {
	f.bytes += len(key) + len(value)
	return f.writer.Set(key, value)
}

func (f *tableFile) close() error {
	w := f.writer
	if f.writer = nil; w == nil {
		return nil
	}
	return w.Close()
}

// discard removes a file that was not ingested.
func (f *tableFile) discard() {
	_ = f.close()
	_ = f.store.opts.FS.Remove(f.path)
}

// ingest gives files to Pebble, durably. They must not overlap each other.
func (s *Store) ingest(files ...*tableFile) error {
	paths := make([]string, len(files))
	for i, f := range files {
		if err := f.close(); err != nil {
			return fmt.Errorf("storage: %w", err)
		}
		paths[i] = f.path
	}
	if err := s.db.Ingest(context.Background(), paths); err != nil {
		return fmt.Errorf("storage: ingest: %w", classify(err))
	}
	return nil
}
