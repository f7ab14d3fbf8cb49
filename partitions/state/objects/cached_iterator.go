package objects

import (
	"bytes"
	"strings"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// maxCachedMatches is the number of index matches up to which an iterator uses the cache. A larger read would evict the
// objects that others need, and its seeks are cheaper because they are close to each other.
const maxCachedMatches = 1024

// usesCache reports whether w can look up the objects of a span by their ids. If so, w.matches lists them.
func (s *LayeredView) usesCache(w *Iterator, span command.Span) bool {
	switch {
	case s.Cache == nil || !s.HasNoLayers():
		return false
	case s.IsRestricted():
		return len(w.matches) <= maxCachedMatches
	}
	if rest, ok := strings.CutPrefix(string(span.End), string(span.Start)); !ok || rest != "\x00" {
		return false
	}
	w.only[0].ID = span.Start
	w.matches = w.only[:]
	return true
}

// nextCached implements Next if usesCache is true.
func (w *Iterator) nextCached() (found bool, err error) {
	for !found && err == nil {
		n, ok := w.takeMatch()
		if !ok || w.fromIndex {
			return ok, nil
		}
		w.setID(n.ID)
		var ticket uint64
		if w.Record, found, ticket = w.store.cached(n.ID); found {
			break
		}
		if found, err = w.read(n.ID); found {
			w.store.Cache.put(n.ID, w.Record, ticket)
		} else if err == nil && w.restrictMeter != nil {
			err = w.restrictMeter.Spend(command.SeekWork)
		}
	}
	return found, err
}

// read reads an object from the store into w.Record. Several objects share an iterator, whose seeks cost less than lookups.
func (w *Iterator) read(id object.ID) (found bool, err error) {
	if w.it == nil && len(w.matches) == 0 {
		w.Record, found, err = w.store.Read(id)
		return found, err
	}
	if w.it == nil {
		if w.it, err = newSpanIterator(w.store.Reader, w.span); err != nil {
			return false, err
		}
	}
	w.seek = AppendKey(w.seek[:0], id)
	if !w.it.SeekGE(w.seek) || !bytes.Equal(w.it.Key(), w.seek) {
		return false, w.it.Err()
	}
	err = w.decode()
	return err == nil, err
}
