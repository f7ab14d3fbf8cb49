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
	queued   bool
	position QueuePosition
	// holdsLocks is true if the transaction already holds a lock here. It then skips the queue, because the waiters
	// may be waiting for it.
	holdsLocks bool
	// fromOracle is true if the command moves objects or changes a table. Such commands skip the queue.
	fromOracle bool
	// assumesStaged makes a sparse lock block all objects of its range.
	assumesStaged bool
	// arrives is true for an Arrive. Sparse locks block it only in hidden ranges: they cannot have staged its objects, but may
	// need them.
	arrives bool
	// validatedRanges is true if the leader has validated the command's shared ranges. It has then waited for prepared bulk
	// loads and seen committed ones, so sparse locks do not block those ranges.
	validatedRanges bool
	// sparse is true for a command of a sparse bulk load. Shared ranges block its last command instead of its objects.
	sparse bool
}

func (l *Table) requester(body command.Body) requester {
	var r requester
	switch b := body.(type) {
	case *command.Prepare:
		r.id, r.sparse, r.validatedRanges = b.Transaction, b.Bulk.Sparse, b.Evaluated != nil && !b.LocksTables
	case *command.Arrive:
		return requester{fromOracle: true, arrives: true}
	case *command.Depart, *command.InstallTable, *command.DropTable:
		return requester{fromOracle: true, assumesStaged: true}
	}
	r.holdsLocks = l.holders[r.id] != nil
	return r
}

func (r *requester) isHolder(t *Holder) bool {
	return t.Transaction == r.id && !r.id.IsZero()
}

// skipsQueue reports whether the requester ignores queued waiters and is blocked only by held locks.
func (r *requester) skipsQueue() bool { return r.holdsLocks || r.fromOracle }

// isBehind reports whether w is ahead of the requester in the queue.
func (r *requester) isBehind(w *Waiter) bool { return !r.queued || w.Position.before(r.position) }

// Blocker is a held lock or an earlier waiter that blocks a request. By is zero for a waiter outside any
// transaction. ID is empty if the conflict is between ranges.
type Blocker struct {
	ID object.ID
	By object.TransactionID
}

// visitBlockers passes every blocker of f to the callback, until the callback returns false.
func (l *Table) visitBlockers(f *LockSet, r *requester, each func(Blocker) bool) bool {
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

func (l *Table) visitObject(o Object, r *requester, each func(Blocker) bool) bool {
	if lock, found := l.objects.get(o.ID); found && !lock.visit(o.ID, o.Mode, r, each) {
		return false
	}
	for _, h := range l.ranges[o.ID.Table()] {
		if h.Has(o.ID) && !r.isHolder(h.by) && l.blocksObject(h, o, r) {
			if !each(Blocker{o.ID, h.by.Transaction}) {
				return false
			}
		}
	}
	if r.skipsQueue() {
		return true
	}
	for _, w := range l.rangeWaiters {
		if !r.isBehind(w) {
			break
		}
		if w.lockSet.conflictsWithObject(o) && !each(Blocker{o.ID, w.Transaction}) {
			return false
		}
	}
	return true
}

// blocksObject reports whether another transaction's range lock blocks a request for an object in the range.
func (l *Table) blocksObject(h rangeHold, o Object, r *requester) bool {
	switch h.Mode {
	case command.LockSparse:
		if r.assumesStaged {
			return !r.arrives
		}
		return l.Hides(h.by.Transaction, o.ID) || !r.arrives && l.HasStaged(h.by.Transaction, o.ID)
	case command.LockShared:
		return o.Mode != command.LockShared && !r.sparse
	}
	return true
}

// blocksRange reports whether another transaction's range lock blocks a request for an overlapping range.
func (h rangeHold) blocksRange(s Range, r *requester) bool {
	if h.Mode == command.LockSparse && (r.arrives || r.validatedRanges && s.Mode == command.LockShared) {
		return false
	}
	return !compatible(h.Mode, s.Mode)
}

// visit reports to the callback every holder and every earlier waiter of this object that blocks the request. It
// stops and returns false as soon as the callback does.
func (lock *objectLock) visit(id object.ID, mode command.LockMode, r *requester, each func(Blocker) bool) bool {
	for _, h := range lock.holds {
		if !compatible(h.mode, mode) && !r.isHolder(h.by) && !each(Blocker{id, h.by.Transaction}) {
			return false
		}
	}
	if r.skipsQueue() {
		return true
	}
	for _, w := range lock.waiting {
		if !r.isBehind(w.w) {
			break
		}
		if !compatible(w.mode, mode) && !each(Blocker{id, w.w.Transaction}) {
			return false
		}
	}
	return true
}

func (l *Table) visitSpan(s Range, r *requester, each func(Blocker) bool) bool {
	going := true
	l.objects.ascend(s.Start, func(id object.ID, lock *objectLock) bool {
		if id >= s.End || s.Mode == command.LockSparse {
			return false
		}
		going = lock.visit(id, s.Mode, r, each)
		return going
	})
	if !going {
		return false
	}
	for _, h := range l.ranges[s.Start.Table()] {
		if h.Overlaps(s.Span) && h.blocksRange(s, r) && !r.isHolder(h.by) && !each(Blocker{By: h.by.Transaction}) {
			return false
		}
	}
	if r.skipsQueue() {
		return true
	}
	for _, w := range l.rangeWaiters {
		if !r.isBehind(w) {
			break
		}
		if w.lockSet.conflictsWithRange(s) && !each(Blocker{By: w.Transaction}) {
			return false
		}
	}
	return true
}

func (l *Table) visitAll(r *requester, each func(Blocker) bool) bool {
	going := true
	l.objects.ascend("", func(id object.ID, lock *objectLock) bool {
		if len(lock.holds) > 0 {
			going = each(Blocker{id, lock.holds[0].by.Transaction})
		}
		return going
	})
	if !going {
		return false
	}
	for h := range l.allRanges {
		if !each(Blocker{By: h.by.Transaction}) {
			return false
		}
	}
	for _, w := range l.waiters {
		if !r.isBehind(w) {
			break
		}
		if !each(Blocker{By: w.Transaction}) {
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
func (l *Table) FindBlocker(f *LockSet, body command.Body) (first Blocker, blocked bool) {
	r := l.requester(body)
	return l.firstBlocker(f, &r)
}

// firstBlocker returns the first blocker of a request.
func (l *Table) firstBlocker(f *LockSet, r *requester) (first Blocker, blocked bool) {
	l.visitBlockers(f, r, func(o Blocker) bool {
		first, blocked = o, true
		return false
	})
	return first, blocked
}
