package rowlocks

import (
	"math"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// Release releases all locks of a transaction and cancels its waiting requests.
func (t *Table) Release(id object.TransactionID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.release(t.owners[id])
}

// releaseBatchSize is the number of object locks that are released while holding the mutex once. Other callers can
// use the table between batches.
const releaseBatchSize = 512

func (t *Table) release(o *lockOwner) {
	if o == nil {
		return
	}
	t.tickets++
	o.number, o.carried = t.tickets, command.LockGrant{} // invalidates the transaction's lock grant
	o.released = true
	delete(t.owners, o.id)
	// Its requests are canceled before its locks are dropped, or the wake-up below could grant one to an owner that is gone.
	for len(o.waiting) > 0 {
		t.cancel(o.waiting[0])
	}
	for _, r := range o.ranges {
		t.dropRanges(r)
	}
	t.noteDrained()
	if len(o.objects) > releaseBatchSize {
		t.wake(nil, true)
		go t.dropInBatches(o, t.term)
		return
	}
	t.drop(o, o.objects)
	t.wake(o.objects, len(o.ranges) > 0)
}

// dropInBatches removes the object locks of an already released owner, in the background. These locks no longer
// conflict with anything, so no waiter needs to be woken.
func (t *Table) dropInBatches(o *lockOwner, term uint64) {
	for more := true; more; {
		leave := t.throttleBulk(releaseBatchSize)
		t.mu.Lock()
		more = t.term == term && len(o.objects) > 0
		if more {
			first := max(0, len(o.objects)-releaseBatchSize)
			t.drop(o, o.objects[first:])
			o.objects = o.objects[:first:first]
		}
		t.mu.Unlock()
		leave()
	}
}

// drop removes o's locks on the given objects.
func (t *Table) drop(o *lockOwner, ids []object.ID) {
	for _, id := range ids {
		if l := t.object(id); l != nil {
			l.holds = slices.DeleteFunc(l.holds, func(h lockHolder) bool { return h.by == o })
			t.dropIfUnused(id, l)
		}
	}
}

// removeObjects removes ids from o.objects, and returns the index of the first removed element. The parameter end is
// a hint: the IDs are usually just before that index, so the search runs backwards from there.
func (o *lockOwner) removeObjects(ids []object.ID, end int) (first int) {
	gone := make(map[object.ID]bool, len(ids))
	for _, id := range ids {
		gone[id] = true
	}
	end = min(end, len(o.objects))
	left := len(gone)
	for first = end; first > 0 && left > 0; first-- {
		if gone[o.objects[first-1]] {
			left--
		}
	}
	if left > 0 {
		end = len(o.objects)
	}
	rest := slices.DeleteFunc(o.objects[first:end], func(id object.ID) bool { return gone[id] })
	o.objects = slices.Delete(o.objects, first+len(rest), end)
	return first
}

// Downgrade replaces a transaction's lock on an object by one in a weaker mode. It does nothing if there is no such lock.
func (t *Table) Downgrade(owner object.TransactionID, id object.ID, mode command.RowLockMode) {
	t.mu.Lock()
	defer t.mu.Unlock()
	l := t.object(id)
	if l == nil {
		return
	}
	if i := l.indexOf(t.owners[owner]); i >= 0 && l.holds[i].mode.Stronger(mode) == l.holds[i].mode {
		l.holds[i].mode = mode
		t.wake([]object.ID{id}, false)
	}
}

// ReleaseObjects releases a transaction's locks on the given objects. An ID may also be a command.TableRangeID or a RangeName.
func (t *Table) ReleaseObjects(id object.TransactionID, ids []object.ID) {
	end := math.MaxInt // each batch resumes where the previous one stopped, so the list is scanned once
	for len(ids) > releaseBatchSize {
		first := len(ids) - releaseBatchSize
		end = t.releaseObjects(id, ids[first:], end)
		ids = ids[:first]
	}
	t.releaseObjects(id, ids, end)
}

func (t *Table) releaseObjects(id object.TransactionID, ids []object.ID, end int) (first int) {
	defer t.throttleBulk(len(ids))()
	t.mu.Lock()
	defer t.mu.Unlock()
	o := t.owners[id]
	if o == nil {
		return 0
	}
	first = o.removeObjects(ids, end)
	t.drop(o, ids)
	tables := t.dropTableRanges(o, ids)
	escalated, _ := t.dropNamedRanges(o, ids)
	t.forget(o)
	t.noteDrained()
	t.wake(ids, tables || len(escalated) > 0)
	return first
}
