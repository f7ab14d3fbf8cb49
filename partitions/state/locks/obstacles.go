package locks

import (
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// requester describes the command that requests a LockSet.
type requester struct {
	id object.TransactionID // zero if the command has no transaction
	// queued is true if the command is in the queue, at position. A command that is not queued comes after all
	// waiters.
	waits  bool
	ticket Ticket
	// holdsLocks is true if the transaction already holds a lock here. It then skips the queue, because the waiters
	// may be waiting for it.
	holds bool
	// fromOracle is true if the command moves objects or changes a table. Such commands skip the queue.
	oracle bool
}

func (l *Table) requester(body command.Body) requester {
	var r requester
	switch b := body.(type) {
	case *command.Prepare:
		r.id = b.Transaction
	case *command.Depart, *command.Arrive, *command.InstallTable, *command.DropTable:
		return requester{oracle: true}
	}
	r.holds = l.holders[r.id] != nil
	return r
}

func (r *requester) passes(t *Holder) bool {
	return t.Transaction == r.id && !r.id.IsZero()
}

// skipsQueue reports whether the requester ignores queued waiters and is blocked only by held locks.
func (r *requester) overtakes() bool { return r.holds || r.oracle }

// isBehind reports whether w is ahead of the requester in the queue.
func (r *requester) ahead(w *Waiter) bool { return !r.waits || w.Ticket.before(r.ticket) }

// Blocker is a held lock or an earlier waiter that blocks a request. By is zero for a waiter outside any
// transaction. ID is empty if the conflict is between ranges.
type Obstacle struct {
	ID object.ID
	By object.TransactionID
}

// visitBlockers calls each for every blocker of f, until each returns false.
func (l *Table) visit(f *Footprint, r *requester, each func(Obstacle) bool) bool {
	if f.all && !l.visitAll(r, each) {
		return false
	}
	for _, o := range f.Objects {
		if !l.visitObject(o, r, each) {
			return false
		}
	}
	for _, s := range f.Ranges {
		if !l.visitSpan(s, r, each) {
			return false
		}
	}
	return true
}

func (l *Table) visitObject(o Object, r *requester, each func(Obstacle) bool) bool {
	if lock, found := l.objects.get(o.ID); found && !lock.visit(o.ID, o.Mode, r, each) {
		return false
	}
	for _, h := range l.ranges[o.ID.Table()] {
		if h.Has(o.ID) && !compatible(h.Mode, o.Mode) && !r.passes(h.by) {
			if !each(Obstacle{o.ID, h.by.Transaction}) {
				return false
			}
		}
	}
	if r.overtakes() {
		return true
	}
	for _, w := range l.wide {
		if !r.ahead(w) {
			break
		}
		if w.print.covers(o) && !each(Obstacle{o.ID, w.Transaction}) {
			return false
		}
	}
	return true
}

// visit calls each for the holders and earlier waiters of this object that block the request.
func (lock *objectLock) visit(id object.ID, mode command.LockMode, r *requester, each func(Obstacle) bool) bool {
	for _, h := range lock.holds {
		if !compatible(h.mode, mode) && !r.passes(h.by) && !each(Obstacle{id, h.by.Transaction}) {
			return false
		}
	}
	if r.overtakes() {
		return true
	}
	for _, w := range lock.waiting {
		if !r.ahead(w.w) {
			break
		}
		if !compatible(w.mode, mode) && !each(Obstacle{id, w.w.Transaction}) {
			return false
		}
	}
	return true
}

func (l *Table) visitSpan(s Range, r *requester, each func(Obstacle) bool) bool {
	going := true
	l.objects.ascend(s.Start, func(id object.ID, lock *objectLock) bool {
		if id >= s.End {
			return false
		}
		going = lock.visit(id, s.Mode, r, each)
		return going
	})
	if !going {
		return false
	}
	for _, h := range l.ranges[s.Start.Table()] {
		if h.Overlaps(s.Span) && !compatible(h.Mode, s.Mode) && !r.passes(h.by) && !each(Obstacle{By: h.by.Transaction}) {
			return false
		}
	}
	if r.overtakes() {
		return true
	}
	for _, w := range l.wide {
		if !r.ahead(w) {
			break
		}
		if w.print.crosses(s) && !each(Obstacle{By: w.Transaction}) {
			return false
		}
	}
	return true
}

func (l *Table) visitAll(r *requester, each func(Obstacle) bool) bool {
	going := true
	l.objects.ascend("", func(id object.ID, lock *objectLock) bool {
		if len(lock.holds) > 0 {
			going = each(Obstacle{id, lock.holds[0].by.Transaction})
		}
		return going
	})
	if !going {
		return false
	}
	for h := range l.allRanges {
		if !each(Obstacle{By: h.by.Transaction}) {
			return false
		}
	}
	for _, w := range l.waiters {
		if !r.ahead(w) {
			break
		}
		if !each(Obstacle{By: w.Transaction}) {
			return false
		}
	}
	return true
}

// allRanges yields the held range locks in ascending table order.
func (l *Table) allRanges(yield func(rangeHold) bool) {
	for _, table := range slices.Sorted(maps.Keys(l.ranges)) {
		for _, h := range l.ranges[table] {
			if !yield(h) {
				return
			}
		}
	}
}

// FindBlocker returns the first blocker of a command that is not queued yet. f is the command's lock set.
func (l *Table) Meets(f *Footprint, body command.Body) (first Obstacle, blocked bool) {
	r := l.requester(body)
	return l.meets(f, &r)
}

// firstBlocker returns the first blocker of a request.
func (l *Table) meets(f *Footprint, r *requester) (first Obstacle, blocked bool) {
	l.visit(f, r, func(o Obstacle) bool {
		first, blocked = o, true
		return false
	})
	return first, blocked
}
