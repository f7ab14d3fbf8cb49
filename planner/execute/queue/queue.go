package queue

import (
	"context"

	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/resource/spill"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
)

// maxStoreBytes limits the memory of a Store. Queues are read sequentially, so they gain little from more.
const maxStoreBytes = 8 << 20

// Store holds the memory and the temporary file that several queues share.
type Store struct {
	held      memory.Reservation
	file      *spill.TempFile // nil if all items must stay in memory
	available int64           // the memory that further items may use
}

// NewStore returns a store that keeps at most maxBytes of items in memory. If disk is nil, only the account limits them.
func NewStore(account *memory.Account, disk *spill.Account, maxBytes int64) *Store {
	return &Store{
		held: memory.Reservation{Account: account}, file: disk.NewWriteFile(nil),
		available: inject.Shrink(inject.WorkMem, min(maxBytes, maxStoreBytes), 512),
	}
}

// Close releases the resources of all queues, which must not be changed afterwards. s may be nil.
func (s *Store) Close() {
	if s != nil {
		s.file.Close()
		s.held.Release()
	}
}

// reserve charges the memory of an item. It returns false if the item must go to disk instead.
func (s *Store) reserve(ctx context.Context, bytes int64) (bool, error) {
	if s.file == nil {
		if err := s.held.Add(ctx, bytes); err != nil {
			return false, err
		}
	} else if bytes > s.available || !s.held.TrySpillable(bytes) {
		return false, nil
	}
	s.available -= bytes
	return true, nil
}

// Queue is a sequence of items that grows at its end. Reading does not remove them. A nil Queue is empty, and supports
// all methods except Add.
type Queue[T any] struct {
	store *Store
	codec Codec[T]
	end   Position
	items []T // the leading items

	disk        Encoder // its run has the remaining items, and may have discarded data after end.offset
	bufferBytes int64   // the memory charged for the run
	rewrites    int     // counts the truncations of the run, which invalidate its readers
}

// Position is a place between two items of a queue. The zero value is the start.
type Position struct {
	items         int
	bytes, offset int64 // the size of the preceding items in memory and on disk
}

// New returns an empty queue.
func New[T any](s *Store, c Codec[T]) *Queue[T] { return &Queue[T]{store: s, codec: c} }

// End returns the position after the last item.
func (q *Queue[T]) End() Position {
	if q == nil {
		return Position{}
	}
	return q.end
}

// Len returns the number of items.
func (q *Queue[T]) Len() int { return q.End().items }

// Add appends an item, which must not be modified afterwards. If it fails, the queue is unchanged.
func (q *Queue[T]) Add(ctx context.Context, item T) error {
	if q.disk.run == nil {
		bytes := q.codec.Bytes(item)
		fits, err := q.store.reserve(ctx, bytes)
		if err != nil {
			return err
		}
		if fits {
			q.items, q.end.items, q.end.bytes = append(q.items, item), q.end.items+1, q.end.bytes+bytes
			return nil
		}
		q.disk.run = q.store.file.Run()
	}
	return q.write(ctx, item)
}

func (q *Queue[T]) write(ctx context.Context, item T) error {
	e := &q.disk
	if e.run.Size() > q.end.offset {
		q.rewrites++
		if err := e.run.Truncate(q.end.offset); err != nil {
			return err
		}
	}
	e.ctx, e.err = ctx, nil
	if q.codec.Encode(e, item); e.err != nil {
		return e.err
	}
	q.end.items, q.end.offset = q.end.items+1, e.run.Size()
	if grown := min(q.end.offset, spill.BufferBytes) - q.bufferBytes; grown > 0 {
		q.store.held.ForceAdd(grown)
		q.bufferBytes += grown
	}
	return nil
}

// Truncate removes the items after a position that End has returned.
func (q *Queue[T]) Truncate(to Position) {
	if q == nil {
		return
	}
	freed := q.end.bytes - to.bytes
	if q.end = to; to.items > len(q.items) { // write truncates the run, because that can fail
		return
	}
	clear(q.items[to.items:])
	if q.disk.run != nil {
		q.disk.run.Release()
	}
	q.store.available += freed
	_ = q.store.held.Add(context.Background(), -freed-q.bufferBytes) // releasing memory cannot fail
	q.items, q.disk, q.bufferBytes = q.items[:to.items], Encoder{}, 0
}

// Clear removes all items.
func (q *Queue[T]) Clear() { q.Truncate(Position{}) }

// Each calls visit for each item in order, until it fails.
func (q *Queue[T]) Each(ctx context.Context, visit func(T) error) error {
	r := q.Reader(Position{})
	for {
		item, ok, err := r.Next(ctx)
		if !ok {
			return err
		}
		if err := visit(item); err != nil {
			return err
		}
	}
}

// Reader reads a queue in order. Meanwhile, items may be added, and unread ones may be removed.
type Reader[T any] struct {
	q        *Queue[T]
	at       Position
	disk     *Decoder
	rewrites int
}

// Reader returns a reader that starts at a position. It need not be closed.
func (q *Queue[T]) Reader(from Position) Reader[T] { return Reader[T]{q: q, at: from} }

// Next returns the next item, which stays valid and must not be modified. It returns false at the end and after an error.
func (r *Reader[T]) Next(ctx context.Context) (item T, ok bool, err error) {
	q := r.q
	switch {
	case r.at.items >= q.Len():
		return item, false, nil
	case ctx.Err() != nil:
		return item, false, context.Cause(ctx)
	case r.at.items < len(q.items):
		r.at.items++
		return q.items[r.at.items-1], true, nil
	case r.disk == nil || r.rewrites != q.rewrites:
		r.disk, r.rewrites = &Decoder{reader: q.disk.run.Reader()}, q.rewrites
		r.disk.reader.MoveTo(r.at.offset)
	}
	r.disk.ctx = ctx
	item = q.codec.Decode(r.disk)
	r.at.items, r.at.offset = r.at.items+1, r.disk.reader.At()
	return item, r.disk.err == nil, r.disk.err
}
