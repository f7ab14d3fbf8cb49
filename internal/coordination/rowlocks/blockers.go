package rowlocks

import (
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// blocker is a lock holder or an earlier waiter that prevents a request from being granted.
type blocker struct {
	by      *lockOwner // the holding transaction; nil for a command in flight or a waiter
	waiting *Request   // the earlier waiter; nil for a holder
}

// conflict reports whether a's request in mode am conflicts with b's lock in mode bm. An owner does not conflict
// with itself or with an owner that has been released.
func conflict(a *lockOwner, am command.RowLockMode, b *lockOwner, bm command.RowLockMode) bool {
	if am == command.BlockWrites && b != nil && !b.writes || bm == command.BlockWrites && a != nil && !a.writes {
		return false
	}
	return a != b && am.Conflicts(bm) && (b == nil || !b.released) // all commands have the same nil owner
}

func (t *Table) blocked(r *Request) (blocked bool) {
	if r.by == nil && len(t.owners) == 0 {
		return false
	}
	t.blockers(r, func(blocker) bool {
		blocked = true
		return false
	})
	return blocked
}

// blockers calls each for every blocker of r, until each returns false.
func (t *Table) blockers(r *Request, each func(blocker) bool) {
	if t.holders(r, each) && !r.skipsQueue {
		t.earlierWaiters(r, each)
	}
}

// holders calls the callback for every held lock that conflicts with r. If the callback returns false, holders stops
// and returns false.
func (t *Table) holders(r *Request, each func(blocker) bool) bool {
	for _, id := range r.IDs {
		table := t.tables[id.Table()]
		if table == nil {
			continue
		}
		l := table.objects[id]
		if l != nil && !l.holders(r, each) {
			return false
		}
		for _, s := range table.ranges {
			if conflict(r.by, r.Mode, s.by, s.Mode) && s.covers(id) && !s.admits(r, id) && !l.heldBefore(r, s) && !each(blocker{by: s.by}) {
				return false
			}
		}
	}
	for _, id := range r.tables() {
		if table := t.tables[id]; table != nil && !table.holders(r, each) {
			return false
		}
	}
	return true
}

// holders calls the callback for every lock on this table that conflicts with r and overlaps r's key ranges.
func (l *tableLocks) holders(r *Request, each func(blocker) bool) bool {
	for id, o := range l.objects {
		if r.covers(id) && !o.holders(r, each) {
			return false
		}
	}
	for _, s := range l.ranges {
		if conflict(r.by, r.Mode, s.by, s.Mode) && r.rangesOverlap(s) && !each(blocker{by: s.by}) {
			return false
		}
	}
	return true
}

func (l *objectLock) holders(r *Request, each func(blocker) bool) bool {
	for _, h := range l.holds {
		if conflict(r.by, r.Mode, h.by, h.mode) && !each(blocker{by: h.by}) {
			return false
		}
	}
	if r.by == nil {
		return true
	}
	for mode, n := range l.commands {
		if n > 0 && r.Mode.Conflicts(command.RowLockMode(mode)) && !each(blocker{}) {
			return false
		}
	}
	return true
}

// earlierWaiters calls the callback for every conflicting request that was queued before r. It skips requests that
// let later ones pass (see SetYielding), requests that wait for a lock held by r's own transaction, and requests
// that wait for a Drain to end.
func (t *Table) earlierWaiters(r *Request, each func(blocker) bool) {
	ask := func(w *Request) (going bool) {
		return w.yielding || !conflict(r.by, r.Mode, w.by, w.Mode) || t.blockedByDrain(w) || t.waitsFor(w, r.by) || each(blocker{waiting: w})
	}
	if len(r.Spans) > 0 {
		for _, w := range t.waiting {
			if w.ticket >= r.ticket || w.overlapsByRange(r) && !ask(w) {
				return
			}
		}
		return
	}
	for _, id := range r.IDs {
		if l := t.object(id); l != nil && !l.ignoresQueue(r) {
			for _, w := range l.waiting {
				if w.ticket >= r.ticket {
					break
				}
				if !l.letsPass(w) && !ask(w) {
					return
				}
			}
		}
		for _, w := range t.rangeWaiters {
			if w.ticket >= r.ticket {
				break
			}
			if w.covers(id) && !ask(w) {
				return
			}
		}
	}
}

// ignoresQueue reports whether only the object's holders can block r.
func (l *objectLock) ignoresQueue(r *Request) bool {
	if r.InOrder { // every waiter waits for the holders, directly or through an earlier waiter
		return l.indexOf(r.by) >= 0
	}
	// A unique check that queued behind the object's waiters would wait for holders that do not conflict with it.
	return r.Mode == command.ForUniqueCheck && len(l.holds) > 0
}

// indexOf returns the index of a transaction in l.holds, or -1.
func (l *objectLock) indexOf(o *lockOwner) int {
	return slices.IndexFunc(l.holds, func(h lockHolder) bool { return h.by == o })
}

// maxPasses is the number of requests that may pass a waiter. PostgreSQL has no limit, so shared locks can starve a writer there.
const maxPasses = 16

// letsPass reports whether a request that conflicts with no holder of the object may pass the waiter w, as in PostgreSQL.
func (l *objectLock) letsPass(w *Request) bool {
	return len(l.holds) > 0 && w.by != nil && !w.InOrder && len(w.IDs) == 1 && w.passes < maxPasses
}

// countPass records that r is granted before the earlier waiters that conflict with it.
func (l *objectLock) countPass(r *Request) {
	for _, w := range l.waiting {
		if w.ticket >= r.ticket {
			return
		}
		if r.Mode.Conflicts(w.Mode) {
			w.passes++
		}
	}
}

// waitsFor reports whether the request w conflicts with a lock that o holds.
func (t *Table) waitsFor(w *Request, o *lockOwner) (waits bool) {
	if o == nil || !o.holds() {
		return false
	}
	t.holders(w, func(b blocker) bool {
		waits = b.by == o
		return !waits
	})
	return waits
}

// covers reports whether id lies in one of the request's key ranges.
func (r *Request) covers(id object.ID) bool { return r.ranges.Has(id) }

// rangesOverlap reports whether any key ranges of the two requests overlap.
func (r *Request) rangesOverlap(o *Request) bool {
	if len(r.ranges) > len(o.ranges) {
		r, o = o, r
	}
	return slices.ContainsFunc(r.ranges, o.ranges.Overlaps)
}

// overlapsByRange reports whether an object or key range of either request overlaps a key range of the other.
func (r *Request) overlapsByRange(o *Request) bool {
	if slices.ContainsFunc(r.IDs, o.covers) {
		return true
	}
	if slices.ContainsFunc(o.IDs, r.covers) {
		return true
	}
	return r.rangesOverlap(o)
}
