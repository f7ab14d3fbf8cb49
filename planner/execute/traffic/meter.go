package traffic

import (
	"iter"
	"math/bits"
	"strings"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/sysviews/status"
)

// maxMeterBytes limits the memory for the placement groups of one statement. Further ones are not charged for their part.
const maxMeterBytes = 4 << 20

// Session is the execution time that the statements of one session have charged. A statement subtracts the time of the
// statements that its routines and triggers have run. The zero value is ready for use.
type Session struct{ charged time.Duration }

// Clock is the source of a Meter's time.
type Clock interface{ Now() time.Time }

// Meter collects the work of one statement. Its methods do nothing if it is nil. Only the methods that note accesses and
// count rows are safe for concurrent use.
type Meter struct {
	clock     Clock
	session   *Session
	limiter   *Limiter // nil unless a table of the statement has limits
	situation Situation

	running        bool
	resumed        time.Time
	chargedAtStart time.Duration // session.charged at the time resumed
	took           time.Duration

	mu sync.Mutex // guards the fields below
	accesses
	admission
}

// accesses describes the placement groups that a statement has named.
type accesses struct {
	// current is the latest placement group, and others holds the rest. Most statements thus need no map.
	current     object.ID
	share       share
	others      map[object.ID]share
	othersBytes int
	total       share
	written     int64
}

// share counts the keys and key ranges that a statement has named, and those of them that it has written.
type share struct{ named, written int64 }

func (s share) plus(d share) share { return share{s.named + d.named, s.written + d.written} }

// NewMeter begins to measure a statement. session may be nil.
func NewMeter(clock Clock, session *Session) *Meter {
	if session == nil {
		session = new(Session)
	}
	m := &Meter{clock: clock, session: session}
	m.Resume()
	return m
}

// Resume lets the statement's time run.
func (m *Meter) Resume() {
	if m != nil && !m.running {
		m.running, m.resumed, m.chargedAtStart = true, m.clock.Now(), m.session.charged
	}
}

// Pause stops the statement's time.
func (m *Meter) Pause() {
	if m == nil || !m.running {
		return
	}
	m.running = false
	own := max(m.clock.Now().Sub(m.resumed)-(m.session.charged-m.chargedAtStart), 0)
	m.took += own
	if m.current != "" {
		m.session.charged += own
	}
}

// NoteAccess records that the statement reads objects of t.
func (m *Meter) NoteAccess(t *catalog.Table, objects *plan.ResolvedKeys) {
	m.note(t, objects, share{named: 1})
}

// NoteWrite records that the statement writes objects of t.
func (m *Meter) NoteWrite(t *catalog.Table, objects *plan.ResolvedKeys) {
	m.note(t, objects, share{written: 1})
}

func (m *Meter) note(t *catalog.Table, objects *plan.ResolvedKeys, each share) {
	if m == nil || !t.Grouped() || t.IndexEntries {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for id := range namedKeys(t, objects) {
		m.add(t, id, each)
	}
}

// namedKeys yields the ids in objects, and the start of each key range that lies within one placement group.
func namedKeys(t *catalog.Table, objects *plan.ResolvedKeys) iter.Seq[object.ID] {
	return func(yield func(object.ID) bool) {
		for _, id := range objects.IDs {
			if !yield(id) {
				return
			}
		}
		for _, s := range objects.Spans {
			if (objects.Home || isInOneGroup(t, s)) && !yield(s.Start) {
				return
			}
		}
	}
}

func isInOneGroup(t *catalog.Table, s command.Span) bool {
	prefix := t.GroupPrefix(s.Start)
	return prefix != "" && s.End <= object.ID(datum.PrefixEnd([]byte(prefix)))
}

// groupOf returns the placement group of an id. ok is false if the id names none, or if its key is too long to be counted.
func groupOf(t *catalog.Table, id object.ID) (group object.ID, ok bool) {
	group = t.DirectoryID(id)
	return group, group.Table() == t.Placement.Group.ID && len(group) <= maxCountedKey
}

func (a *accesses) add(t *catalog.Table, id object.ID, d share) {
	if a.current == "" || a.current.Table() != t.Placement.Group.ID || !strings.HasPrefix(id.Key(), a.current.Key()) {
		group, ok := groupOf(t, id)
		if !ok {
			return
		}
		a.setAside()
		a.current, a.share = group, share{}
	}
	a.share, a.total = a.share.plus(d), a.total.plus(d)
}

// setAside adds the share of the current placement group to others.
func (a *accesses) setAside() {
	if a.current == "" {
		return
	}
	if a.others == nil {
		a.others = make(map[object.ID]share)
	}
	old, known := a.others[a.current]
	if !known {
		if a.othersBytes >= maxMeterBytes {
			return
		}
		a.othersBytes += entryOverhead + len(a.current)
	}
	a.others[a.current] = old.plus(a.share)
}

// CountWritten counts the rows of t that the statement has inserted, updated or deleted.
func (m *Meter) CountWritten(t *catalog.Table, rows int64) {
	if m == nil || !t.Grouped() {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.written += rows
}

// DiscardWritten resets the count of written rows after a failed attempt, because the next attempt would count them again.
func (m *Meter) DiscardWritten() {
	if m != nil {
		m.written = 0
	}
}

// Forget discards the accesses so far, because they were a wrong guess or another node has executed the statement.
func (m *Meter) Forget() {
	if m != nil {
		m.accesses = accesses{}
		m.admitted, m.growth = false, nil
	}
}

// Charge ends the measurement, and divides the statement's work among its placement groups. It is idempotent.
func (m *Meter) Charge(l *Ledger, rowsRead int64) {
	if m == nil {
		return
	}
	m.Pause()
	m.chargeDelay(l)
	// Each placement group gets the difference of two running totals, so that rounding loses nothing.
	var seen share
	var charged status.Work
	charge := func(group object.ID, s share) {
		seen = seen.plus(s)
		upto := status.Work{
			RowsRead:    fraction(rowsRead, seen.named, m.total.named),
			RowsWritten: fraction(m.written, seen.written, m.total.written),
			Time:        time.Duration(fraction(int64(m.took), seen.named+seen.written, m.total.named+m.total.written)),
		}
		own := status.Work{RowsRead: upto.RowsRead - charged.RowsRead, RowsWritten: upto.RowsWritten - charged.RowsWritten, Time: upto.Time - charged.Time}
		l.add(group, own)
		if m.limiter != nil {
			m.limiter.charge(group, max(own.RowsRead+own.RowsWritten, 1))
		}
		charged = upto
	}
	if m.others != nil {
		m.setAside()
		for group, s := range m.others {
			charge(group, s)
		}
	} else if m.current != "" {
		charge(m.current, m.share)
	}
	m.accesses = accesses{}
}

// fraction returns n*part/whole, or 0 if whole is 0. No argument may be negative, and part must not exceed whole.
func fraction(n, part, whole int64) int64 {
	if whole == 0 {
		return 0
	}
	high, low := bits.Mul64(uint64(n), uint64(part))
	quotient, _ := bits.Div64(high, low, uint64(whole))
	return int64(quotient)
}
