package locks

import (
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// SkipHeld grants a command at once, without the objects and ranges in which transactions have locks: these are taken out of the request,
// which must not be waiting. The transactions count as slow from then on.
func (t *Table) SkipHeld(r *Request) {
	defer t.queue(len(r.IDs))()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.skip(r, func(o *owner) bool {
		o.slow = true
		return true
	})
	t.enter(r)
	t.grant(r)
}

// SkipSlow takes out of a command's request, before it is made, the objects and ranges in which slow transactions have locks. So others
// queue up behind a command only once for each of these.
func (t *Table) SkipSlow(r *Request) {
	defer t.queue(len(r.IDs))()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.skip(r, func(o *owner) bool { return o.slow })
}

// skip takes out of a request what has a holder that counts. counts is called for all holders.
func (t *Table) skip(r *Request, counts func(*owner) bool) {
	held := func(id object.ID) (held bool) {
		t.holders(&Request{Mode: r.Mode, IDs: []object.ID{id}}, func(b blocker) bool {
			held = counts(b.by) || held
			return true
		})
		return held
	}
	r.IDs = slices.DeleteFunc(r.IDs, held)
	r.ranges = command.NewSpanSet(r.Spans) // it has not entered yet
	var taken []command.Span
	for _, id := range t.lockedIn(r.Spans) {
		if held(id) {
			taken = append(taken, command.Span{Start: id, End: id + "\x00"})
		}
	}
	for _, id := range r.tables() {
		if table := t.tables[id]; table != nil {
			for _, s := range table.ranges {
				if conflict(nil, r.Mode, s.by, s.Mode) && r.crosses(s) && counts(s.by) {
					taken = append(taken, s.Spans...)
				}
			}
		}
	}
	r.Spans = slices.DeleteFunc(r.Spans, command.NewSpanSet(taken).Overlaps)
}
