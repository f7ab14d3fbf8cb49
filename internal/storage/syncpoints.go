package storage

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"io/fs"
	"maps"
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
)

const syncPointsFile = "SYNCPOINTS"

// syncPoints records how much of each write-ahead log and manifest is known to be durable. A file whose valid
// records end before its sync point, or that is missing, has lost data that an fsync had confirmed.
//
// The sync point of a manifest is its synced length. The sync point of a write-ahead log is the start of its
// last synced record, so that an invalid final record is always treated as a torn write. A log that was closed
// ends with a marker, which puts all of its records below the sync point.
//
// The file is rewritten after each fsync, but is itself synced only when the store is opened and closed. After
// a power failure it may therefore be outdated, which is safe because a sync point is a lower bound.
type syncPoints struct {
	mu      sync.Mutex // guards the fields below
	file    vfs.File   // nil after close
	offsets map[string]int64
	buffer  []byte
}

// appendSyncPoints encodes the file: the number of entries (2 bytes); for each entry in order of name, the
// length of the name (1), the name and the offset (8); and a CRC-32C of all that (4). Numbers are big-endian.
// The file is overwritten in place, so stale bytes may follow.
func appendSyncPoints(dst []byte, offsets map[string]int64) []byte {
	start := len(dst)
	dst = binary.BigEndian.AppendUint16(dst, uint16(len(offsets)))
	for _, name := range slices.Sorted(maps.Keys(offsets)) {
		dst = append(append(dst, byte(len(name))), name...)
		dst = binary.BigEndian.AppendUint64(dst, uint64(offsets[name]))
	}
	return binary.BigEndian.AppendUint32(dst, crc32.Checksum(dst[start:], castagnoli))
}

// decodeSyncPoints is the inverse of appendSyncPoints.
func decodeSyncPoints(b []byte) (offsets map[string]int64, ok bool) {
	if len(b) < 2 {
		return nil, false
	}
	offsets = make(map[string]int64)
	at := 2
	for range binary.BigEndian.Uint16(b) {
		if at >= len(b) || at+1+int(b[at])+8 > len(b) {
			return nil, false
		}
		nameEnd := at + 1 + int(b[at])
		offsets[string(b[at+1:nameEnd])] = int64(binary.BigEndian.Uint64(b[nameEnd:]))
		at = nameEnd + 8
	}
	if at+4 > len(b) || binary.BigEndian.Uint32(b[at:]) != crc32.Checksum(b[:at], castagnoli) {
		return nil, false
	}
	return offsets, true
}

// readSyncPoints reads the sync points of a store. ok is false if the file is missing or invalid.
func readSyncPoints(files FS, dir string) (offsets map[string]int64, ok bool, err error) {
	f, err := files.Open(files.PathJoin(dir, syncPointsFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, false, nil
	} else if err != nil {
		return nil, false, err
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, 1<<20))
	if err != nil {
		return nil, false, err
	}
	offsets, ok = decodeSyncPoints(b)
	return offsets, ok, nil
}

// openSyncPoints durably replaces the sync points of a store with the given ones, and keeps the file open.
func openSyncPoints(files FS, dir string, offsets map[string]int64) (*syncPoints, error) {
	f, err := files.OpenReadWrite(files.PathJoin(dir, syncPointsFile), vfs.WriteCategoryUnspecified)
	if err != nil {
		return nil, err
	}
	p := &syncPoints{file: f, offsets: offsets}
	if err := errors.Join(p.write(), f.Sync()); err != nil {
		_ = f.Close()
		return nil, err
	}
	return p, nil
}

// write overwrites the file. The caller holds mu.
func (p *syncPoints) write() error {
	p.buffer = appendSyncPoints(p.buffer[:0], p.offsets)
	_, err := p.file.WriteAt(p.buffer, 0)
	return err
}

// set records the sync point of a file after an fsync.
func (p *syncPoints) set(name string, offset int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.file != nil {
		p.offsets[name] = offset
		_ = p.write() // the previous sync points remain valid lower bounds
	}
}

// remove deletes the sync point of a file that Pebble no longer needs. The change reaches the disk only with the
// next write of the sync points. That is harmless, because inspect ignores the sync points of obsolete files.
func (p *syncPoints) remove(name string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.offsets, name)
}

func (p *syncPoints) close() error {
	p.mu.Lock()
	f := p.file
	p.file = nil
	p.mu.Unlock()
	return errors.Join(f.Sync(), f.Close())
}
