package state

import (
	"bytes"
	"errors"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// changeStreams holds the streams of the databases. A stream exists while it has records, or a floor above the shared one.
type changeStreams struct {
	byDatabase map[object.OID]*stored.ChangeStream
	bytes      int64 // including the shared stream
}

func (m *Machine) loadChangeLog(r storage.Reader) (err error) {
	if m.changeLog, err = stored.ReadChangeLog(r); err != nil {
		return err
	}
	m.changeStreams = changeStreams{make(map[object.OID]*stored.ChangeStream), m.changeLog.Bytes()}
	list, err := stored.ReadChangeStreams(r, 0)
	for _, s := range list {
		m.changeStreams.byDatabase[s.Database] = &s
		m.changeStreams.bytes += s.Bytes()
	}
	return err
}

// allStreams returns the streams in the same order on all replicas. The shared one is the last.
func (m *Machine) allStreams() (list []*stored.ChangeStream) {
	for _, database := range slices.Sorted(maps.Keys(m.changeStreams.byDatabase)) {
		list = append(list, m.changeStreams.byDatabase[database])
	}
	return append(list, &m.changeLog.ChangeStream)
}

// streamOf returns the stream for the records of an object, and creates it if necessary.
func (x *applyContext) streamOf(id object.ID) *stored.ChangeStream {
	var database object.OID
	if id.Table() == catalog.MessageTableID {
		database = catalog.MessageDatabase(id)
	} else if t := x.m.live.Tables.Get(id.Table()); t != nil {
		database = t.Desc.Database
	}
	if !x.m.changeLog.ByDatabase || database == 0 {
		return &x.m.changeLog.ChangeStream
	}
	s := x.m.changeStreams.byDatabase[database]
	if s == nil {
		s = &stored.ChangeStream{Database: database}
		x.m.changeStreams.byDatabase[s.Database] = s
	}
	return s
}

// touchStream makes saveChangeLog store the state of a stream.
func (x *applyContext) touchStream(s *stored.ChangeStream) {
	if _, touched := x.changeBytes[s.Database]; !touched {
		x.changeBytes[s.Database] = 0
	}
}

// saveChangeLog stores the state of the streams that the log entry has changed.
func (x *applyContext) saveChangeLog() {
	l := &x.m.changeLog
	for database := range x.changeBytes { // the keys differ, so the order does not matter
		x.key = stored.AppendChangeStreamKey(x.key[:0], database)
		switch s := x.m.changeStreams.byDatabase[database]; {
		case database == 0:
			x.value = l.Append(x.value[:0])
			x.batch.Set([]byte{stored.PrefixChangeLog}, x.value)
			x.m.capturing.Store(l.Capturing())
		case s.Bytes() == 0 && s.Floor <= l.Floor:
			delete(x.m.changeStreams.byDatabase, database)
			x.batch.Delete(x.key)
		default:
			x.value = stored.AppendChangeStream(x.value[:0], s)
			x.batch.Set(x.key, x.value)
		}
	}
	clear(x.changeBytes)
}

// discardChanges deletes all records, and raises the floor above them. Every reader that still needs one of them fails.
func (x *applyContext) discardChanges() {
	for _, s := range x.m.allStreams() {
		x.emptyStream(s)
	}
}

// discardStream is like discardChanges, but spares the readers that do not need the stream.
func (x *applyContext) discardStream(s *stored.ChangeStream) {
	if s.Database == 0 {
		x.discardChanges()
	} else {
		x.emptyStream(s)
	}
}

func (x *applyContext) emptyStream(s *stored.ChangeStream) {
	if s.Bytes() > 0 {
		prefix := s.AppendPrefix(nil)
		x.batch.DeleteRange(prefix, stored.KeyEnd(prefix))
	}
	x.advanceStream(s, x.clock.Last(), s.End)
}

// advanceStream notes that the records up to floor, which end at the offset start, are deleted.
func (x *applyContext) advanceStream(s *stored.ChangeStream, floor hlc.Timestamp, start int64) {
	x.m.changeStreams.bytes -= start - s.Start
	s.Floor, s.Start = floor, start
	s.EntryTooLarge = false
	x.touchStream(s)
}

// trimChanges raises the floors, and deletes the records up to them.
func (x *applyContext) trimChanges(b *command.RetainChanges) error {
	if !x.m.changeLog.Capturing() {
		return nil
	}
	floors := make(map[object.OID]hlc.Timestamp, len(b.Databases))
	for _, d := range b.Databases {
		floors[d.Database] = d.Floor
	}
	for _, s := range x.m.allStreams() {
		if err := x.trimStream(s, min(max(b.After, floors[s.Database]), hlc.Max)); err != nil {
			return err
		}
	}
	return nil
}

func (x *applyContext) trimStream(s *stored.ChangeStream, floor hlc.Timestamp) error {
	if floor <= s.Floor {
		return nil
	}
	start := s.End
	if s.Bytes() != 0 {
		prefix, kept := s.AppendPrefix(nil), s.AppendKey(nil, floor+hlc.Tick, "")
		err := stored.ScanRange(x.batch, kept, stored.KeyEnd(prefix), func(key, value []byte) (err error) {
			if _, start, err = stored.DecodeChange(key, value); err != nil {
				return err
			}
			return errBudgetExhausted
		})
		if err != nil && !errors.Is(err, errBudgetExhausted) {
			return err
		}
		x.batch.DeleteRange(prefix, kept)
	}
	x.advanceStream(s, floor, start)
	return nil
}

// streamCursor is the position of a request in one stream.
type streamCursor struct {
	*storage.Iterator
	prefixBytes int
}

func (c streamCursor) compare(other streamCursor) int {
	return bytes.Compare(c.Key()[c.prefixBytes:], other.Key()[other.prefixBytes:])
}

// readChangePage merges the requested records of the streams into page.
func readChangePage(r storage.Reader, streams []stored.ChangeStream, q *command.ChangeRequest, page *command.ChangePage) (err error) {
	var opened, pending []streamCursor // pending is sorted by the next record
	defer func() {
		for _, c := range opened {
			err = errors.Join(err, c.Err(), c.Close())
		}
	}()
	for _, s := range streams {
		lower, upper := requestedChanges(&s, q, page.Resolved)
		if s.Bytes() == 0 || bytes.Compare(lower, upper) >= 0 {
			continue
		}
		it, err := r.NewIterator(lower, upper)
		if err != nil {
			return err
		}
		c := streamCursor{it, len(s.AppendPrefix(nil))}
		opened = append(opened, c)
		if c.First() {
			pending = append(pending, c)
		}
	}
	slices.SortFunc(pending, streamCursor.compare)
	for left := min(q.MaxBytes, maxChangePageBytes); left > 0 && len(pending) > 0; {
		c := pending[0]
		value := slices.Clone(c.Value())
		left -= len(c.Key()) + len(value)
		change, _, err := stored.DecodeChange(c.Key(), value)
		if err != nil {
			return err
		}
		page.Changes = append(page.Changes, change)
		pending = slices.Delete(pending, 0, 1)
		if c.Next() {
			at, _ := slices.BinarySearchFunc(pending, c, streamCursor.compare)
			pending = slices.Insert(pending, at, c)
		}
	}
	page.More = len(pending) > 0
	return nil
}

// requestedChanges returns the key range that a request reads in a stream.
func requestedChanges(s *stored.ChangeStream, q *command.ChangeRequest, resolved hlc.Timestamp) (lower, upper []byte) {
	lower, upper = s.AppendKey(nil, q.After+hlc.Tick, ""), s.AppendKey(nil, resolved+hlc.Tick, "")
	if q.AfterID != "" {
		lower = append(s.AppendKey(nil, q.After, q.AfterID), 0)
	}
	if q.Unresolved {
		upper = stored.KeyEnd(s.AppendPrefix(nil))
	}
	return lower, upper
}
