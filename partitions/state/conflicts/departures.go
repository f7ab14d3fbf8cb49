package conflicts

import (
	"sync"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/schema"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// DepartureTracker records, for each table, a log index after which every object that has moved away still has its
// marker.
//
// Validation outside the log holds no range locks and checks different partitions at different times. It could
// therefore miss an object that enters a range and then moves: the object may leave this partition before it is
// checked, and arrive in another partition that was already checked. Any departure since the range was read must
// therefore count as a conflict. The object's marker reveals the departure, but only until the marker is removed.
type DepartureTracker struct {
	mu     sync.Mutex
	opened uint64                    // log index at which the partition was opened; applies to all tables
	since  map[object.TableID]uint64 // last log entry that removed a departure marker of the table
}

// Reset clears the tracker. Marker removals before index are unknown afterwards.
func (t *DepartureTracker) Reset(index uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.opened, t.since = index, make(map[object.TableID]uint64)
}

// MarkerRemoved records that the log entry at index removed the marker of a departed object.
func (t *DepartureTracker) MarkerRemoved(table object.TableID, index uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.since[table] = index
}

// Complete reports whether the table's markers account for all departures after the given log index.
func (t *DepartureTracker) Complete(table object.TableID, after uint64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return max(t.opened, t.since[table]) <= after
}

// LeftSince reports whether an object has left span s after the given log index. In a table with placement groups,
// the relevant marker may precede the span, so the search starts at the beginning of the placement group.
func LeftSince(r storage.Reader, t *catalog.Table, s command.Span, after uint64) (left bool, err error) {
	start := s.Start
	if t.Grouped() {
		start = schema.PlacementGroupRange(t, s, t.ID).Start
	}
	it, err := r.NewIterator(stored.AppendObjectKey(nil, stored.PrefixMarkers, start), stored.AppendObjectKey(nil, stored.PrefixMarkers, s.End))
	if err != nil {
		return false, err
	}
	for ok := it.First(); ok && err == nil && !left; ok = it.Next() {
		var m stored.Marker
		m, err = stored.DecodeMarker(it.Value())
		left = m.DepartedAt > after && (m.Upto == "" || m.Upto > s.Start)
	}
	if err == nil {
		err = it.Err()
	}
	if closeErr := it.Close(); err == nil {
		err = closeErr
	}
	return left, err
}

// departed reports whether an object may have left a range since the range was read.
func (c *Validator) departed(r *command.ReadRange) (bool, error) {
	stayed, err := command.AllSpans(c.env(), r.Spans, r.Table, func(s command.Span) (bool, error) {
		left, err := LeftSince(c.VisibleState.Reader, c.Schema.Tables.Get(r.Table).Desc, s, r.Fingerprint.Index)
		return !left, err
	})
	return !stayed || !c.Departures.Complete(r.Table, r.Fingerprint.Index), err
}
