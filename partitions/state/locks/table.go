package locks

import (
	"slices"
	"sync"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/planted"
)

// Table tracks the held locks and their waiters. The apply goroutine owns it and reads it without locking, but
// modifies it under mu so that other goroutines can list it.
type Table struct {
	// Intents exposes the exclusive locks to readers.
	Intents WriteIntents
	// HasStaged reports whether an uncommitted transaction has staged an effect on an object. The table calls it on the
	// apply goroutine, for objects in sparse locks.
	HasStaged func(object.TransactionID, object.ID) bool
	// Hides is like HasStaged, but reports whether the id is in a range that the transaction writes in place.
	Hides func(object.TransactionID, object.ID) bool

	mu      sync.Mutex
	holders map[object.TransactionID]*Holder
	objects orderedMap[*objectLock]        // objects that are locked or waited for
	ranges  map[object.TableID][]rangeHold // held range locks, by the table of their start key
	spare   []*objectLock                  // free list
	held    int                            // number of held locks, counted once per holder
	waitQueue
}

// Holder is a transaction that holds locks or may acquire some.
type Holder struct {
	Transaction object.TransactionID
	Objects     []object.ID // in acquisition order
	Ranges      []Range
	phase       Phase // guarded by WriteIntents.mu
}

// Count returns the number of object and range locks that h holds.
func (h *Holder) Count() int { return len(h.Objects) + len(h.Ranges) }

// objectLock lists the holders and waiters of one object.
type objectLock struct {
	holds      []objectHold
	waiting    []objectWaiter // in queue order
	inlineHold [1]objectHold  // backs holds in the common case of one holder
}

type objectHold struct {
	by   *Holder
	mode command.LockMode
}

type objectWaiter struct {
	w    *Waiter
	mode command.LockMode
}

type rangeHold struct {
	by *Holder
	Range
}

// maxSpareLocks limits the length of the free list, and the slice capacity that a lock on it may retain.
const maxSpareLocks = 256

// Reset empties the table.
func (l *Table) Reset() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.Intents.reset()
	l.holders = make(map[object.TransactionID]*Holder)
	l.objects, l.ranges, l.held = orderedMap[*objectLock]{}, make(map[object.TableID][]rangeHold), 0
	l.waitQueue = waitQueue{byID: make(map[object.CommandID]*Waiter)}
}

// Idle reports whether no locks are held and no commands wait, so that commands can skip conflict checks.
func (l *Table) Idle() bool { return l.held == 0 && len(l.waiters) == 0 }

// Held returns the number of held object and range locks, counted once per holder.
func (l *Table) Held() int { return l.held }

// compatible reports whether two transactions may hold a lock in these modes at the same time.
func compatible(a, b command.LockMode) bool {
	return a == b && (a == command.LockShared || a == command.LockSparse)
}

// MayHold reports whether a transaction may hold a lock on an object. It is true if the transaction has locked that
// object or any range.
func (l *Table) MayHold(by *Holder, id object.ID) bool {
	if len(by.Ranges) > 0 {
		return true
	}
	lock, found := l.objects.get(id)
	return found && slices.ContainsFunc(lock.holds, func(h objectHold) bool { return h.by == by })
}

// isSoleUser reports whether all held locks belong to the given holder and no command waits.
func (l *Table) isSoleUser(by *Holder) bool { return len(l.waiters) == 0 && l.held == by.Count() }

// Acquire grants the locks in f to the transaction of the given holder. The locks that are new or upgraded are also
// appended to the output parameter fresh.
func (l *Table) Acquire(by *Holder, f, fresh *LockSet) {
	l.mu.Lock()
	defer l.mu.Unlock()
	before := by.Count()
	for _, o := range f.Objects {
		was, more := l.grantObject(by, o)
		if !more {
			continue
		}
		fresh.Objects = append(fresh.Objects, o)
		if o.Mode == command.LockExclusive && was != command.LockExclusive {
			l.Intents.add(by, o.ID)
		}
	}
	for _, s := range f.Ranges {
		table := s.Start.Table()
		if slices.Contains(l.ranges[table], rangeHold{by, s}) {
			continue // acquired by an earlier command of the transaction
		}
		l.ranges[table] = append(l.ranges[table], rangeHold{by, s})
		by.Ranges = append(by.Ranges, s)
		l.held++
		fresh.Ranges = append(fresh.Ranges, s)
		if s.hasIntent() {
			l.Intents.addSpan(rangeHold{by, s})
		}
	}
	if before == 0 && by.Count() > 0 {
		l.holders[by.Transaction] = by
		if l.queueSkippers > 0 {
			l.addTransactionCandidates(by.Transaction)
		}
	}
}

// grantObject grants a transaction an object lock. It returns the previous mode and whether the lock is new or
// upgraded. The caller holds mu.
func (l *Table) grantObject(by *Holder, o Object) (was command.LockMode, more bool) {
	lock := l.lock(o.ID)
	for i := range lock.holds {
		if h := &lock.holds[i]; h.by == by {
			was = h.mode
			h.mode = max(was, o.Mode)
			return was, o.Mode > was
		}
	}
	lock.holds = append(lock.holds, objectHold{by, o.Mode})
	by.Objects = append(by.Objects, o.ID)
	l.held++
	return 0, true
}

// Release releases all locks of a transaction. Next will recheck their waiters.
func (l *Table) Release(by *Holder) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if by.Count() > 0 {
		l.addRangeCandidates()
	}
	objects := by.Objects
	if len(objects) > leafSize && l.isSoleUser(by) && !planted.Is(planted.LostRelease) { // dropping the whole map is much faster
		l.objects.ascend("", func(id object.ID, lock *objectLock) bool {
			if lock.holds[0].mode == command.LockExclusive {
				l.Intents.remove(id)
			}
			return true
		})
		l.held -= len(objects)
		l.objects, objects = orderedMap[*objectLock]{}, nil
	}
	l.releaseObjects(by, objects)
	for _, s := range by.Ranges {
		if s.hasIntent() {
			l.Intents.removeSpan(rangeHold{by, s})
		}
		l.objects.ascend(s.Start, func(id object.ID, lock *objectLock) bool {
			if id < s.End && len(lock.waiting) > 0 {
				l.addCandidate(lock.waiting[0].w)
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

// ReleaseFirst releases up to *budget of a holder's object locks, in acquisition order, and deducts them from
// *budget. It releases all of the holder's locks if the budget covers its object locks. It also does so if no other
// transaction holds or waits for a lock, because that case is fast. It returns the number of object locks still
// held.
func (l *Table) ReleaseFirst(by *Holder, budget *int) (left int) {
	if n := len(by.Objects); n <= *budget || l.isSoleUser(by) {
		*budget = max(*budget-n, 0)
		l.Release(by)
		return 0
	}
	l.ReleaseObjects(by, *budget)
	*budget = 0
	return len(by.Objects)
}

// ReleaseObjects releases the first n object locks of a transaction.
func (l *Table) ReleaseObjects(by *Holder, n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.addRangeCandidates()
	l.releaseObjects(by, by.Objects[:n])
	by.Objects = by.Objects[n:]
}

// releaseObjects releases a transaction's locks on the given objects. The caller holds mu.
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
			l.addCandidate(lock.waiting[0].w)
		}
		l.dropIfUnused(id, lock)
	}
}

// drop removes a transaction's hold on an object and returns its mode. The caller holds mu.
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

// lock returns the objectLock for id, creating it if necessary.
func (l *Table) lock(id object.ID) *objectLock {
	lock, found := l.objects.get(id)
	if found {
		return lock
	}
	if n := len(l.spare); n > 0 {
		lock, l.spare = l.spare[n-1], l.spare[:n-1]
	} else {
		lock = new(objectLock)
		lock.holds = lock.inlineHold[:0]
	}
	l.objects.set(id, lock)
	return lock
}

// dropIfUnused removes an objectLock that has neither holders nor waiters.
func (l *Table) dropIfUnused(id object.ID, lock *objectLock) {
	if len(lock.holds)+len(lock.waiting) == 0 {
		l.objects.remove(id)
		if len(l.spare) < maxSpareLocks && cap(lock.holds)+cap(lock.waiting) <= maxSpareLocks {
			l.spare = append(l.spare, lock)
		}
	}
}
