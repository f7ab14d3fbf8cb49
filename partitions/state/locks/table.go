package locks

import (
	"slices"
	"sync"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/planted"
)

// Table is who holds what, and who waits for it. The goroutine that applies owns it: it changes it under mu,
// for those who list, and reads it without.
type Table struct {
	// Intents are what is locked exclusively, for those who read.
	Intents Intents

	mu      sync.Mutex
	holders map[object.TransactionID]*Holder
	objects ordered[*objectLock]           // that are held or waited for
	ranges  map[object.TableID][]rangeHold // that are held, by the table of their start
	spare   []*objectLock                  // empty, to be used again
	held    int                            // objects and ranges, each once for each transaction
	queue
}

// Holder is a transaction that has locks, or may get some.
type Holder struct {
	Transaction object.TransactionID
	Objects     []object.ID // in the order in which they were locked
	Ranges      []Range
}

// Count is how many objects and ranges it has.
func (h *Holder) Count() int { return len(h.Objects) + len(h.Ranges) }

// objectLock is an object that is held, waited for, or both.
type objectLock struct {
	holds   []hold
	waiting []waiting // in the order of the queue
	room    [1]hold   // for holds: most often there is one
}

type hold struct {
	by   *Holder
	mode command.LockMode
}

type waiting struct {
	w    *Waiter
	mode command.LockMode
}

type rangeHold struct {
	by *Holder
	Range
}

// maxSpareLocks bounds the locks that are kept to be used again, and what those keep.
const maxSpareLocks = 256

// Reset empties the table.
func (l *Table) Reset() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.Intents.reset()
	l.holders = make(map[object.TransactionID]*Holder)
	l.objects, l.ranges, l.held = ordered[*objectLock]{}, make(map[object.TableID][]rangeHold), 0
	l.queue = queue{byID: make(map[object.CommandID]*Waiter)}
}

// Idle reports whether nothing is held and nobody waits, so that no command has to look
// any further.
func (l *Table) Idle() bool { return l.held == 0 && len(l.waiters) == 0 }

// Held counts the objects and ranges that are held, each once for each transaction.
func (l *Table) Held() int { return l.held }

// compatible reports whether two may have the same at once.
func compatible(a, b command.LockMode) bool {
	return a == command.LockShared && b == command.LockShared
}

// Holds reports whether a transaction may have an object: it is locked, or the transaction has ranges.
func (l *Table) Holds(by *Holder, id object.ID) bool {
	if len(by.Ranges) > 0 {
		return true
	}
	lock, found := l.objects.get(id)
	return found && slices.ContainsFunc(lock.holds, func(h hold) bool { return h.by == by })
}

// alone reports whether nobody but a transaction holds anything or waits.
func (l *Table) alone(by *Holder) bool { return len(l.waiters) == 0 && l.held == by.Count() }

// Acquire gives a transaction what is in a footprint. What it had not, or not so, is added to fresh.
func (l *Table) Acquire(by *Holder, f, fresh *Footprint) {
	l.mu.Lock()
	defer l.mu.Unlock()
	before := by.Count()
	for _, o := range f.Objects {
		was, more := l.hold(by, o)
		if !more {
			continue
		}
		fresh.Objects = append(fresh.Objects, o)
		if o.Mode == command.LockExclusive && was != command.LockExclusive {
			l.Intents.add(o.ID)
		}
	}
	for _, s := range f.Ranges {
		table := s.Start.Table()
		if slices.Contains(l.ranges[table], rangeHold{by, s}) {
			continue // of the part before
		}
		l.ranges[table] = append(l.ranges[table], rangeHold{by, s})
		by.Ranges = append(by.Ranges, s)
		l.held++
		fresh.Ranges = append(fresh.Ranges, s)
		if s.Mode == command.LockExclusive {
			l.Intents.addSpan(s.Span)
		}
	}
	if before == 0 && by.Count() > 0 {
		l.holders[by.Transaction] = by
		if l.holding > 0 {
			l.considerOwn(by.Transaction)
		}
	}
}

// hold gives a transaction an object and reports whether that is more than it had. mu
// is held.
func (l *Table) hold(by *Holder, o Object) (was command.LockMode, more bool) {
	lock := l.lock(o.ID)
	for i := range lock.holds {
		if h := &lock.holds[i]; h.by == by {
			was = h.mode
			h.mode = max(was, o.Mode)
			return was, o.Mode > was
		}
	}
	lock.holds = append(lock.holds, hold{by, o.Mode})
	by.Objects = append(by.Objects, o.ID)
	l.held++
	return 0, true
}

// Release gives up all that a transaction holds. Those who waited for it are looked at by Next.
func (l *Table) Release(by *Holder) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if by.Count() > 0 {
		l.considerWide()
	}
	objects := by.Objects
	if len(objects) > leafSize && l.alone(by) && !planted.Is(planted.LostRelease) { // it is much faster to drop all at once
		l.objects.ascend("", func(id object.ID, lock *objectLock) bool {
			if lock.holds[0].mode == command.LockExclusive {
				l.Intents.remove(id)
			}
			return true
		})
		l.held -= len(objects)
		l.objects, objects = ordered[*objectLock]{}, nil
	}
	l.releaseObjects(by, objects)
	for _, s := range by.Ranges {
		if s.Mode == command.LockExclusive {
			l.Intents.removeSpan(s.Span)
		}
		l.objects.ascend(s.Start, func(id object.ID, lock *objectLock) bool {
			if id < s.End && len(lock.waiting) > 0 {
				l.consider(lock.waiting[0].w)
			}
			return id < s.End
		})
		table := s.Start.Table()
		if l.ranges[table] = slices.DeleteFunc(l.ranges[table], func(h rangeHold) bool { return h.by == by }); len(l.ranges[table]) == 0 {
			delete(l.ranges, table)
		}
	}
	l.held -= len(by.Ranges)
	delete(l.holders, by.Transaction)
	by.Objects, by.Ranges = nil, nil
}

// ReleaseFirst gives up as many objects as there is room for, in the order in which they were locked, or all that a
// transaction holds where that is as fast. It returns how many objects it has left.
func (l *Table) ReleaseFirst(by *Holder, room *int) (left int) {
	if n := len(by.Objects); n <= *room || l.alone(by) {
		*room = max(*room-n, 0)
		l.Release(by)
		return 0
	}
	l.ReleaseObjects(by, *room)
	*room = 0
	return len(by.Objects)
}

// ReleaseObjects gives up the first n objects that a transaction holds.
func (l *Table) ReleaseObjects(by *Holder, n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.considerWide()
	l.releaseObjects(by, by.Objects[:n])
	by.Objects = by.Objects[n:]
}

// releaseObjects takes objects from a transaction. mu is held.
func (l *Table) releaseObjects(by *Holder, objects []object.ID) {
	for _, id := range objects {
		if planted.Is(planted.LostRelease) && by.Transaction.Sequence%32 == 0 {
			continue
		}
		mode, lock := l.drop(by, id)
		if mode == command.LockExclusive {
			l.Intents.remove(id)
		}
		if lock == nil {
			continue
		}
		if len(lock.waiting) > 0 {
			l.consider(lock.waiting[0].w)
		}
		l.tidy(id, lock)
	}
}

// drop takes an object from a transaction and returns how it held it. mu is held.
func (l *Table) drop(by *Holder, id object.ID) (mode command.LockMode, lock *objectLock) {
	lock, found := l.objects.get(id)
	if !found {
		return 0, nil
	}
	for i, h := range lock.holds {
		if h.by == by {
			lock.holds = slices.Delete(lock.holds, i, i+1)
			l.held--
			return h.mode, lock
		}
	}
	return 0, lock
}

// lock returns the lock of an object, to be changed.
func (l *Table) lock(id object.ID) *objectLock {
	lock, found := l.objects.get(id)
	if found {
		return lock
	}
	if n := len(l.spare); n > 0 {
		lock, l.spare = l.spare[n-1], l.spare[:n-1]
	} else {
		lock = new(objectLock)
		lock.holds = lock.room[:0]
	}
	l.objects.set(id, lock)
	return lock
}

// tidy drops the lock of an object that nobody wants any more.
func (l *Table) tidy(id object.ID, lock *objectLock) {
	if len(lock.holds)+len(lock.waiting) == 0 {
		l.objects.remove(id)
		if len(l.spare) < maxSpareLocks && cap(lock.holds)+cap(lock.waiting) <= maxSpareLocks {
			l.spare = append(l.spare, lock)
		}
	}
}
