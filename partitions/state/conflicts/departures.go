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

// Departures says since when the markers of a table tell of all objects that have left. Who
// compares a range outside of the log has no lock on it, and compares other partitions'
// at other moments: an object that came into the range, and had left it again before it was
// looked at here, may arrive elsewhere after it was looked at there. So a departure since the
// range was read is a difference. Its marker tells of it, until it is removed.
type Departures struct {
	mu     sync.Mutex
	opened uint64                    // for all tables: the entry that the partition was opened at
	since  map[object.TableID]uint64 // the last entry that has removed such a marker
}

// Reset forgets all: what was removed before is not known.
func (t *Departures) Reset(index uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.opened, t.since = index, make(map[object.TableID]uint64)
}

// Lost notes that a marker of an object that has left is removed.
func (t *Departures) Lost(table object.TableID, index uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.since[table] = index
}

// Complete reports whether the markers tell of all departures after an entry.
func (t *Departures) Complete(table object.TableID, after uint64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return max(t.opened, t.since[table]) <= after
}

// LeftSince reports whether an object has left a span after an entry. Of a table with groups the first marker that matters may
// be before the span, in the same group.
func LeftSince(r storage.Reader, t *catalog.Table, s command.Span, after uint64) (left bool, err error) {
	start := s.Start
	if t.Grouped() {
		start = schema.GroupRange(t, s, t.ID).Start
	}
	it, err := r.NewIterator(stored.AppendObjectKey(nil, stored.PrefixMarkers, start), stored.AppendObjectKey(nil, stored.PrefixMarkers, s.End))
	if err != nil {
		return false, err
	}
	for ok := it.First(); ok && err == nil && !left; ok = it.Next() {
		var m stored.Marker
		m, err = stored.DecodeMarker(it.Value())
		left = m.Left > after && (m.Upto == "" || m.Upto > s.Start)
	}
	if err == nil {
		err = it.Err()
	}
	if closeErr := it.Close(); err == nil {
		err = closeErr
	}
	return left, err
}

// departed reports whether an object may have left a range since it was read.
func (c *Comparison) departed(r *command.Range) (bool, error) {
	stayed, err := command.AllSpans(c.env(), r.Spans, r.Table, func(s command.Span) (bool, error) {
		left, err := LeftSince(c.VisibleState.Reader, c.Schema.Tables[r.Table].Desc, s, r.Print.Index)
		return !left, err
	})
	return !stayed || !c.Departures.Complete(r.Table, r.Print.Index), err
}
