package backup

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"
	"io/fs"
	"slices"
	"sync"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/ssmr/ssmr/internal/testhooks/crashpoint"
)

// abortTimeout bounds the time that Abort spends on storage that does not answer.
const abortTimeout = time.Minute

// Writer writes one backup. Create is safe for concurrent use. Commit and Abort must not run
// concurrently with any other method of the Writer or of its files.
type Writer struct {
	dest     *Destination
	now      func() time.Time
	encoder  *zstd.Encoder
	manifest Manifest
	ended    bool // Commit or Abort has succeeded

	mu    sync.Mutex
	files map[string]*FileWriter
}

// Create starts a backup under a new ID, and fails if the destination is not writable. It creates a
// missing directory, but not a missing bucket. The clock now gives the times in the manifest.
func (d *Destination) Create(ctx context.Context, source Source, now func() time.Time) (*Writer, error) {
	encoder, err := newEncoder()
	if err != nil {
		return nil, err
	}
	started := now().UTC()
	w := &Writer{dest: d, now: now, encoder: encoder, files: map[string]*FileWriter{},
		manifest: Manifest{ID: newID(started), Source: source, Started: started}}
	if err := w.put(ctx, markerName, []byte(finishedName+"\n")); err != nil {
		if d.url.IsLocal() {
			_ = d.store.RemoveDir(ctx, w.ID())
		}
		return nil, fmt.Errorf("could not start a backup in %s: %w", d.url, err)
	}
	return w, nil
}

// ID returns the ID of the backup.
func (w *Writer) ID() string { return w.manifest.ID }

// put stores a small file without compression.
func (w *Writer) put(ctx context.Context, name string, data []byte) error {
	ctx, discard := context.WithCancel(ctx)
	defer discard()
	f, err := w.dest.store.Create(ctx, w.ID(), name)
	if err != nil {
		return err
	}
	if _, err = f.Write(data); err != nil {
		discard()
	}
	w.dest.CrashPoints.BeforeStep(crashpoint.Backup, "PutFile")
	defer w.dest.CrashPoints.AfterStep(crashpoint.Backup, "PutFile")
	return cmp.Or(err, f.Close())
}

// Create adds a file to the backup. A name has up to 100 lower-case letters, digits, dots, hyphens
// and underscores, and starts with a letter or a digit. ctx applies until the file is closed.
func (w *Writer) Create(ctx context.Context, name string) (*FileWriter, error) {
	f := newFileWriter(w.ID(), name, w.encoder)
	f.crashPoints = w.dest.CrashPoints
	if err := w.register(f); err != nil {
		return nil, storageError("create", w.ID(), name+fileSuffix, err)
	}
	if err := f.create(ctx, w.dest.store); err != nil {
		return nil, err
	}
	return f, nil
}

func (w *Writer) register(f *FileWriter) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case w.ended:
		return errors.New("the backup has ended")
	case !namePattern.MatchString(f.file.Name):
		return errors.New("invalid file name")
	case w.files[f.file.Name] != nil:
		return fs.ErrExist
	case len(w.files) == MaxFiles:
		return fmt.Errorf("a backup can have at most %d files", MaxFiles)
	}
	w.files[f.file.Name] = f
	return nil
}

// Commit completes the backup by writing its manifest. All files must have been closed without
// error. contents is nil or a JSON value of at most MaxContents bytes. If Commit fails, call Abort.
func (w *Writer) Commit(ctx context.Context, contents json.RawMessage) (*Manifest, error) {
	if w.ended {
		return nil, fmt.Errorf("backup %s has already ended", w.ID())
	}
	m := w.manifest
	m.Contents, m.Finished, m.Files = contents, w.now().UTC(), Files{}
	for name, f := range w.files {
		if f.err != nil {
			return nil, f.err
		} else if f.out != nil {
			return nil, fmt.Errorf("file %q of backup %s is still open", name+fileSuffix, m.ID)
		}
		m.Files = append(m.Files, f.file)
	}
	slices.SortFunc(m.Files, func(a, b File) int { return cmp.Compare(a.Name, b.Name) })
	// Prune may have taken a backup that stalled for an abandoned one.
	if err := checkSizes(ctx, w.dest.store, &m); err != nil {
		return nil, err
	}
	data, err := encodeManifest(&m)
	if err != nil {
		return nil, storageError("encode", m.ID, manifestName, err)
	}
	// Decoding applies the reader's limits, so that no backup is reported complete but cannot be read.
	decoded, err := decodeManifest(m.ID, data)
	if err != nil {
		return nil, err
	}
	if err := w.put(ctx, manifestName, data); err != nil {
		return nil, storageError("write", m.ID, manifestName, err)
	}
	// The marker follows the manifest, so a marker without a manifest proves a loss. A crash between them leaves a complete backup.
	if err := w.put(ctx, finishedName, nil); err != nil {
		return nil, storageError("write", m.ID, finishedName, err)
	}
	w.ended = true
	return decoded, nil
}

// Abort closes the open files and removes everything that w has written. It works even if ctx is
// done, and does nothing after a successful Commit. If it fails, Prune removes the rest later.
func (w *Writer) Abort(ctx context.Context) error {
	if w.ended {
		return nil
	}
	for _, f := range w.files {
		_ = f.fail(context.Canceled)
		f.Close()
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortTimeout)
	defer cancel()
	err := w.dest.remove(ctx, w.ID())
	w.ended = err == nil
	return err
}

// FileWriter compresses and stores one file of a backup. It buffers its input, so small writes are
// cheap. It is not safe for concurrent use. After an error, all methods return that error.
type FileWriter struct {
	ctx      context.Context
	discard  context.CancelFunc // makes out.Close discard the file
	id       string
	file     File
	out      io.WriteCloser // nil after Close
	encoder  *zstd.Encoder
	digest   hash.Hash
	checksum blockChecksum
	pending  []byte // input that has not been compressed yet
	block    []byte
	err      error

	crashPoints crashpoint.Hook
}

func newFileWriter(dir, name string, encoder *zstd.Encoder) *FileWriter {
	return &FileWriter{id: dir, file: File{Name: name}, encoder: encoder, digest: sha256.New(), checksum: newBlockChecksum(dir, name)}
}

func (f *FileWriter) create(ctx context.Context, s store) error {
	f.ctx, f.discard = context.WithCancel(ctx)
	out, err := s.Create(f.ctx, f.id, f.file.Name+fileSuffix)
	if err != nil {
		return f.fail(err)
	}
	f.out = out
	return nil
}

// Write implements io.Writer.
func (f *FileWriter) Write(p []byte) (int, error) {
	if f.out == nil && f.err == nil {
		return 0, storageError("write", f.id, f.file.Name+fileSuffix, fs.ErrClosed)
	}
	written := 0
	for f.err == nil && written < len(p) {
		n := min(len(p)-written, blockSize-len(f.pending))
		f.pending = append(f.pending, p[written:written+n]...)
		written += n
		if len(f.pending) == blockSize {
			f.flush()
		}
	}
	return written, f.err
}

// flush stores the pending input as one block.
func (f *FileWriter) flush() {
	if err := f.ctx.Err(); err != nil {
		_ = f.fail(err)
		return
	}
	f.block = f.encoder.EncodeAll(f.pending, append(f.block[:0], make([]byte, blockHeaderSize)...))
	frame := f.block[blockHeaderSize:]
	f.checksum = f.checksum.add(frame)
	putBlockHeader(f.block, len(frame), f.checksum)
	f.digest.Write(f.block)
	f.file.Size += int64(len(f.pending))
	f.file.StoredSize += int64(len(f.block))
	f.pending = f.pending[:0]
	if _, err := f.out.Write(f.block); err != nil {
		_ = f.fail(err)
	}
}

// Close finishes the file and makes it durable. Further calls return the same result.
func (f *FileWriter) Close() error {
	if f.out == nil {
		return f.err
	}
	if f.err == nil && len(f.pending) > 0 {
		f.flush()
	}
	f.crashPoints.BeforeStep(crashpoint.Backup, "CloseFile")
	defer f.crashPoints.AfterStep(crashpoint.Backup, "CloseFile")
	if err := f.out.Close(); err != nil {
		_ = f.fail(err)
	}
	f.discard()
	f.file.SHA256 = hex.EncodeToString(f.digest.Sum(nil))
	f.out, f.pending, f.block = nil, nil, nil
	return f.err
}

// fail records the file's first error and returns it.
func (f *FileWriter) fail(err error) error {
	if f.err == nil {
		f.err = storageError("write", f.id, f.file.Name+fileSuffix, err)
		f.discard()
	}
	return f.err
}
