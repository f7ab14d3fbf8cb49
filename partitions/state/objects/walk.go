package objects

import (
	"bytes"
	"cmp"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/storage"
)

// Walker goes through the objects of a span in the order of their keys, or against
// it. It merges what is stored with the layers of the state, and needs the same memory
// however many objects there are.
type Walker struct {
	it       *storage.Iterator
	reverse  bool
	started  bool
	at       bool // it is at an object that was not skipped yet
	ended    bool
	merging  bool
	over     mergeIterator
	under    mergeIterator
	narrowed datum.Meter // where it is set, only those in named that are left are there
	stopped  error       // by narrowed
	named    []Named
	hidden   Hidden
	indexed  bool // the object is what an index has of it
	seek     []byte
	buf      []byte // of id

	// The object, after Next. They are valid until the next call of Next or Close.
	ID     []byte
	Record Record
}

// Walk begins to go through the objects of a span, which lies within one table.
func (s *State) Walk(span command.Span, reverse bool) (*Walker, error) {
	it, err := s.Reader.NewIterator(AppendKey(nil, span.Start), AppendKey(nil, span.End))
	if err != nil {
		return nil, err
	}
	w := &Walker{it: it, reverse: reverse, narrowed: s.narrowed, named: s.namedIn(span)}
	if len(s.Hidden) > 0 {
		w.hidden = s.Hidden.In(span)
	}
	if s.Plain() {
		return w, nil
	}
	w.merging = true
	err = w.over.start(s.Reader, s.Over, span, reverse)
	if err == nil {
		err = w.under.start(s.Reader, s.Under, span, reverse)
	}
	if err != nil {
		_ = w.Close()
		return nil, err
	}
	return w, nil
}

// Next moves to the next object and reports whether there is one.
func (w *Walker) Next() (bool, error) {
	if w.merging {
		return w.nextMerged()
	}
	if !w.move() {
		return false, w.err()
	}
	if w.indexed {
		return true, nil
	}
	w.ID = w.it.Key()[1:]
	return true, w.decode()
}

// err is why move has failed.
func (w *Walker) err() error { return cmp.Or(w.stopped, w.it.Err()) }

// move moves the iterator of what is stored.
func (w *Walker) move() bool {
	if w.narrowed != nil {
		return w.moveToNamed()
	}
	return w.step() && (len(w.hidden) == 0 || w.hidden.Skip(w.it, w.reverse))
}

func (w *Walker) step() bool {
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

func (w *Walker) decode() (err error) {
	value := w.it.Value()
	if value == nil && w.it.Err() != nil {
		return w.it.Err()
	}
	w.Record, err = Decode(value)
	return err
}

// nextMerged takes the first key of the three sources.
func (w *Walker) nextMerged() (bool, error) {
	for {
		if err := w.skip(); err != nil {
			return false, err
		}
		if !w.at && !w.ended {
			w.at = w.move()
			w.ended = !w.at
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

// first returns the first key that is left.
func (w *Walker) first() (id []byte, found bool) {
	if w.at {
		id, found = w.it.Key()[1:], true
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

// take reads the object w.id and reports whether it is there.
func (w *Walker) take() (present bool, err error) {
	if w.over.at(w.ID) {
		w.Record, present, err = w.over.record()
		return present, err
	}
	if w.at && bytes.Equal(w.it.Key()[1:], w.ID) {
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

// skip goes past the object that was taken.
func (w *Walker) skip() error {
	for _, s := range [...]*mergeIterator{&w.over, &w.under} {
		for s.at(w.ID) {
			if err := s.advance(); err != nil {
				return err
			}
		}
	}
	if w.at && bytes.Equal(w.it.Key()[1:], w.ID) {
		w.at = false
	}
	return nil
}

// Close ends the walk.
func (w *Walker) Close() error {
	err := w.it.Close()
	for _, s := range []*mergeIterator{&w.over, &w.under} {
		if closeErr := s.close(); err == nil {
			err = closeErr
		}
	}
	return err
}
