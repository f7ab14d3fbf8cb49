package spill

import (
	"context"
	"encoding/binary"
	"errors"

	"github.com/ssmr/ssmr/internal/resource/timeslice"
)

// BufferBytes is the size of a block and of an I/O buffer. Each Run has one buffer while it is being written, and
// so does each Reader.
const BufferBytes = 32 << 10

// Run is an append-only sequence of records in a TempFile. It can be read before it is finished.
type Run struct {
	space   *TempFile
	blocks  []int64
	tail    []byte // the last block, if it has not been written to disk
	counted bool   // the buffer is charged to the memory reservation
	size    int64
}

// Run returns a new, empty run.
func (s *TempFile) Run() *Run { return &Run{space: s} }

// Size returns the length of the run in bytes, which is also the offset of the next appended record.
func (r *Run) Size() int64 { return r.size }

// Append adds a record.
func (r *Run) Append(record []byte) error {
	var head [binary.MaxVarintLen64]byte
	if err := r.append(head[:binary.PutUvarint(head[:], uint64(len(record)))]); err != nil {
		return err
	}
	return r.append(record)
}

func (r *Run) append(b []byte) error {
	if !r.counted {
		r.counted = true
		r.space.held.ForceAdd(BufferBytes)
	}
	r.size += int64(len(b))
	for {
		n := min(len(b), BufferBytes-len(r.tail))
		r.tail = append(r.tail, b[:n]...)
		if b = b[n:]; len(b) == 0 {
			return nil
		}
		if err := r.flush(); err != nil {
			return err
		}
	}
}

func (r *Run) flush() error {
	at, err := r.space.write(r.tail)
	if err == nil {
		r.blocks, r.tail = append(r.blocks, at), r.tail[:0]
	}
	return err
}

// Truncate shortens an unfinished run to a size that Size has returned. It also repairs a run after a failed Append. The
// run's readers must not be used afterwards.
func (r *Run) Truncate(size int64) error {
	if kept := int(size / BufferBytes); kept < len(r.blocks) {
		tail := make([]byte, BufferBytes)
		if err := r.space.read(tail, r.blocks[kept]); err != nil {
			return err
		}
		r.space.free = append(r.space.free, r.blocks[kept:]...)
		r.blocks, r.tail = r.blocks[:kept], tail
	}
	r.tail, r.size = r.tail[:size-int64(len(r.blocks))*BufferBytes], size
	return nil
}

// Finish flushes and releases the write buffer. No more records may be appended afterwards.
func (r *Run) Finish() error {
	if len(r.tail) > 0 {
		if err := r.flush(); err != nil {
			return err
		}
	}
	r.drop()
	return nil
}

// dropBuffer subtracts one buffer from the memory reservation.
func (s *TempFile) dropBuffer() {
	_ = s.held.Add(context.Background(), -BufferBytes) // releasing memory cannot fail
}

func (r *Run) drop() {
	r.tail = nil
	if r.counted {
		r.counted = false
		r.space.dropBuffer()
	}
}

// Release frees the run's blocks for reuse by other runs. Its readers must not be used afterwards.
func (r *Run) Release() {
	r.drop()
	if r.space.file != nil {
		r.space.free = append(r.space.free, r.blocks...)
	}
	r.blocks, r.size = nil, 0
}

// Reader reads the records of a run in order.
type Reader struct {
	run    *Run
	at     int64
	loaded int // 1 + the index in run.blocks of the buffered block; 0 for none
	block  []byte
	record []byte
}

// Reader returns a reader that starts at the first record. The caller must close it.
func (r *Run) Reader() *Reader {
	r.space.held.ForceAdd(BufferBytes)
	return &Reader{run: r}
}

// MoveTo positions the reader at the record with the given offset, as returned by Run.Size or At.
func (r *Reader) MoveTo(at int64) { r.at = at }

// At returns the offset of the next record.
func (r *Reader) At() int64 { return r.at }

// Next returns the next record, which is valid until the following call. It returns false if all records appended
// so far have been read.
func (r *Reader) Next() ([]byte, bool, error) {
	if cap(r.record) > BufferBytes { // free a large buffer, because many readers may be open
		r.record = nil
	}
	if r.at == r.run.size {
		return nil, false, nil
	}
	rest, err := r.rest()
	if err != nil {
		return nil, false, err
	}
	size, n := binary.Uvarint(rest)
	if n > 0 && size <= uint64(len(rest)-n) { // fast path: the record lies within this block
		r.at += int64(n) + int64(size)
		return rest[n : n+int(size)], true, nil
	}
	if size, err = binary.ReadUvarint(byteReader{r}); err != nil {
		return nil, false, err
	}
	if size > uint64(r.run.size-r.at) {
		return nil, false, fileError("read", errors.New("record length is corrupt"))
	}
	part, err := r.part(int(size))
	if err != nil || len(part) == int(size) {
		return part, err == nil, err
	}
	if r.record, err = timeslice.Grow(r.run.space, r.record[:0], int(size)); err != nil {
		return nil, false, err
	}
	r.record = append(r.record, part...)
	for len(r.record) < int(size) {
		if part, err = r.part(int(size) - len(r.record)); err != nil {
			return nil, false, err
		}
		r.record = append(r.record, part...)
	}
	return r.record, true, nil
}

// part reads the requested number of bytes, or fewer if it reaches the end of the current block.
func (r *Reader) part(maxBytes int) ([]byte, error) {
	if maxBytes == 0 {
		return nil, nil
	}
	rest, err := r.rest()
	part := rest[:min(len(rest), maxBytes)]
	r.at += int64(len(part))
	return part, err
}

// rest returns the unread bytes of the current block. The reader must not be at the end of the run.
func (r *Reader) rest() ([]byte, error) {
	number, from := int(r.at/BufferBytes), int(r.at%BufferBytes)
	if number == len(r.run.blocks) {
		return r.run.tail[from:], nil
	}
	if err := r.load(number); err != nil {
		return nil, err
	}
	return r.block[from:min(BufferBytes, r.run.size-int64(number)*BufferBytes)], nil
}

func (r *Reader) load(number int) error {
	if r.loaded == number+1 {
		return nil
	}
	if err := r.run.space.Err(); err != nil {
		return err
	}
	if r.block == nil {
		r.block = make([]byte, BufferBytes)
	}
	r.loaded = 0
	block := r.block[:min(BufferBytes, r.run.size-int64(number)*BufferBytes)]
	if err := r.run.space.read(block, r.run.blocks[number]); err != nil {
		return err
	}
	r.loaded = number + 1
	return nil
}

// Close releases the read buffer. It is idempotent.
func (r *Reader) Close() {
	if r.run != nil {
		r.run.space.dropBuffer()
		r.run, r.block, r.record = nil, nil, nil
	}
}

// byteReader reads a run byte by byte.
type byteReader struct{ *Reader }

// ReadByte implements io.ByteReader.
func (r byteReader) ReadByte() (byte, error) {
	b, err := r.part(1)
	if err != nil {
		return 0, err
	}
	return b[0], nil
}
