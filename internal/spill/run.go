package spill

import (
	"context"
	"encoding/binary"
	"errors"

	"github.com/ssmr/ssmr/internal/turns"
)

// BufferBytes is the size of a buffer: each run has one while it is written, and each of its readers.
const BufferBytes = 32 << 10

// Run is a sequence of records. Its readers may read while it is appended to.
type Run struct {
	space   *Space
	blocks  []int64
	tail    []byte // the last block, where it is not written
	counted bool   // tail is counted as held
	size    int64
}

// Run begins one that is empty.
func (s *Space) Run() *Run { return &Run{space: s} }

// Size is how many bytes the run has, and where its next record will begin.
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
		r.space.held.Count(BufferBytes)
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

// Finish lets go of the buffer: nothing more is appended.
func (r *Run) Finish() error {
	if len(r.tail) > 0 {
		if err := r.flush(); err != nil {
			return err
		}
	}
	r.drop()
	return nil
}

// dropBuffer counts that a buffer is gone.
func (s *Space) dropBuffer() {
	_ = s.held.Add(context.Background(), -BufferBytes) // what is given back is not refused
}

func (r *Run) drop() {
	r.tail = nil
	if r.counted {
		r.counted = false
		r.space.dropBuffer()
	}
}

// Release gives the run's blocks to others. Its readers are not used any more.
func (r *Run) Release() {
	r.drop()
	if r.space.file != nil {
		r.space.free = append(r.space.free, r.blocks...)
	}
	r.blocks, r.size = nil, 0
}

// Reader reads a run's records in their order.
type Reader struct {
	run    *Run
	at     int64
	loaded int // one more than the place among the run's blocks of what block has
	block  []byte
	record []byte
}

// Reader begins with the first record. It is to be closed.
func (r *Run) Reader() *Reader {
	r.space.held.Count(BufferBytes)
	return &Reader{run: r}
}

// MoveTo goes on with the record that began at this size of the run.
func (r *Reader) MoveTo(at int64) { r.at = at }

// At is where the next record begins.
func (r *Reader) At() int64 { return r.at }

// Next returns the next record, which is valid until the next call; false behind the last one
// that there is so far.
func (r *Reader) Next() ([]byte, bool, error) {
	if cap(r.record) > BufferBytes { // many readers may be open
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
	if n > 0 && size <= uint64(len(rest)-n) { // as nearly always
		r.at += int64(n) + int64(size)
		return rest[n : n+int(size)], true, nil
	}
	if size, err = binary.ReadUvarint(byteReader{r}); err != nil {
		return nil, false, err
	}
	if size > uint64(r.run.size-r.at) {
		return nil, false, failed("read", errors.New("it has changed"))
	}
	part, err := r.part(int(size))
	if err != nil || len(part) == int(size) {
		return part, err == nil, err
	}
	if r.record, err = turns.Grow(r.run.space, r.record[:0], int(size)); err != nil {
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

// part returns up to so many bytes, as far as they are in one block.
func (r *Reader) part(most int) ([]byte, error) {
	if most == 0 {
		return nil, nil
	}
	rest, err := r.rest()
	part := rest[:min(len(rest), most)]
	r.at += int64(len(part))
	return part, err
}

// rest is what the current block still has; the run has not ended.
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
	if _, err := r.run.space.file.ReadAt(block, r.run.blocks[number]*BufferBytes); err != nil {
		return failed("read", err)
	}
	r.loaded = number + 1
	return nil
}

// Close lets go of the buffer. It may be called again.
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
