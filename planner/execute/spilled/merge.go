package spilled

import (
	"container/heap"
	"context"
	"encoding/binary"
	"errors"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/spill"
)

// A batch ends as soon as it reaches either of these limits.
const (
	batchRows  = 4096
	batchBytes = 1 << 20
)

// Each merges the rows of all sets in ascending id order, and calls the use callback for each batch. The callback
// may modify the slice and retain the rows in it.
func Each(ctx context.Context, sets []*Rows, use func([]Row) error) error {
	var runs []*sortedRun
	for _, s := range sets {
		runs = append(runs, s.runs...)
	}
	return merge(ctx, runs, use)
}

func merge(ctx context.Context, runs []*sortedRun, use func([]Row) error) error {
	var inputs mergeHeap
	for _, r := range runs {
		in := &mergeInput{reader: r.Reader()}
		defer in.reader.Close()
		if ok, err := in.advance(); err != nil {
			return err
		} else if ok {
			inputs = append(inputs, in)
		}
	}
	heap.Init(&inputs)
	var batch []Row
	for len(inputs) > 0 {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		var err error
		if batch, err = inputs.take(batch[:0]); err != nil {
			return err
		}
		if err := use(batch); err != nil {
			return err
		}
	}
	return nil
}

// mergeInput is a run that is being read.
type mergeInput struct {
	reader *spill.Reader
	next   Row // id and location only; the row is the reader's next record
}

var errDamaged = errors.New("spilled: temporary file is corrupt")

// advance reads the next id and location. It returns false at the end of the run.
func (in *mergeInput) advance() (bool, error) {
	at, id, ok, err := readHead(in.reader)
	in.next = Row{ID: object.ID(id), At: at}
	return ok, err
}

// readHead reads the first record of a row. The id is valid until the next read. ok is false at the end of the run.
func readHead(reader *spill.Reader) (at object.Location, id []byte, ok bool, err error) {
	head, ok, err := reader.Next()
	if !ok {
		return at, nil, false, err
	}
	partition, n := binary.Uvarint(head)
	version, m := binary.Uvarint(head[max(n, 0):])
	if n <= 0 || m <= 0 {
		return at, nil, false, errDamaged
	}
	return object.Location{Partition: object.PartitionID(partition), Version: object.LocationVersion(version)}, head[n+m:], true, nil
}

// readData reads the second record of a row.
func readData(reader *spill.Reader) ([]byte, error) {
	row, ok, err := reader.Next()
	if err == nil && !ok {
		err = errDamaged
	}
	return row, err
}

// mergeHeap is a min-heap of inputs, ordered by their next id.
type mergeHeap []*mergeInput

// take removes the next batch of rows from the inputs and appends it to batch.
func (h *mergeHeap) take(batch []Row) ([]Row, error) {
	var buf []byte
	for bytes := 0; len(*h) > 0 && len(batch) < batchRows && bytes < batchBytes; {
		in := (*h)[0]
		row, err := readData(in.reader)
		if err != nil {
			return nil, err
		}
		if len(row) > cap(buf)-len(buf) {
			buf = make([]byte, 0, max(len(row), spill.BufferBytes))
		}
		buf = append(buf, row...)
		in.next.Row = buf[len(buf)-len(row) : len(buf) : len(buf)]
		batch, bytes = append(batch, in.next), bytes+len(in.next.ID)+len(row)
		in.next.Row = nil
		switch ok, err := in.advance(); {
		case err != nil:
			return nil, err
		case ok:
			heap.Fix(h, 0)
		default:
			heap.Pop(h)
		}
	}
	return batch, nil
}

func (h mergeHeap) Len() int           { return len(h) }
func (h mergeHeap) Less(i, j int) bool { return h[i].next.ID < h[j].next.ID }
func (h mergeHeap) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }

// Push and Pop implement heap.Interface.
func (h *mergeHeap) Push(x any) { *h = append(*h, x.(*mergeInput)) }

// Pop is part of heap.Interface.
func (h *mergeHeap) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}
