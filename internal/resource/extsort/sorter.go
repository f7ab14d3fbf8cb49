// Package extsort sorts key-value pairs that may not fit into memory, with an external merge sort.
//
//	s := extsort.New(account, disk, 32<<20)
//	defer s.Close()
//	for ... {
//		if !s.Add(key, value) { // the buffer is now full
//			err = s.Spill(ctx)
//		}
//	}
//	err = s.Drain(ctx, func(key, value []byte) error { ... })
//
// Keys are compared as bytes, and duplicates are kept. A caller that manages its own runs can use the two steps, Sort
// and Merge, directly.
package extsort

import (
	"context"
	"encoding/binary"
	"errors"

	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/resource/spill"
)

const (
	// chunkBytes is the unit in which the buffer grows. A sorter always gets one chunk, even if memory is short.
	chunkBytes = 256 << 10
	// firstChunkBytes keeps a sorter cheap that is drained often. The chunks double in size until they reach chunkBytes.
	firstChunkBytes = 1 << 10
	// itemBytes is the memory of an item, including the spare capacity of its slice.
	itemBytes = 24
	// maxRuns limits the runs, because a merge needs a buffer for each.
	maxRuns = 128
)

var errNoDisk = errors.New("extsort: temporary files are disabled")

// Sorter collects pairs and returns them in key order. It is not safe for concurrent use.
type Sorter struct {
	maxBytes int64
	buffer   memory.Reservation // memory of chunks and items
	io       memory.Reservation // memory of the runs' buffers
	file     *spill.TempFile    // nil if the sorter cannot spill

	chunks [][]byte // records; see appendRecord
	items  []item   // a ref has the chunk in its upper half and the offset in its lower half
	used   int64    // bytes of the records and the items
	runs   []*spill.Run
}

// New returns an empty sorter that buffers at most about maxBytes, or less if the account is short of memory. The
// caller must close it. account and disk may be nil.
func New(account *memory.Account, disk *spill.Account, maxBytes int64) *Sorter {
	s := &Sorter{maxBytes: maxBytes, buffer: memory.Reservation{Account: account}, io: memory.Reservation{Account: account}}
	s.file = disk.NewTempFile(&s.io)
	return s
}

func appendRecord(dst, key, value []byte) []byte {
	dst = binary.AppendUvarint(binary.AppendUvarint(dst, uint64(len(key))), uint64(len(value)))
	return append(append(dst, key...), value...)
}

// cutRecord decodes the record at the start of b, and also returns its encoding.
func cutRecord(b []byte) (key, value, record []byte) {
	keyLen, n := binary.Uvarint(b)
	valueLen, m := binary.Uvarint(b[n:])
	keyEnd := n + m + int(keyLen)
	end := keyEnd + int(valueLen)
	return b[n+m : keyEnd], b[keyEnd:end], b[:end]
}

// Add copies a pair into the buffer, and reports whether the buffer has capacity for more. If not, the caller must call
// Spill or Drain.
func (s *Sorter) Add(key, value []byte) (hasCapacity bool) {
	size, last := len(key)+len(value)+2*binary.MaxVarintLen32, len(s.chunks)-1
	if last < 0 || size > cap(s.chunks[last])-len(s.chunks[last]) {
		s.chunks, last = append(s.chunks, make([]byte, 0, max(size, min(chunkBytes, firstChunkBytes+int(s.used))))), last+1
	}
	offset := len(s.chunks[last])
	s.chunks[last] = appendRecord(s.chunks[last], key, value)
	s.items = append(s.items, item{ref: uint64(last)<<32 | uint64(offset)})
	s.used += int64(len(s.chunks[last])-offset) + itemBytes
	switch missing := s.used - s.buffer.Bytes(); {
	case s.used >= s.maxBytes:
		return false
	case missing <= 0 || s.buffer.TrySpillable(missing+chunkBytes):
		return true
	}
	return s.used < chunkBytes
}

func (s *Sorter) record(ref uint64) []byte { return s.chunks[ref>>32][uint32(ref):] }

func (s *Sorter) key(ref uint64) []byte {
	key, _, _ := cutRecord(s.record(ref))
	return key
}

// Spill empties the buffer into a temporary file. If it fails, the sorter still has all pairs, and Drain can return them.
func (s *Sorter) Spill(ctx context.Context) error {
	if s.file == nil {
		return errNoDisk
	}
	var merged []*spill.Run
	if len(s.runs) == maxRuns {
		merged = s.runs
	}
	run := s.file.Run()
	err := s.merge(ctx, merged, func(in *mergeInput) error { return run.Append(in.record) })
	if err == nil {
		err = run.Finish()
	}
	if err != nil {
		run.Release()
		return err
	}
	for _, r := range merged {
		r.Release()
	}
	s.runs = append(s.runs[len(merged):], run)
	s.clearBuffer()
	return nil
}

// Drain passes all pairs to use in key order, and leaves the sorter empty. The arguments are valid only during the call.
func (s *Sorter) Drain(ctx context.Context, use func(key, value []byte) error) error {
	defer s.clear()
	return s.merge(ctx, s.runs, func(in *mergeInput) error { return use(in.key, in.value) })
}

func (s *Sorter) clearBuffer() {
	s.chunks, s.items, s.used = nil, s.items[:0], 0
}

func (s *Sorter) clear() {
	s.clearBuffer()
	for _, r := range s.runs {
		r.Release()
	}
	s.runs = nil
}

// Close releases the memory and the temporary file.
func (s *Sorter) Close() {
	s.clear()
	s.items = nil
	s.file.Close()
	s.buffer.Release()
	s.io.Release()
}

// mergeInput is a sorted sequence of records, and its current record.
type mergeInput struct {
	next               func() (record []byte, ok bool, err error)
	key, value, record []byte
}

// Next implements Input.
func (in *mergeInput) Next() ([]byte, bool, error) {
	b, ok, err := in.next()
	if ok {
		in.key, in.value, in.record = cutRecord(b)
	}
	return in.key, ok, err
}

// merge sorts the buffer, and visits its records and those of the runs in key order.
func (s *Sorter) merge(ctx context.Context, runs []*spill.Run, visit func(*mergeInput) error) error {
	sortItems(s.items, 0, s.key)
	left := s.items
	inputs := []*mergeInput{{next: func() ([]byte, bool, error) {
		if len(left) == 0 {
			return nil, false, nil
		}
		record := s.record(left[0].ref)
		left = left[1:]
		return record, true, nil
	}}}
	for _, r := range runs {
		reader := r.Reader()
		defer reader.Close()
		inputs = append(inputs, &mergeInput{next: reader.Next})
	}
	return Merge(ctx, inputs, visit)
}
