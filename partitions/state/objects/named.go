package objects

import (
	"bytes"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/object"
)

// IndexMatch is an object that an index lookup has found.
type Named struct {
	ID  object.ID
	Row []byte // the needed columns, built from the index entry; nil if the object must be read
}

// RestrictTo makes iterators skip all stored objects except those in list. Sorting the list is charged to m, and so
// are later seeks for objects that do not exist.
func (s *State) Only(m datum.Meter, list []Named) error {
	compare := func(a, b Named) int { return strings.Compare(string(a.ID), string(b.ID)) }
	if len(list) <= 1<<12 {
		slices.SortFunc(list, compare)
	} else if err := datum.Sort(m, list, compare); err != nil {
		return err
	}
	s.narrowed, s.named = m, slices.CompactFunc(list, func(a, b Named) bool { return a.ID == b.ID })
	return nil
}

// ClearRestriction undoes RestrictTo.
func (s *State) Widen() { s.narrowed, s.named = nil, nil }

// matchesIn returns the index matches that lie in span.
func (s *State) namedIn(span command.Span) []Named {
	compare := func(n Named, id object.ID) int { return strings.Compare(string(n.ID), string(id)) }
	from, _ := slices.BinarySearchFunc(s.named, span.Start, compare)
	to, _ := slices.BinarySearchFunc(s.named, span.End, compare)
	return s.named[from:max(from, to)]
}

// moveToNextMatch advances to the next index match. It positions the storage iterator there, unless the index entry
// already supplies the row.
func (w *Walker) moveToNamed() bool {
	for len(w.named) > 0 {
		var n Named
		if last := len(w.named) - 1; w.reverse {
			n, w.named = w.named[last], w.named[:last]
		} else {
			n, w.named = w.named[0], w.named[1:]
		}
		if w.hidden.Has(n.ID) {
			continue
		}
		if w.indexed = n.Row != nil; w.indexed {
			w.buf = append(w.buf[:0], n.ID...)
			w.ID, w.Record = w.buf, Record{Row: n.Row}
			return true
		}
		w.seek = AppendKey(w.seek[:0], n.ID)
		if w.it.SeekGE(w.seek) && bytes.Equal(w.it.Key(), w.seek) {
			return true
		}
		if w.stopped = w.narrowed.Spend(command.SeekWork); w.err() != nil {
			return false
		}
	}
	return false
}
