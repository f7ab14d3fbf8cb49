package locks

import (
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// blocker is what keeps a request from being granted.
type blocker struct {
	by      *owner   // who holds a lock; nil: a command that is under way
	waiting *Request // or who waits before it
}

// conflict reports whether two who are not the same cannot have something at once.
func conflict(a *owner, am command.RowLock, b *owner, bm command.RowLock) bool {
	return a != b && am.Conflicts(bm) && (b == nil || !b.gone) // commands have the same owner: none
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

// blockers calls each for all that is in the way of a request, until it returns false.
func (t *Table) blockers(r *Request, each func(blocker) bool) {
	if t.holders(r, each) && !r.overtakes {
		t.before(r, each)
	}
}

// holders calls each for what is held.
func (t *Table) holders(r *Request, each func(blocker) bool) bool {
	for _, id := range r.IDs {
		table := t.tables[id.Table()]
		if table == nil {
			continue
		}
		if l := table.objects[id]; l != nil && !l.holders(r, each) {
			return false
		}
		for _, s := range table.ranges {
			if conflict(r.by, r.Mode, s.by, s.Mode) && s.covers(id) && !each(blocker{by: s.by}) {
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

// holders calls each for what is held in a request's ranges.
func (l *tableLocks) holders(r *Request, each func(blocker) bool) bool {
	for id, o := range l.objects {
		if r.covers(id) && !o.holders(r, each) {
			return false
		}
	}
	for _, s := range l.ranges {
		if conflict(r.by, r.Mode, s.by, s.Mode) && r.crosses(s) && !each(blocker{by: s.by}) {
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
		if n > 0 && r.Mode.Conflicts(command.RowLock(mode)) && !each(blocker{}) {
			return false
		}
	}
	return true
}

// before calls each for those who wait, have asked earlier, do not stand aside, and wait neither for
// the request's own transaction nor for the end of a Drain.
func (t *Table) before(r *Request, each func(blocker) bool) {
	ask := func(w *Request) (going bool) {
		return w.aside || !conflict(r.by, r.Mode, w.by, w.Mode) || t.shutOut(w) || t.waitsFor(w, r.by) || each(blocker{waiting: w})
	}
	if len(r.Spans) > 0 {
		for _, w := range t.waiting {
			if w.ticket >= r.ticket || w.meets(r) && !ask(w) {
				return
			}
		}
		return
	}
	for _, id := range r.IDs {
		if l := t.object(id); l != nil {
			for _, w := range l.waiting {
				if w.ticket >= r.ticket {
					break
				}
				if !ask(w) {
					return
				}
			}
		}
		for _, w := range t.wide {
			if w.ticket >= r.ticket {
				break
			}
			if w.covers(id) && !ask(w) {
				return
			}
		}
	}
}

// waitsFor reports whether a request waits for what a transaction holds.
func (t *Table) waitsFor(w *Request, o *owner) (waits bool) {
	if o == nil || !o.holds() {
		return false
	}
	t.holders(w, func(b blocker) bool {
		waits = b.by == o
		return !waits
	})
	return waits
}

// covers reports whether an object is in the request's ranges.
func (r *Request) covers(id object.ID) bool { return r.ranges.Has(id) }

// crosses reports whether ranges of two requests overlap.
func (r *Request) crosses(o *Request) bool {
	if len(r.ranges) > len(o.ranges) {
		r, o = o, r
	}
	return slices.ContainsFunc(r.ranges, o.ranges.Overlaps)
}

// meets reports whether something that a request names is in another's ranges.
func (r *Request) meets(o *Request) bool {
	for _, id := range r.IDs {
		if o.covers(id) {
			return true
		}
	}
	for _, id := range o.IDs {
		if r.covers(id) {
			return true
		}
	}
	return r.crosses(o)
}
