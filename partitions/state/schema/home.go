package schema

import (
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// HoldsAllObjects reports whether every existing object in spans is in this partition: static placement assigns the
// objects here, and none has moved away. The sender guarantees that all objects of a span hash to the same slot.
//
// The home partition can decide this from its own markers. The log entry that moves an object away from its home
// also writes a marker for it. The marker stays while the object moves between other partitions. It is removed by
// the log entry that brings the object back or ends its placement exception. In any state of the home partition,
// each object therefore has either a row or a marker. A home partition keeps no other kinds of marker, so any marker
// in spans makes the result false.
//
// The work is charged to env, which may be nil.
func (v *Schema) HoldsAllObjects(env *expr.Env, r storage.Reader, t *Table, spans []command.Span) (bool, error) {
	if t.Desc.Grouped() {
		return command.AllSpans(env, spans, t.Desc.ID, func(s command.Span) (bool, error) { // each span lies within one placement group
			return v.OwnsPlacementGroup(stored.NewLookup(r), t, s.Start)
		})
	}
	if !t.Desc.Placement.Static {
		return false, nil
	}
	return command.AllSpans(env, spans, t.Desc.ID, func(s command.Span) (bool, error) {
		if !v.IsHome(t, s.Start) {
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
