package conflicts

import (
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

const table object.TableID = 2

func idOf(key int) object.ID { return object.NewID(table, []byte{byte(key)}) }

// RecentChanges limits how many changes it keeps and how many it returns.
func TestRecentChangesLimits(t *testing.T) {
	var l RecentChanges
	l.Open(0)
	for n := range 2*maxLogged + 10 {
		l.ChangedTable(uint64(n/2+1), object.TableID(n+1))
	}
	last := uint64(maxLogged + 5)
	if ids, known := l.ChangesAfter(last-2, 9); !known || len(ids) != 4 {
		t.Errorf("the latest changes: %v %v", ids, known)
	}
	if _, known := l.ChangesAfter(last-maxLogged/2, maxLogged); !known {
		t.Error("retained changes are reported as unknown")
	}
	if _, known := l.ChangesAfter(last-maxLogged/2-1, 2*maxLogged); known {
		t.Error("dropped changes are not reported as unknown")
	}
}

// TestUntouched checks when RecentChanges can prove that a range is unchanged without reading it.
func TestUntouched(t *testing.T) {
	in := func(from, to int) []command.Span {
		return []command.Span{{Start: idOf(from), End: idOf(to)}}
	}
	var l RecentChanges
	if l.untouched(1, in(0, 9)) {
		t.Error("changes are reported as known before the log is open")
	}
	l.Open(1)
	l.Changed(2, idOf(5))
	l.Changed(3, idOf(7))
	for _, c := range []struct {
		entry    uint64
		from, to int
		want     bool
	}{{0, 0, 2, false}, {1, 0, 5, true}, {1, 0, 6, false}, {1, 6, 7, true}, {2, 5, 6, true}, {2, 5, 8, false}, {3, 0, 9, true}} {
		if got := l.untouched(c.entry, in(c.from, c.to)); got != c.want {
			t.Errorf("%+v: %v", c, got)
		}
	}
	l.ChangedTable(4, table)
	if l.untouched(3, in(0, 2)) {
		t.Error("a changed table is reported as unchanged")
	}
	for range maxSearchedChanges {
		l.Changed(5, idOf(5))
	}
	if l.untouched(4, in(0, 2)) != true || l.untouched(3, in(0, 2)) {
		t.Error("wrong result after many changes")
	}
}

// RecentChanges limits the bytes that it keeps. After it has dropped changes, it reports them as unknown.
func TestLongIDs(t *testing.T) {
	var l RecentChanges
	l.Open(0)
	id := object.NewID(table, make([]byte, 16<<10))
	last := uint64(3*maxLoggedBytes/len(id)) / 2
	for entry := range last {
		l.Changed(entry+1, id)
	}
	for entry := range last {
		ids, known := l.ChangesAfter(entry, maxLogged)
		if known && (len(ids) != int(last-entry) || len(ids)*len(id) > maxLoggedBytes) || !known && entry == last-1 {
			t.Fatalf("after entry %d of %d: %d ids, known: %v", entry, last, len(ids), known)
		}
	}
}
