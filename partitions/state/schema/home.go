package schema

import (
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// HoldsAllObjects reports whether every existing object in spans is in this partition: static placement assigns the
// objects here, and none has moved away. The sender guarantees that all objects of a span hash to the same slot.
//
// The markers at the home partition decide this. An object's marker is written by the log entry that moves it away,
// and stays through all moves between other partitions. It is removed by the entry that brings the object back or
// ends its placement exception. The rows and markers of one state therefore account for all objects. One such
// marker is enough to return false, and a home partition keeps no markers of other kinds.
//
// env is as for command.AllSpans.
func (v *Schema) HoldsAllObjects(env *expr.Env, r storage.Reader, t *Table, spans []command.Span) (bool, error) {
	if t.Desc.Grouped() {
		return command.AllSpans(env, spans, t.Desc.ID, func(s command.Span) (bool, error) { // each span lies within one placement group
			return v.ownsPlacementGroup(stored.NewLookup(r), t, s.Start)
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

// hasLeft reports whether a marker in s points to another partition.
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
