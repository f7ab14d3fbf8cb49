package locks

import (
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// Drain has transactions that hold nothing wait for their first lock, until Resume: so there comes
// a moment at which nobody holds any. Then the channel is closed. (Who does
// not wait for others' locks asks for none first, which is granted at the end of a Drain.)
func (t *Table) Drain() <-chan struct{} {
	t.mu.Lock()
	defer t.mu.Unlock()
	drained := make(chan struct{})
	t.draining, t.drained = true, drained
	t.noteDrained()
	return drained
}

// Resume ends a Drain.
func (t *Table) Resume() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.draining, t.drained = false, nil
	t.wake(nil, true)
}

// noteDrained is called where a transaction has given something up.
func (t *Table) noteDrained() {
	if t.drained == nil {
		return
	}
	for _, o := range t.owners {
		if o.holds() {
			return
		}
	}
	close(t.drained)
	t.drained = nil
}

// shutOut reports whether a request has to wait for the end of a Drain.
func (t *Table) shutOut(r *Request) bool { return t.draining && r.by != nil && !r.by.holds() }

// Seize grants a command its objects at once, whether it waits for them or was not asked for yet.
// Transactions that have locked them lose these locks; a grant of theirs stands no more. Those that
// are being committed keep the locks, which they may have relied on already.
func (t *Table) Seize(r *Request) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch r.state {
	case isWaiting:
		t.dequeue(r)
		defer close(r.ready)
	case isGranted:
		return
	default:
		t.enter(r)
	}
	lost := make(map[*owner][]object.ID)
	for _, id := range slices.Concat(r.IDs, t.lockedIn(r.Spans)) {
		l := t.object(id)
		if l == nil {
			continue
		}
		l.holds = slices.DeleteFunc(l.holds, func(h hold) bool {
			if !h.mode.Conflicts(r.Mode) || h.by.id == r.Spared {
				return false
			}
			lost[h.by] = append(lost[h.by], id)
			return !h.by.relies
		})
	}
	for o, ids := range lost {
		t.tickets++
		o.number = t.tickets
		if !o.relies {
			o.lose(ids, len(o.objects))
		}
	}
	t.noteDrained()
	t.grant(r)
}

// lockedIn lists the objects in spans that somebody has locked.
func (t *Table) lockedIn(spans []command.Span) (ids []object.ID) {
	r := &Request{Spans: spans, ranges: command.NewSpanSet(spans)}
	for _, id := range r.tables() {
		if table := t.tables[id]; table != nil {
			for id := range table.objects {
				if r.covers(id) {
					ids = append(ids, id)
				}
			}
		}
	}
	return ids
}
