package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"regexp"
	"slices"
	"time"
)

// piecedStore stores a file that is too large for one object of S3 in pieces: NAME, NAME.piece2, NAME.piece3 and so on. Each
// piece but the last has exactly pieceSize bytes. Remove leaves the later pieces to RemoveDir.
type piecedStore struct {
	store
	pieceSize int64
	// unlimited means that the store writes a file of any size in one piece. It still reads the pieces of a backup that was
	// copied from a bucket.
	unlimited bool
}

var piecePattern = regexp.MustCompile(`^(.+)\.piece[0-9]+$`)

// pieceName returns the name of a file's nth piece, starting at 1.
func pieceName(name string, n int) string {
	if n == 1 {
		return name
	}
	return fmt.Sprintf("%s.piece%d", name, n)
}

// Files lists the pieces of a file as one. It lists those of an unfinished file under their own names.
func (s piecedStore) Files(ctx context.Context, dir string) ([]fs.FileInfo, error) {
	files, err := s.store.Files(ctx, dir)
	positions := make(map[string]int, len(files))
	for i, f := range files {
		positions[f.Name()] = i
	}
	for i, f := range files {
		if match := piecePattern.FindStringSubmatch(f.Name()); match != nil && !piecePattern.MatchString(match[1]) {
			if first, ok := positions[match[1]]; ok {
				files[first] = extendedInfo{files[first], f}
				files[i] = nil
			}
		}
	}
	return slices.DeleteFunc(files, func(f fs.FileInfo) bool { return f == nil }), err
}

// extendedInfo describes a file together with one more piece.
type extendedInfo struct {
	fs.FileInfo
	piece fs.FileInfo
}

func (i extendedInfo) Size() int64 { return i.FileInfo.Size() + i.piece.Size() }

func (i extendedInfo) ModTime() time.Time {
	return slices.MaxFunc([]time.Time{i.FileInfo.ModTime(), i.piece.ModTime()}, time.Time.Compare)
}

func (s piecedStore) Create(ctx context.Context, dir, name string) (io.WriteCloser, error) {
	if s.unlimited {
		return s.store.Create(ctx, dir, name)
	}
	ctx, discard := context.WithCancel(ctx)
	first, err := s.store.Create(ctx, dir, name)
	if err != nil {
		discard()
		return nil, err
	}
	create := func(n int) (io.WriteCloser, error) { return s.store.Create(ctx, dir, pieceName(name, n)) }
	return &pieceWriter{create: create, discard: discard, pieceSize: s.pieceSize, first: first, current: first, number: 1}, nil
}

// pieceWriter closes the first piece last, so that the file appears atomically.
type pieceWriter struct {
	create    func(n int) (io.WriteCloser, error)
	discard   context.CancelFunc
	pieceSize int64

	first, current io.WriteCloser
	number         int   // of the current piece
	written        int64 // to the current piece
}

func (w *pieceWriter) Write(p []byte) (total int, err error) {
	for total < len(p) {
		if w.written == w.pieceSize {
			if err := w.nextPiece(); err != nil {
				return total, err
			}
		}
		n, err := w.current.Write(p[total:][:min(int64(len(p)-total), w.pieceSize-w.written)])
		total += n
		w.written += int64(n)
		if err != nil {
			return total, err
		}
	}
	return total, nil
}

func (w *pieceWriter) nextPiece() error {
	if err := w.closeLaterPiece(); err != nil {
		return err
	}
	next, err := w.create(w.number + 1)
	if err != nil {
		return err
	}
	w.current, w.written = next, 0
	w.number++
	return nil
}

// closeLaterPiece closes the current piece, unless that is the first. If that fails, the file will not appear.
func (w *pieceWriter) closeLaterPiece() error {
	if w.current == w.first {
		return nil
	}
	err := w.current.Close()
	w.current = w.first
	if err != nil {
		w.discard()
	}
	return err
}

func (w *pieceWriter) Close() error {
	defer w.discard()
	err := w.closeLaterPiece()
	return cmp.Or(err, w.first.Close())
}

func (s piecedStore) Open(ctx context.Context, dir, name string) (io.ReadCloser, error) {
	first, err := s.store.Open(ctx, dir, name)
	if err != nil {
		return nil, err
	}
	open := func(n int) (io.ReadCloser, error) { return s.store.Open(ctx, dir, pieceName(name, n)) }
	return &pieceReader{ReadCloser: first, open: open, pieceSize: s.pieceSize, number: 1}, nil
}

// pieceReader ends at a missing piece. The caller notices that the file is too short.
type pieceReader struct {
	io.ReadCloser // the current piece
	open          func(n int) (io.ReadCloser, error)
	pieceSize     int64
	number        int   // of the current piece
	read          int64 // from the current piece
}

func (r *pieceReader) Read(p []byte) (int, error) {
	n, err := r.ReadCloser.Read(p)
	r.read += int64(n)
	if err != io.EOF || r.read != r.pieceSize {
		return n, err
	}
	next, err := r.open(r.number + 1)
	if errors.Is(err, fs.ErrNotExist) {
		return n, io.EOF
	} else if err != nil {
		return n, err
	}
	_ = r.Close()
	r.ReadCloser, r.read = next, 0
	r.number++
	if n > 0 {
		return n, nil
	}
	return r.Read(p)
}
