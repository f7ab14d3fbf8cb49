package conflicts

import (
	"sync"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// maxLogged bounds the changes that a ChangeLog keeps, and maxLoggedBytes their ids.
const maxLogged, maxLoggedBytes = 1 << 14, 4 << 20

// ChangeLog tells which objects the last log entries have changed. So a transaction that has read many
// objects need not have all of them compared to learn that they are as they were. It is kept in memory, and
// nothing in the state depends on it.
type ChangeLog struct {
	mu sync.Mutex // guards what follows
	// list has all changes by entries behind since, in their order: a ring from first on when it is full.
	list   []changedObject
	first  int
	bytes  int // of the ids
	since  uint64
	opened bool // since is known
}

type changedObject struct {
	id    object.ID // with an empty key: all objects of the table, or of the groups of that number
	entry uint64
}

// Reset forgets all: nothing is known until Open.
func (l *ChangeLog) Reset() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.list, l.first, l.bytes, l.since, l.opened = nil, 0, 0, 0, false
}

// Open says that the state has all entries up to one. Once it is open that says nothing new.
func (l *ChangeLog) Open(entry uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.opened {
		l.since, l.opened = entry, true
	}
}

// ChangedAll notes that an entry may have changed what any object is.
func (l *ChangeLog) ChangedAll(entry uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.forget(entry)
}

// forget forgets what entries up to one have changed. mu is held.
func (l *ChangeLog) forget(entry uint64) {
	clear(l.list)
	l.list, l.first, l.bytes, l.since = l.list[:0], 0, 0, entry
}

// ChangedTable notes that an entry may have changed what any object of a table is, or of the groups of that
// number.
func (l *ChangeLog) ChangedTable(entry uint64, t object.TableID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.add(changedObject{object.NewID(t, nil), entry})
}

// Changed notes objects that an entry has written. One with an empty key stands for all of its table, as for ChangedTable.
func (l *ChangeLog) Changed(entry uint64, ids ...object.ID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, id := range ids {
		l.add(changedObject{id, entry})
	}
}

// add adds a change. mu is held.
func (l *ChangeLog) add(c changedObject) {
	if l.bytes += len(c.id); l.bytes > maxLoggedBytes {
		l.forget(c.entry)
		return
	}
	if len(l.list) < maxLogged {
		l.list = append(l.list, c)
		return
	}
	l.since = l.list[l.first].entry // others of that entry may be in the list still
	l.bytes -= len(l.list[l.first].id)
	l.list[l.first] = c
	l.first = (l.first + 1) % maxLogged
}

// After lists what entries behind one have changed; false where that is more than most, or not known.
func (l *ChangeLog) After(entry uint64, most int) ([]object.ID, bool) {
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
		if len(ids) == most {
			return nil, false
		}
		ids = append(ids, c.id)
	}
	return ids, true
}

// Of lists what entries behind one have changed of a table; false where that is more than most, or not known.
func (l *ChangeLog) Of(t object.TableID, entry uint64, most int) (ids []object.ID, known bool) {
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
		case len(ids) == most:
			return nil, false
		case c.id.Table() == t:
			ids = append(ids, c.id)
		}
	}
	return ids, true
}

// mostSearched bounds the changes that are looked through for one range, and mostSpans its spans: beyond that it is read again.
const mostSearched, mostSpans = 1 << 10, 1 << 17

// untouched reports whether it is known that entries behind one have changed nothing in spans.
func (l *ChangeLog) untouched(entry uint64, spans []command.Span) bool {
	if len(spans) > mostSpans {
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
		case len(l.list)-n > mostSearched, c.id.Key() == "", set.Has(c.id):
			return false
		}
	}
	return true
}
