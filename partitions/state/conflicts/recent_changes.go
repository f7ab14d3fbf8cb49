package conflicts

import (
	"sync"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// maxLogged limits the number of changes in RecentChanges, and maxLoggedBytes limits the total size of their ids.
const maxLogged, maxLoggedBytes = 1 << 14, 4 << 20

// RecentChanges records which objects the most recent log entries changed. It lets a transaction with a large read set
// learn that nothing changed without validating every object. It lives only in memory, and the replicated state
// does not depend on it.
type RecentChanges struct {
	mu sync.Mutex // guards the fields below
	// list holds all changes made by log entries after since, in log order. Once full, it is a ring buffer that
	// starts at first.
	list   []changedObject
	first  int
	bytes  int // total size of the ids in list
	since  uint64
	opened bool // since is valid
}

type changedObject struct {
	id    object.ID // an empty key stands for all objects of the table or placement group set
	entry uint64
}

// Reset empties the log. Lookups report "unknown" until the next Open.
func (l *RecentChanges) Reset() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.list, l.first, l.bytes, l.since, l.opened = nil, 0, 0, 0, false
}

// Open declares that the state contains all log entries up to the given index, and starts recording from there. It
// does nothing if the log is already open.
func (l *RecentChanges) Open(entry uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.opened {
		l.since, l.opened = entry, true
	}
}

// ChangedAll records that a log entry may have changed any object.
func (l *RecentChanges) ChangedAll(entry uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.forget(entry)
}

// forget discards the changes up to and including the given log entry. The caller holds mu.
func (l *RecentChanges) forget(entry uint64) {
	clear(l.list)
	l.list, l.first, l.bytes, l.since = l.list[:0], 0, 0, entry
}

// ChangedTable records that a log entry may have changed any object of table t. t may also be the id of a set of
// placement groups.
func (l *RecentChanges) ChangedTable(entry uint64, t object.TableID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.add(changedObject{object.NewID(t, nil), entry})
}

// Changed records the objects that a log entry wrote. An id with an empty key stands for its whole table, as in
// ChangedTable.
func (l *RecentChanges) Changed(entry uint64, ids ...object.ID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, id := range ids {
		l.add(changedObject{id, entry})
	}
}

// add appends a change, evicting old ones if necessary. The caller holds mu.
func (l *RecentChanges) add(c changedObject) {
	if l.bytes += len(c.id); l.bytes > maxLoggedBytes {
		l.forget(c.entry)
		return
	}
	if len(l.list) < maxLogged {
		l.list = append(l.list, c)
		return
	}
	l.since = l.list[l.first].entry // other changes of that log entry may remain in the list
	l.bytes -= len(l.list[l.first].id)
	l.list[l.first] = c
	l.first = (l.first + 1) % maxLogged
}

// ChangesAfter returns the objects changed after the given log entry. It returns false if they are unknown or there
// are more than limit.
func (l *RecentChanges) ChangesAfter(entry uint64, limit int) ([]object.ID, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.opened || entry < l.since {
		return nil, false
	}
	var ids []object.ID
	for n := len(l.list) - 1; n >= 0; n-- {
		c := &l.list[(l.first+n)%len(l.list)]
		if c.entry <= entry {
			break
		}
		if len(ids) == limit {
			return nil, false
		}
		ids = append(ids, c.id)
	}
	return ids, true
}

// TableChangesAfter returns the objects of table t changed after the given log entry. It returns false if they are
// unknown or there are more than limit.
func (l *RecentChanges) TableChangesAfter(t object.TableID, entry uint64, limit int) (ids []object.ID, known bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.opened || entry < l.since {
		return nil, false
	}
	for n := len(l.list) - 1; n >= 0; n-- {
		c := &l.list[(l.first+n)%len(l.list)]
		switch {
		case c.entry <= entry:
			return ids, true
		case len(ids) == limit:
			return nil, false
		case c.id.Table() == t:
			ids = append(ids, c.id)
		}
	}
	return ids, true
}

// maxSearchedChanges limits how many logged changes are examined to validate one range, and maxSearchedSpans limits
// how many spans that range may have. Beyond either limit, the range is validated by scanning it again.
const maxSearchedChanges, maxSearchedSpans = 1 << 10, 1 << 17

// untouched reports whether the log proves that nothing in spans has changed after the given log entry.
func (l *RecentChanges) untouched(entry uint64, spans []command.Span) bool {
	if len(spans) > maxSearchedSpans {
		return false
	}
	set := command.NewSpanSet(spans)
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.opened || entry < l.since {
		return false
	}
	for n := len(l.list) - 1; n >= 0; n-- {
		c := &l.list[(l.first+n)%len(l.list)]
		switch {
		case c.entry <= entry:
			return true
		case len(l.list)-n > maxSearchedChanges, c.id.Key() == "", set.Has(c.id):
			return false
		}
	}
	return true
}
