package state

import (
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/writes"
)

// Scan implements writes.Store. The write buffer must have been flushed. To roll back changes made during the scan,
// call x.discardBuffer and not x.undo, because the old rows of the changed objects point into the iterator's memory.
func (x *applyContext) Scan(s command.Span, each func(*writes.BufferedObject, int) (bool, error)) error {
	return x.scanStored(x.batch.NewIterator, s, x.m.hidden, false, each)
}

// scanInPieces is like Scan but includes hidden objects. It is meant for callers that write heavily to other keys
// during the scan; see storage.Batch.NewScan.
func (x *applyContext) scanInPieces(s command.Span, each func(*writes.BufferedObject, int) (bool, error)) error {
	var rest []byte
	open := func(lower, upper []byte) (it *storage.Iterator, err error) {
		it, rest, err = x.batch.NewScan(lower, upper)
		return it, err
	}
	for more := true; ; s.Start = object.ID(rest[1:]) {
		err := x.scanStored(open, s, nil, false, func(c *writes.BufferedObject, size int) (_ bool, err error) {
			more, err = each(c, size)
			return more, err
		})
		if err != nil || !more || rest == nil {
			return err
		}
	}
}

// scanStored passes the stored objects in s to the callback, except those in the given hidden spans. It scans
// backwards if reverse is true.
func (x *applyContext) scanStored(open func(lower, upper []byte) (*storage.Iterator, error), s command.Span, hidden objects.HiddenSpans, reverse bool,
	each func(*writes.BufferedObject, int) (bool, error)) (err error) {
	it, err := open(objects.AppendKey(nil, s.Start), objects.AppendKey(nil, s.End))
	if err != nil {
		return writes.StorageError(err)
	}
	defer func() {
		if closeErr := it.Close(); err == nil {
			err = writes.StorageError(closeErr)
		}
	}()
	first, next := it.First, it.Next
	if reverse {
		first, next = it.Last, it.Prev
	}
	for ok := first(); ok && (len(hidden) == 0 || hidden.Skip(it, reverse)); ok = next() {
		value := it.Value()
		r, err := objects.Decode(value)
		if err != nil {
			if it.Err() != nil {
				err = it.Err()
			}
			return writes.StorageError(err)
		}
		c := &writes.BufferedObject{ID: object.ID(it.Key()[1:]), Present: true, Record: r}
		more, err := each(c, len(value))
		if err != nil || !more {
			return err
		}
		if c.Dirty {
			_, c.Cached = x.m.Cache.GetUncommitted(c.ID)
			x.objects[c.ID] = c
		}
	}
	return writes.StorageError(it.Err())
}
