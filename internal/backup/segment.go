package backup

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/ssmr/ssmr/internal/hlc"
)

// Segment holds the changes of an archive whose timestamps are after From and not after Until. It exists once its Rows file
// does. Segments may overlap.
type Segment struct {
	Archive string
	Interval
	// Sizes has the stored size of each Part, or 0 if it is absent.
	Sizes [2]int64
}

// Part is one of the files of a segment.
type Part int

// The parts. Schema exists only if the catalog has changed, so that a reader finds those changes without opening every segment.
const (
	Rows Part = iota
	Schema
)

const (
	segmentTimeLayout = "20060102-150405.000000000"
	schemaSuffix      = ".schema"

	// A reader fetches small files ahead, because the latency of S3 would otherwise dominate. Their bytes and a copy of them
	// take the place of the part of a larger file.
	prefetchFiles = 32
	prefetchBytes = 4 << 20
)

func (s *Segment) dir() string { return archiveDir(s.Archive, s.Until) }

// name returns the name of a part without fileSuffix.
func (s *Segment) name(p Part) string {
	name := s.From.Time().Format(segmentTimeLayout) + "_" + s.Until.Time().Format(segmentTimeLayout)
	if p == Schema {
		name += schemaSuffix
	}
	return name
}

// parseSegmentName is the inverse of Segment.name, with fileSuffix. ok is false for any other file.
func parseSegmentName(archive, dir, file string) (s Segment, p Part, ok bool) {
	name, isSchema := strings.CutSuffix(strings.TrimSuffix(file, fileSuffix), schemaSuffix)
	if isSchema {
		p = Schema
	}
	first, last, _ := strings.Cut(name, "_")
	from, err1 := time.Parse(segmentTimeLayout, first)
	until, err2 := time.Parse(segmentTimeLayout, last)
	s = Segment{Archive: archive, Interval: Interval{hlc.At(from), hlc.At(until)}}
	return s, p, err1 == nil && err2 == nil && s.From < s.Until && s.dir() == dir && s.name(p)+fileSuffix == file
}

// Damaged returns an ErrDamaged for a part whose contents are invalid.
func (s *Segment) Damaged(p Part, reason string, args ...any) error {
	return damagedError(s.dir(), s.name(p)+fileSuffix, reason, args...)
}

// endMarker returns the last bytes of a segment's file, which has no manifest: a block header without a frame. Its checksum also
// says whether the segment has a Schema part.
func endMarker(c blockChecksum, hasSchema bool) []byte {
	marker := make([]byte, blockHeaderSize)
	putBlockHeader(marker, 0, c.add(fmt.Append(nil, hasSchema)))
	return marker
}

// SegmentWriter writes the segments of an archive, one at a time. It is not safe for concurrent use.
type SegmentWriter struct {
	dest    *Destination
	encoder *zstd.Encoder
	segment Segment
	files   [2]*FileWriter
	ends    map[string]hlc.Timestamp // as returned by recordedEnds; nil before the first Commit
}

// NewSegmentWriter returns a writer for the archive with the given ID. The caller must call Abort at the end.
func (d *Destination) NewSegmentWriter(archive string) (*SegmentWriter, error) {
	encoder, err := newEncoder()
	return &SegmentWriter{dest: d, encoder: encoder, segment: Segment{Archive: archive}}, err
}

// Begin starts a segment, and discards an unfinished one. It does not access the storage.
func (w *SegmentWriter) Begin(changes Interval) {
	w.Abort()
	w.segment.Interval = changes
}

// Has reports whether Write has been called for a part of the current segment.
func (w *SegmentWriter) Has(p Part) bool { return w.files[p] != nil }

// Memory returns the bytes that a part may use after more bytes have been written to it. That is at most FileMemory.
func (w *SegmentWriter) Memory(p Part, more int) int64 {
	size := int64(more)
	if f := w.files[p]; f != nil {
		size += f.file.Size + int64(len(f.pending))
	}
	if size < blockSize/4 {
		return FileMemory / 4
	}
	return FileMemory
}

// Write appends to a part. The context of the first call for that part applies until Commit.
func (w *SegmentWriter) Write(ctx context.Context, p Part, data []byte) error {
	if w.files[p] == nil {
		w.files[p] = newFileWriter(w.segment.dir(), w.segment.name(p), w.encoder)
		if err := w.files[p].create(ctx, w.dest.store); err != nil {
			return err
		}
	}
	_, err := w.files[p].Write(data)
	return err
}

// Commit makes the segment durable, and records that the archive has reached its end.
func (w *SegmentWriter) Commit(ctx context.Context) error {
	defer w.Abort()
	if err := w.Write(ctx, Rows, nil); err != nil {
		return err
	}
	for _, p := range []Part{Schema, Rows} {
		f := w.files[p]
		if f == nil {
			continue
		}
		if f.err == nil && len(f.pending) > 0 {
			f.flush()
		}
		if f.err == nil {
			if _, err := f.out.Write(endMarker(f.checksum, w.Has(Schema))); err != nil {
				_ = f.fail(err)
			}
		}
		if err := f.Close(); err != nil {
			return err
		}
	}
	return w.recordEnd(ctx)
}

// Abort discards the current segment, unless it is committed.
func (w *SegmentWriter) Abort() {
	for p, f := range w.files {
		if w.files[p] = nil; f != nil {
			_ = f.fail(context.Canceled)
			f.Close()
		}
	}
}

// fetchedFile is the result of a prefetch. data is nil if the file is too large for one.
type fetchedFile struct {
	data []byte
	err  error
}

// ReadSegments passes the decompressed part p of each segment that has one to use, in order. The reader returns io.EOF only if
// the whole file is intact. ReadSegments needs FileMemory.
func (d *Destination) ReadSegments(ctx context.Context, list []Segment, p Part, use func(*Segment, io.Reader) error) error {
	decoder, err := newDecoder()
	if err != nil {
		return err
	}
	var fetchers sync.WaitGroup
	defer fetchers.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var wanted []*Segment
	for i := range list {
		if p == Rows || list[i].Sizes[p] > 0 {
			wanted = append(wanted, &list[i])
		}
	}
	var ahead []chan fetchedFile
	var aheadBytes int64
	for i, s := range wanted {
		for len(ahead) < prefetchFiles && i+len(ahead) < len(wanted) {
			next, result := wanted[i+len(ahead)], make(chan fetchedFile, 1)
			if len(ahead) > 0 && aheadBytes+next.Sizes[p] > prefetchBytes {
				break
			}
			fetchers.Go(func() { result <- d.prefetch(ctx, next, p) })
			ahead, aheadBytes = append(ahead, result), aheadBytes+next.Sizes[p]
		}
		fetched := <-ahead[0]
		ahead, aheadBytes = ahead[1:], aheadBytes-s.Sizes[p]
		f := &fileReader{
			ctx: ctx, id: s.dir(), decoder: decoder, digest: sha256.New(), checksum: newBlockChecksum(s.dir(), s.name(p)), segment: s,
			want: File{Name: s.name(p), Size: maxFileSize, StoredSize: max(s.Sizes[p]-blockHeaderSize, 0)},
		}
		if f.in, err = io.NopCloser(bytes.NewReader(fetched.data)), fetched.err; fetched.data == nil && err == nil {
			f.in, err = d.store.Open(ctx, s.dir(), s.name(p)+fileSuffix)
		}
		if err != nil {
			return f.readError(err)
		}
		err = use(s, f)
		if f.Close(); err != nil {
			return err
		}
	}
	return nil
}

func (d *Destination) prefetch(ctx context.Context, s *Segment, p Part) fetchedFile {
	if s.Sizes[p] > prefetchBytes {
		return fetchedFile{}
	}
	in, err := d.store.Open(ctx, s.dir(), s.name(p)+fileSuffix)
	if err != nil {
		return fetchedFile{err: err}
	}
	defer in.Close()
	data := make([]byte, s.Sizes[p])
	_, err = io.ReadFull(in, data)
	return fetchedFile{data, err}
}

// checkEndMarker is checkEnd for the file of a segment.
func (f *fileReader) checkEndMarker() error {
	marker, hasSchema := make([]byte, blockHeaderSize), f.segment.Sizes[Schema] > 0
	switch _, err := io.ReadFull(f.in, marker); {
	case err != nil && err != io.EOF && err != io.ErrUnexpectedEOF:
		return f.readError(err)
	case bytes.Equal(marker, endMarker(f.checksum, hasSchema)):
		return io.EOF
	case !hasSchema && bytes.Equal(marker, endMarker(f.checksum, true)):
		return f.segment.Damaged(Schema, "it is missing")
	}
	return f.damaged("it is truncated, or its last bytes are wrong")
}

// VerifySegments reads and decompresses all files of the segments, and returns the first error. It calls progress with the stored
// size of each file that it has read.
func (d *Destination) VerifySegments(ctx context.Context, list []Segment, progress func(bytes int64)) error {
	for _, p := range []Part{Schema, Rows} {
		err := d.ReadSegments(ctx, list, p, func(s *Segment, in io.Reader) error {
			_, err := io.Copy(io.Discard, in)
			progress(s.Sizes[p])
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// removeSegment deletes the Rows part first, so that an interruption leaves no damaged segment.
func (d *Destination) removeSegment(ctx context.Context, s *Segment) error {
	err := d.store.Remove(ctx, s.dir(), s.name(Rows)+fileSuffix)
	if err == nil && s.Sizes[Schema] > 0 {
		err = d.store.Remove(ctx, s.dir(), s.name(Schema)+fileSuffix)
	}
	return err
}

func compareSegments(a, b Segment) int {
	return cmp.Or(cmp.Compare(a.From, b.From), cmp.Compare(a.Until, b.Until))
}
