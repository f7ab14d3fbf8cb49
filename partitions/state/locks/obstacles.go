package locks

import (
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// requester is who wants a footprint.
type requester struct {
	id object.TransactionID // zero: none
	// waits says that it is in the queue, at ticket. One that is not comes after all
	// who are.
	waits  bool
	ticket Ticket
	// holds says that the transaction holds something here already. It passes those who
	// wait: they may be waiting for it.
	holds bool
	// oracle says that it brings objects in or out, or changes what a table is. It passes
	// those who wait.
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

// overtakes reports whether it does not matter to it who waits.
func (r *requester) overtakes() bool { return r.holds || r.oracle }

// ahead reports whether a waiter comes before the requester.
func (r *requester) ahead(w *Waiter) bool { return !r.waits || w.Ticket.before(r.ticket) }

// Obstacle is what a requester meets: a lock of a transaction, or another that waits
// (By is zero then where it is a single command). ID is empty where it is a range.
type Obstacle struct {
	ID object.ID
	By object.TransactionID
}

// visit calls each for what a footprint meets, until it returns false.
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

// visit is of one object.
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

// allRanges yields the ranges that are held, ascending by table.
func (l *Table) allRanges(yield func(rangeHold) bool) {
	for _, table := range slices.Sorted(maps.Keys(l.ranges)) {
		for _, h := range l.ranges[table] {
			if !yield(h) {
				return
			}
		}
	}
}

// Meets returns the first obstacle of a command that does not wait yet. f is its footprint.
func (l *Table) Meets(f *Footprint, body command.Body) (first Obstacle, blocked bool) {
	r := l.requester(body)
	return l.meets(f, &r)
}

// meets returns the first obstacle.
func (l *Table) meets(f *Footprint, r *requester) (first Obstacle, blocked bool) {
	l.visit(f, r, func(o Obstacle) bool {
		first, blocked = o, true
		return false
	})
	return first, blocked
}
