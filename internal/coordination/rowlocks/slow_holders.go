package rowlocks

import (
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// SkipHeld grants a command's request immediately, after removing from it the objects and ranges that transactions
// have locked. It marks these transactions as slow for SkipSlow. The request must not be waiting.
func (t *Table) SkipHeld(r *Request) {
	defer t.throttleBulk(len(r.IDs))()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.skip(r, func(o *lockOwner) bool {
		o.slow = true
		return true
	})
	t.enter(r)
	t.grant(r)
}

// SkipSlow removes from a command's request the objects and ranges that are locked by transactions that SkipHeld has
// marked as slow. Call it before Acquire. A slow transaction has already blocked one command and the requests queued
// behind it, and SkipSlow keeps it from doing so again.
func (t *Table) SkipSlow(r *Request) {
	defer t.throttleBulk(len(r.IDs))()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.skip(r, func(o *lockOwner) bool { return o.slow })
}

// skip removes from r the objects and ranges on which a transaction holds a conflicting lock, but only if the counts
// callback returns true for that transaction. The callback is called for every conflicting holder, even after it has
// returned true for an earlier one.
func (t *Table) skip(r *Request, counts func(*lockOwner) bool) {
	held := func(id object.ID) (held bool) {
		t.holders(&Request{Mode: r.Mode, IDs: []object.ID{id}}, func(b blocker) bool {
			held = counts(b.by) || held
			return true
		})
		return held
	}
	r.IDs = slices.DeleteFunc(r.IDs, held)
	r.ranges = command.NewSpanSet(r.Spans) // normally set by enter, which has not been called yet
	var taken []command.Span
	for _, id := range t.lockedIn(r.Spans) {
		if held(id) {
			taken = append(taken, command.ObjectSpan(id))
		}
	}
	for _, id := range r.tables() {
		if table := t.tables[id]; table != nil {
			for _, s := range table.ranges {
				if conflict(nil, r.Mode, s.by, s.Mode) && r.rangesOverlap(s) && counts(s.by) {
					taken = append(taken, s.Spans...)
				}
			}
		}
	}
	r.Spans = slices.DeleteFunc(r.Spans, command.NewSpanSet(taken).Overlaps)
}
