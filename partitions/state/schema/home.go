package schema

import (
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// HasAll reports whether everything in spans that exists is here: the static rule gives
// their objects to this partition, and none of them lives elsewhere. The sender says
// that the objects of each span have one slot.
//
// The home's markers tell. The one of an object that leaves is written in the entry that
// takes it out, it stays through all moves between others, and the entry that brings the
// object back, or ends its exception, removes it. So rows and markers of one state together
// are all that there is at that moment. The first such marker is enough to know, and those of
// other kinds are not left at an object's home.
//
// env is as for command.AllSpans.
func (v *Schema) HasAll(env *expr.Env, r storage.Reader, t *Table, spans []command.Span) (bool, error) {
	if t.Desc.Grouped() {
		return command.AllSpans(env, spans, t.Desc.ID, func(s command.Span) (bool, error) { // each is of one group
			return v.hasGroup(stored.In(r), t, s.Start)
		})
	}
	if !t.Desc.Placement.Static {
		return false, nil
	}
	return command.AllSpans(env, spans, t.Desc.ID, func(s command.Span) (bool, error) {
		if !v.Slots.owns(t.Desc.Slot(s.Start)) {
			return false, nil
		}
		left, err := hasLeft(r, s)
		return !left, err
	})
}

// hasLeft reports whether a marker in a span says that an object is elsewhere.
func hasLeft(r storage.Reader, s command.Span) (left bool, err error) {
	it, err := r.NewIterator(stored.AppendObjectKey(nil, stored.PrefixMarkers, s.Start), stored.AppendObjectKey(nil, stored.PrefixMarkers, s.End))
	if err != nil {
		return false, err
	}
	for ok := it.First(); ok && err == nil && !left; ok = it.Next() {
		var m stored.Marker
		m, err = stored.DecodeMarker(it.Value())
		left = m.Location() != (object.Location{})
	}
	if closeErr := it.Close(); err == nil {
		err = closeErr
	}
	return left, err
}
