package rowlocks

import (
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// Drain blocks the requests of transactions that hold no lock yet, until Resume is called. The transactions that do
// hold locks can finish, and the returned channel is closed once none of them is left.
//
// Try ignores a drain. Its callers therefore first call Acquire with an empty request, which waits until the drain
// ends.
func (t *Table) Drain() <-chan struct{} {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.drains++
	if t.drained == nil {
		t.drained = make(chan struct{})
	}
	drained := t.drained
	t.noteDrained()
	return drained
}

// Resume ends one Drain. Drains may overlap.
func (t *Table) Resume() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.drains--
	if t.drains == 0 {
		t.drained = nil
		t.wake(nil, true)
	}
}

// Holders returns the transactions that hold locks.
func (t *Table) Holders() (ids []object.TransactionID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for id, o := range t.owners {
		if o.holds() {
			ids = append(ids, id)
		}
	}
	return ids
}

// noteDrained closes the channel of Drain if no transaction holds a lock. It is called whenever a transaction
// releases locks.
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

// blockedByDrain reports whether r must wait until the current Drain ends.
func (t *Table) blockedByDrain(r *Request) bool { return t.drains > 0 && r.by != nil && !r.by.holds() }

// Seize grants a command's request immediately, whether the request is new or already waiting. Other transactions,
// except r.Exempt, lose their conflicting locks on the requested objects, and their lock grants become invalid. A
// committing transaction keeps its locks, because its commit may already depend on them, but its lock grant becomes
// invalid too.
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
	lost := t.escalatedIn(r)
	for _, id := range slices.Concat(r.IDs, t.lockedIn(r.Spans)) {
		l := t.object(id)
		if l == nil {
			continue
		}
		l.holds = slices.DeleteFunc(l.holds, func(h lockHolder) bool {
			if !h.mode.Conflicts(r.Mode) || h.by.id == r.Exempt {
				return false
			}
			lost[h.by] = append(lost[h.by], id)
			return !h.by.lockDependent
		})
	}
	for o, ids := range lost {
		t.invalidateGrant(o)
		if !o.lockDependent {
			o.removeObjects(ids, len(o.objects))
			t.dropNamedRanges(o, ids)
		}
	}
	t.noteDrained()
	t.grantOverHolders(r)
}

// lockedIn returns the objects within spans that have an entry in the lock table.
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
