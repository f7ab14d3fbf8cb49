package objects

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/storage"
)

// Iterator visits the objects of a span in ascending or descending key order. It merges the stored objects with the
// view's layers, using memory that is independent of the number of objects.
type Iterator struct {
	it            *storage.Iterator
	reverse       bool
	started       bool
	storedValid   bool // the storage iterator is at an unconsumed object
	ended         bool
	merging       bool
	over          mergeIterator
	under         mergeIterator
	restrictMeter datum.WorkMeter // if set, only the stored objects in matches are visited
	meterErr      error           // error returned by restrictMeter
	matches       []IndexMatch
	view          *LayeredView // set if over omits a layer; each object is then looked up by id
	hidden        HiddenSpans
	fromIndex     bool // the current row was built from an index entry
	seek          []byte
	buf           []byte // backs ID
	// If store has a cache, the objects in matches are looked up there first, and the iterator over span is opened on demand.
	store Store
	span  command.Span
	only  [1]IndexMatch // backs matches for a span of one key

	// ID and Record describe the current object. They are valid until the next call of Next or Close.
	ID     []byte
	Record Record
	// Borrowed is false if Record.Row stays valid for longer. It is meaningful only in a view without layers.
	Borrowed bool
}

// Walk returns an iterator over the objects of a span, which must lie within one table.
func (s *LayeredView) Walk(span command.Span, reverse bool) (_ *Iterator, err error) {
	w := &Iterator{reverse: reverse, restrictMeter: s.restrictMeter, matches: s.matchesIn(span)}
	if len(s.Hidden) > 0 {
		w.hidden = s.Hidden.Overlapping(span)
	}
	if s.usesCache(w, span) {
		w.store, w.span = s.Store, span
		return w, nil
	}
	if w.it, err = newSpanIterator(s.Reader, span); err != nil {
		return nil, err
	}
	if s.HasNoLayers() {
		return w, nil
	}
	w.merging = true
	over := s.Over
	if len(s.searched) > 0 {
		w.view, over = new(*s), slices.Clone(over)
		for _, i := range slices.Backward(s.searched) {
			over = slices.Delete(over, i, i+1)
		}
	}
	err = w.over.start(s.Reader, over, span, reverse)
	if err == nil {
		err = w.under.start(s.Reader, s.Under, span, reverse)
	}
	if err != nil {
		_ = w.Close()
		return nil, err
	}
	return w, nil
}

func newSpanIterator(r storage.Reader, span command.Span) (*storage.Iterator, error) {
	return r.NewIterator(AppendKey(nil, span.Start), AppendKey(nil, span.End))
}

// Next moves to the next object and reports whether there is one.
func (w *Iterator) Next() (bool, error) {
	w.Borrowed = false
	if w.merging {
		return w.nextMerged()
	}
	if w.store.Cache != nil {
		return w.nextCached()
	}
	if !w.move() {
		return false, w.err()
	}
	if w.fromIndex {
		return true, nil
	}
	w.ID = w.it.Key()[1:]
	return true, w.decode()
}

// err returns the error, if any, that made w.move return false.
func (w *Iterator) err() error { return cmp.Or(w.meterErr, w.it.Err()) }

// move advances to the next visible stored object.
func (w *Iterator) move() bool {
	if w.restrictMeter != nil {
		return w.moveToNextMatch()
	}
	return w.step() && (len(w.hidden) == 0 || w.hidden.Skip(w.it, w.reverse))
}

func (w *Iterator) step() bool {
	switch {
	case w.started && w.reverse:
		return w.it.Prev()
	case w.started:
		return w.it.Next()
	}
	w.started = true
	if w.reverse {
		return w.it.Last()
	}
	return w.it.First()
}

func (w *Iterator) decode() (err error) {
	value := w.it.Value()
	if value == nil && w.it.Err() != nil {
		return w.it.Err()
	}
	w.Record, err = Decode(value)
	w.Borrowed = true
	return err
}

// nextMerged advances to the next object, merging the Over layers, the stored objects and the Under layers.
func (w *Iterator) nextMerged() (bool, error) {
	for {
		if err := w.skip(); err != nil {
			return false, err
		}
		if !w.storedValid && !w.ended {
			w.storedValid = w.move()
			w.ended = !w.storedValid
			if err := w.err(); err != nil {
				return false, err
			}
		}
		id, found := w.first()
		if !found {
			return false, nil
		}
		w.buf = append(w.buf[:0], id...)
		w.ID = w.buf
		if present, err := w.take(); err != nil || present {
			return present, err
		}
	}
}

// storedID returns the id to which w.move has advanced.
func (w *Iterator) storedID() []byte {
	if w.view != nil {
		return w.seek[1:]
	}
	return w.it.Key()[1:]
}

// first returns the next id in scan direction among the three sources.
func (w *Iterator) first() (id []byte, found bool) {
	if w.storedValid {
		id, found = w.storedID(), true
	}
	for _, s := range [...]*mergeIterator{&w.over, &w.under} {
		if len(s.heads) == 0 {
			continue
		}
		head := s.heads[0].id
		if c := bytes.Compare(head, id); !found || c != 0 && (c < 0) != w.reverse {
			id, found = head, true
		}
	}
	return id, found
}

// take reads the object w.ID from the source with the highest precedence, and reports whether it exists.
func (w *Iterator) take() (present bool, err error) {
	if w.view != nil {
		w.Record, present, err = w.view.Object(object.ID(w.ID))
		return present, err
	}
	if w.over.at(w.ID) {
		w.Record, present, err = w.over.record()
		return present, err
	}
	if w.storedValid && bytes.Equal(w.it.Key()[1:], w.ID) {
		return true, w.decode()
	}
	for w.under.at(w.ID) {
		if w.Record, present, err = w.under.record(); err != nil || present {
			return present, err
		}
		if err := w.under.advance(); err != nil {
			return false, err
		}
	}
	return false, nil
}

// skip advances all sources past the current object.
func (w *Iterator) skip() error {
	for _, s := range [...]*mergeIterator{&w.over, &w.under} {
		for s.at(w.ID) {
			if err := s.advance(); err != nil {
				return err
			}
		}
	}
	if w.storedValid && bytes.Equal(w.storedID(), w.ID) {
		w.storedValid = false
	}
	return nil
}

// Close releases the iterator.
func (w *Iterator) Close() error {
	if w.it == nil {
		return nil
	}
	err := w.it.Close()
	for _, s := range []*mergeIterator{&w.over, &w.under} {
		if closeErr := s.close(); err == nil {
			err = closeErr
		}
	}
	return err
}
