package locks

import (
	"math"
	"slices"

	"github.com/ssmr/ssmr/internal/object"
)

// Release gives up all that a transaction holds, or waits for.
func (t *Table) Release(id object.TransactionID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.release(t.owners[id])
}

// pieceObjects is how many objects are given up at once. Others get their turn in between.
const pieceObjects = 512

func (t *Table) release(o *owner) {
	if o == nil {
		return
	}
	t.tickets++
	o.number = t.tickets // from now on a grant of its stands no more
	o.gone = true
	delete(t.owners, o.id)
	for len(o.waiting) > 0 {
		t.cancel(o.waiting[0])
	}
	for _, r := range o.ranges {
		t.dropRanges(r)
	}
	t.noteDrained()
	if len(o.objects) > pieceObjects {
		t.wake(nil, true)
		go t.dropRest(o, t.term)
		return
	}
	t.drop(o, o.objects)
	t.wake(o.objects, len(o.ranges) > 0)
}

// dropRest takes the locks of an owner that is gone off its objects. They are in nobody's way, so nobody waits for it.
func (t *Table) dropRest(o *owner, term uint64) {
	for more := true; more; {
		leave := t.queue(pieceObjects)
		t.mu.Lock()
		if more = t.term == term && len(o.objects) > 0; more {
			first := max(0, len(o.objects)-pieceObjects)
			t.drop(o, o.objects[first:])
			o.objects = o.objects[:first:first]
		}
		t.mu.Unlock()
		leave()
	}
}

// drop takes an owner's locks off objects.
func (t *Table) drop(o *owner, ids []object.ID) {
	for _, id := range ids {
		if l := t.object(id); l != nil {
			l.holds = slices.DeleteFunc(l.holds, func(h hold) bool { return h.by == o })
			t.tidy(id, l)
		}
	}
}

// lose takes objects out of the owner's list. Mostly they are the last ones before end. It returns where the first was.
func (o *owner) lose(ids []object.ID, end int) (first int) {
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

// ReleaseObjects gives up some objects that a transaction has locked.
func (t *Table) ReleaseObjects(id object.TransactionID, ids []object.ID) {
	end := math.MaxInt // a piece is looked for before the last one, so that the list is searched once
	for len(ids) > pieceObjects {
		first := len(ids) - pieceObjects
		end = t.releaseObjects(id, ids[first:], end)
		ids = ids[:first]
	}
	t.releaseObjects(id, ids, end)
}

func (t *Table) releaseObjects(id object.TransactionID, ids []object.ID, end int) (first int) {
	defer t.queue(len(ids))()
	t.mu.Lock()
	defer t.mu.Unlock()
	o := t.owners[id]
	if o == nil {
		return 0
	}
	first = o.lose(ids, end)
	t.drop(o, ids)
	t.forget(o)
	t.noteDrained()
	t.wake(ids, false)
	return first
}
