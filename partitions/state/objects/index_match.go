package objects

import (
	"bytes"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// IndexMatch is an object that an index lookup has found.
type IndexMatch struct {
	ID  object.ID
	Row []byte // the needed columns, built from the index entry; nil if the object must be read
}

// RestrictTo makes iterators skip all stored objects except those in list. The meter m is charged for sorting the
// list, and later for each seek to an object that does not exist. The restriction also applies to the Over layers
// at the positions in searched, which must ascend.
func (s *LayeredView) RestrictTo(m datum.WorkMeter, list []IndexMatch, searched []int) error {
	compare := func(a, b IndexMatch) int { return strings.Compare(string(a.ID), string(b.ID)) }
	if len(list) <= 1<<12 {
		slices.SortFunc(list, compare)
	} else if err := datum.Sort(m, list, compare); err != nil {
		return err
	}
	s.restrictMeter, s.matches = m, slices.CompactFunc(list, func(a, b IndexMatch) bool { return a.ID == b.ID })
	s.searched = searched
	return nil
}

// Matches returns the list of RestrictTo in ID order. The caller must not change it.
func (s *LayeredView) Matches() []IndexMatch { return s.matches }

// IsRestricted reports whether RestrictTo is in effect.
func (s *LayeredView) IsRestricted() bool { return s.restrictMeter != nil }

// ClearRestriction undoes RestrictTo.
func (s *LayeredView) ClearRestriction() { s.restrictMeter, s.matches, s.searched = nil, nil, nil }

// matchesIn returns the index matches that lie in span.
func (s *LayeredView) matchesIn(span command.Span) []IndexMatch {
	compare := func(n IndexMatch, id object.ID) int { return strings.Compare(string(n.ID), string(id)) }
	from, _ := slices.BinarySearchFunc(s.matches, span.Start, compare)
	to, _ := slices.BinarySearchFunc(s.matches, span.End, compare)
	return s.matches[from:max(from, to)]
}

// moveToNextMatch advances to the next index match. It positions the storage iterator there, unless the index entry
// already supplies the row or w.view is set.
func (w *Iterator) moveToNextMatch() bool {
	for {
		n, ok := w.takeMatch()
		if !ok || w.fromIndex {
			return ok
		}
		if w.seek = AppendKey(w.seek[:0], n.ID); w.view != nil {
			w.meterErr = w.restrictMeter.Spend(command.SeekWork)
			return w.meterErr == nil
		}
		if w.it.SeekGE(w.seek) && bytes.Equal(w.it.Key(), w.seek) {
			return true
		}
		if w.meterErr = w.restrictMeter.Spend(command.SeekWork); w.err() != nil {
			return false
		}
	}
}

// takeMatch removes the next index match that is not hidden from w.matches. If its entry supplies the row, takeMatch sets
// w.fromIndex and makes that row the current one.
func (w *Iterator) takeMatch() (n IndexMatch, ok bool) {
	for len(w.matches) > 0 {
		if last := len(w.matches) - 1; w.reverse {
			n, w.matches = w.matches[last], w.matches[:last]
		} else {
			n, w.matches = w.matches[0], w.matches[1:]
		}
		if w.hidden.Has(n.ID) {
			continue
		}
		w.fromIndex = n.Row != nil
		if w.fromIndex {
			w.setID(n.ID)
			w.Record = Record{Row: n.Row}
		}
		return n, true
	}
	return IndexMatch{}, false
}

func (w *Iterator) setID(id object.ID) {
	w.buf = append(w.buf[:0], id...)
	w.ID = w.buf
}
