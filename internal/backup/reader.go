package backup

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"io/fs"
	"slices"

	"github.com/klauspost/compress/zstd"
)

// Reader reads one complete backup. It is safe for concurrent use and need not be closed.
type Reader struct {
	// Manifest must not be modified.
	Manifest *Manifest
	// Skipped is the ID of the newest incomplete backup that Latest has skipped, or "".
	Skipped string

	store   store
	decoder *zstd.Decoder
}

func newReader(s store, m *Manifest) (*Reader, error) {
	decoder, err := newDecoder()
	if err != nil {
		return nil, err
	}
	return &Reader{Manifest: m, store: s, decoder: decoder}, nil
}

// Verify reads and decompresses all files, and returns the first error. If progress is not nil, it
// is called with the number of bytes read so far, which ends at Manifest.Files.Size().
func (r *Reader) Verify(ctx context.Context, progress func(done int64)) error {
	// This finds a missing or truncated file at once, however large the backup is.
	if err := checkSizes(ctx, r.store, r.Manifest); err != nil {
		return err
	}
	var done int64
	for _, file := range r.Manifest.Files {
		f, err := r.open(ctx, file)
		if err != nil {
			return err
		}
		for err = f.nextBlock(); err == nil; err = f.nextBlock() {
			done += int64(len(f.unread))
			if progress != nil {
				progress(done)
			}
		}
		f.Close()
		if err != io.EOF {
			return err
		}
	}
	return nil
}

// Open returns the decompressed contents of a file. ctx applies until the file is closed. Read
// returns only bytes of intact blocks, and returns io.EOF only if the whole file matches the manifest.
func (r *Reader) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	i, found := slices.BinarySearchFunc(r.Manifest.Files, name, func(f File, name string) int { return cmp.Compare(f.Name, name) })
	if !found {
		return nil, fmt.Errorf("file %.110q was %w in the manifest of backup %s", name+fileSuffix, ErrNotFound, r.Manifest.ID)
	}
	f, err := r.open(ctx, r.Manifest.Files[i])
	if err != nil {
		return nil, err
	}
	return f, nil
}

func (r *Reader) open(ctx context.Context, file File) (*fileReader, error) {
	id := r.Manifest.ID
	f := &fileReader{ctx: ctx, id: id, want: file, decoder: r.decoder, digest: sha256.New(), checksum: newBlockChecksum(id, file.Name)}
	var err error
	if f.in, err = r.store.Open(ctx, id, file.Name+fileSuffix); err != nil {
		return nil, f.readError(err)
	}
	return f, nil
}

type fileReader struct {
	ctx      context.Context
	id       string
	want     File
	in       io.ReadCloser
	decoder  *zstd.Decoder
	digest   hash.Hash
	checksum blockChecksum
	segment  *Segment // nil for the file of a backup

	offset, size int64 // the bytes read so far, before and after decompression
	frame, block []byte
	unread       []byte // a suffix of block
	err          error
}

func (f *fileReader) Read(p []byte) (int, error) {
	if len(f.unread) == 0 && f.err == nil {
		f.err = f.nextBlock()
	}
	if f.err != nil {
		return 0, f.err
	}
	n := copy(p, f.unread)
	f.unread = f.unread[n:]
	return n, nil
}

func (f *fileReader) Close() error { return f.in.Close() }

// nextBlock sets f.unread to the next block, or returns io.EOF at the end of an intact file.
func (f *fileReader) nextBlock() error {
	if err := f.ctx.Err(); err != nil {
		return f.readError(err)
	}
	if f.offset == f.want.StoredSize {
		return f.checkEnd()
	}
	var header [blockHeaderSize]byte
	if _, err := io.ReadFull(f.in, header[:]); err != nil {
		return f.readError(err)
	}
	frameSize, checksum, ok := parseBlockHeader(header[:])
	end := f.offset + blockHeaderSize + int64(frameSize)
	if !ok || end > f.want.StoredSize {
		return f.damaged("invalid block header at offset %d", f.offset)
	}
	f.frame = slices.Grow(f.frame[:0], frameSize)[:frameSize]
	if _, err := io.ReadFull(f.in, f.frame); err != nil {
		return f.readError(err)
	}
	if f.checksum = f.checksum.add(f.frame); f.checksum != checksum {
		return f.damaged("checksum mismatch in the block at offset %d", f.offset)
	}
	var err error
	if f.block, err = f.decoder.DecodeAll(f.frame, f.block[:0]); err != nil {
		return f.damaged("could not decompress the block at offset %d: %v", f.offset, err)
	}
	if f.size += int64(len(f.block)); len(f.block) == 0 || f.size > f.want.Size {
		return f.damaged("the block at offset %d has the wrong size", f.offset)
	}
	f.digest.Write(header[:])
	f.digest.Write(f.frame)
	f.offset, f.unread = end, f.block
	return nil
}

func (f *fileReader) checkEnd() error {
	if f.segment != nil {
		return f.checkEndMarker()
	}
	switch _, err := io.ReadFull(f.in, make([]byte, 1)); {
	case err == nil:
		return f.damaged("it has more than %d bytes", f.want.StoredSize)
	case err != io.EOF:
		return f.readError(err)
	case f.size != f.want.Size:
		return f.damaged("it decompresses to %d bytes instead of %d", f.size, f.want.Size)
	case hex.EncodeToString(f.digest.Sum(nil)) != f.want.SHA256:
		return f.damaged("its SHA-256 checksum does not match the manifest")
	}
	return io.EOF
}

func (f *fileReader) readError(err error) error {
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return f.damaged("it is missing")
	case err == io.EOF || err == io.ErrUnexpectedEOF:
		return f.damaged("it has fewer than %d bytes", f.want.StoredSize)
	}
	return storageError("read", f.id, f.want.Name+fileSuffix, err)
}

func (f *fileReader) damaged(reason string, args ...any) error {
	return damagedError(f.id, f.want.Name+fileSuffix, reason, args...)
}
