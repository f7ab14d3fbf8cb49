package rowlocks

import (
	"slices"

	"github.com/ssmr/ssmr/internal/object"
)

// mayHaveCycle is a cheap, conservative test of whether r can be part of a wait cycle. It visits each object once
// and ignores lock modes. The exact test, findCycle, examines every pair of waiters for an object, which is
// wasteful in the common case of a long queue without a deadlock.
func (t *Table) mayHaveCycle(r *Request) bool {
	if len(r.Spans) > 0 {
		return true
	}
	s := cycleSearch{table: t, start: r, objects: make(map[object.ID]bool), owners: make(map[*lockOwner]bool), requests: make(map[*Request]bool)}
	s.add(r)
	for len(s.next) > 0 {
		q := s.next[len(s.next)-1]
		s.next = s.next[:len(s.next)-1]
		if len(q.Spans) > 0 || slices.ContainsFunc(q.IDs, func(id object.ID) bool { return s.visit(q, id) }) {
			return true
		}
	}
	return false
}

// cycleSearch holds the state of mayHaveCycle while it visits the requests that the start request may be waiting
// for.
type cycleSearch struct {
	table    *Table
	start    *Request
	objects  map[object.ID]bool // visited objects; true if start's transaction holds a lock on it
	owners   map[*lockOwner]bool
	requests map[*Request]bool
	next     []*Request // requests that remain to be visited
}

func (s *cycleSearch) add(q *Request) {
	if !s.requests[q] {
		s.requests[q] = true
		s.next = append(s.next, q)
	}
}

// holder adds the waiting requests of the lock holder o to the search.
func (s *cycleSearch) holder(o *lockOwner) {
	if o != nil && !s.owners[o] {
		s.owners[o] = true
		for _, w := range o.waiting {
			s.add(w)
		}
	}
}

// visit examines an object that q waits for. It reports whether that wait may lead back to the start request.
func (s *cycleSearch) visit(q *Request, id object.ID) bool {
	if q.ticket > s.start.ticket && slices.Contains(s.start.IDs, id) {
		return true // q is queued behind the start request
	}
	had, visited := s.objects[id]
	if visited {
		return had && q != s.start
	}
	table := s.table.tables[id.Table()]
	l := table.objects[id]
	for _, h := range l.holds {
		had = had || h.by == s.start.by
		s.holder(h.by)
	}
	for _, r := range table.ranges {
		if r.covers(id) {
			had = had || r.by != nil && r.by == s.start.by
			s.holder(r.by)
		}
	}
	s.objects[id] = had
	for _, w := range l.waiting { // a waiter for only this object leads nowhere new
		if len(w.IDs) > 1 && (q != s.start || w.ticket < q.ticket) {
			s.add(w)
		}
	}
	for _, w := range s.table.rangeWaiters {
		if (q != s.start || w.ticket < q.ticket) && w.covers(id) {
			s.add(w)
		}
	}
	return had && (q != s.start || l.waiting[0] != q) // if start's transaction holds the object, an earlier waiter may be waiting for it
}
