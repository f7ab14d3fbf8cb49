package locking

import (
	"maps"
	"slices"
	"sync"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/coordination/rowlocks"
	"github.com/ssmr/ssmr/internal/object"
)

// ledger is the record of a transaction's locks in partitions. It sends no requests.
type ledger struct {
	// mu excludes Reclaim and HasLeases. It is held to use grants, and to change objects, alsoIn and spans.
	mu sync.Mutex

	owner    object.TransactionID // zero until the transaction first needs an id
	objects  map[object.ID]heldLock
	countIn  map[object.PartitionID]int // number of objects and tables that are locked in each partition
	order    []orderedLock              // the keys of objects, sorted by mark
	acquired int                        // see Count
	// alsoIn holds the other partitions in which an object was locked before. They stay in countIn, because only their
	// grants can show that the lock was never interrupted.
	alsoIn map[object.ID][]object.PartitionID
	// kept holds the locks from the previous attempt that the current attempt has not requested yet.
	kept map[object.ID]bool
	// ranges holds the partitions in which key ranges are locked. Range locks are held until the transaction ends.
	ranges map[object.PartitionID]bool
	spans  map[heldSpan]struct{} // all locked key ranges, including those of table locks
	// writtenByRange holds the tables in which writes have locked key ranges. Partitions cannot tell those from table locks.
	writtenByRange map[object.TableID]bool
	// grants identifies the transaction's locks in each partition.
	grants map[object.PartitionID]command.LockGrant
	// unconfirmed holds the locks whose release got no response, and may still reach a leader. Such a release would not change
	// the grant, so the transaction must fail if it needs one of these locks again.
	unconfirmed map[object.ID]bool
}

type heldLock struct {
	mode     command.RowLockMode
	inserted bool // see MarkInserted
	in       object.PartitionID
}

type heldSpan struct {
	span command.Span
	mode command.RowLockMode
	in   object.PartitionID
}

type orderedLock struct {
	id   object.ID
	mark int // the result of Count just before the lock was first acquired
}

func (l *ledger) setOwner(owner object.TransactionID) {
	l.owner = owner
	l.grants = make(map[object.PartitionID]command.LockGrant)
	l.objects = make(map[object.ID]heldLock)
	l.countIn = make(map[object.PartitionID]int)
}

// Count returns a positive number that grows with each new lock. It marks the point from which UnlockExcept and
// UnlockOthers release locks.
func (l *ledger) Count() int { return l.acquired + 1 }

// takenSince returns the end of l.order that has the locks taken after Count returned mark.
func (l *ledger) takenSince(mark int) []orderedLock {
	first, _ := slices.BinarySearchFunc(l.order, mark, func(lock orderedLock, mark int) int { return lock.mark - mark })
	return l.order[first:]
}

// compactOrder removes the forgotten locks from l.order.
func (l *ledger) compactOrder() {
	l.order = slices.DeleteFunc(l.order, func(lock orderedLock) bool { return l.objects[lock.id].mode == 0 })
}

// note records an acquired lock.
func (l *ledger) note(id object.ID, mode command.RowLockMode, in object.PartitionID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	held, known := l.objects[id]
	switch i := slices.Index(l.alsoIn[id], in); {
	case !known:
		l.order = append(l.order, orderedLock{id, l.Count()})
		l.acquired++
		l.countIn[in]++
	case i >= 0:
		l.alsoIn[id][i] = held.in
	case held.in != in:
		if l.alsoIn == nil {
			l.alsoIn = make(map[object.ID][]object.PartitionID)
		}
		l.alsoIn[id] = append(l.alsoIn[id], held.in)
		l.countIn[in]++
	}
	l.objects[id] = heldLock{mode.Stronger(held.mode), held.inserted, in}
	delete(l.kept, id)
}

// addByPartition adds an object to the lists of the partitions in which it is locked.
func (l *ledger) addByPartition(id object.ID, byPartition map[object.PartitionID][]object.ID) {
	if held, ok := l.objects[id]; ok {
		byPartition[held.in] = append(byPartition[held.in], id)
	}
	for _, p := range l.alsoIn[id] {
		byPartition[p] = append(byPartition[p], id)
	}
}

// forget removes the record of an object's lock, except from l.order.
func (l *ledger) forget(id object.ID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if held, ok := l.objects[id]; ok {
		l.countIn[held.in]--
	}
	for _, p := range l.alsoIn[id] {
		l.countIn[p]--
	}
	delete(l.objects, id)
	delete(l.alsoIn, id)
	delete(l.kept, id)
}

func (l *ledger) noteUnconfirmed(ids []object.ID) {
	if l.unconfirmed == nil && len(ids) > 0 {
		l.unconfirmed = make(map[object.ID]bool)
	}
	for _, id := range ids {
		l.unconfirmed[id] = true
	}
}

// isUnconfirmedRange reports whether an unconfirmed release of a table lock may remove a lock on s. The mode does not matter,
// because a leader does not record a range that the transaction seems to hold in a stronger mode.
func (l *ledger) isUnconfirmedRange(s command.Span) bool {
	table := s.Start.Table()
	return len(l.unconfirmed) > 0 && s == command.TableSpan(table) &&
		(l.unconfirmed[command.TableRangeID(table, command.BlockWrites)] || l.unconfirmed[command.TableRangeID(table, command.ForUpdate)])
}

// has reports whether an object is locked in the given mode or a stronger one.
func (l *ledger) has(id object.ID, mode command.RowLockMode) bool {
	held := l.objects[id].mode
	return held != 0 && held.Stronger(mode) == held
}

func (l *ledger) hasIn(p object.PartitionID) bool { return l.ranges[p] || l.countIn[p] > 0 }

// HoldsIn reports whether an object is locked in partition p, in the given mode or a stronger one.
func (l *ledger) HoldsIn(p object.PartitionID, id object.ID, mode command.RowLockMode) bool {
	return l.has(id, mode) && l.objects[id].in == p
}

// Bytes returns the approximate memory of the locks beyond MaxLocks, on this node and on the leaders.
func (l *ledger) Bytes() int64 {
	return lockBytes * int64(max(0, len(l.objects)+len(l.spans)-MaxLocks))
}

func (l *ledger) noteSpans(spans []command.Span, mode command.RowLockMode, in object.PartitionID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.spans == nil {
		l.spans = make(map[heldSpan]struct{})
	}
	for _, s := range spans {
		l.spans[heldSpan{s, mode, in}] = struct{}{}
	}
}

func (l *ledger) forgetTableRange(r tableRange) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.countIn[r.in]--
	delete(l.spans, heldSpan{command.TableSpan(r.table), r.mode, r.in})
}

// MarkInserted records that the transaction has created an object. Call it before the object leaves the read/write set.
func (l *ledger) MarkInserted(id object.ID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if held, ok := l.objects[id]; ok {
		held.inserted = true
		l.objects[id] = held
	}
}

// UnmarkInserted makes Escalate treat the locks of inserted objects like any others.
func (l *ledger) UnmarkInserted() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for id, held := range l.objects {
		held.inserted = false
		l.objects[id] = held
	}
}

// dropGrant removes the grant of a partition from l.grants for each partition in which the transaction no longer holds locks.
// The next lock in such a partition may come with a different grant, which would otherwise look like a loss of
// locks. Several partitions can have the same grant, because an object that has moved may have been locked in each
// of them.
func (l *ledger) dropGrant(of object.PartitionID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	grant := l.grants[of]
	maps.DeleteFunc(l.grants, func(p object.PartitionID, g command.LockGrant) bool {
		return rowlocks.SameGrant(g, grant) && !l.hasIn(p)
	})
}

func (l *ledger) hasCopiedGrant() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, grant := range l.grants {
		if rowlocks.IsCopied(grant) {
			return true
		}
	}
	return false
}

// grantIn returns the transaction's lock grant in a partition.
func (l *ledger) grantIn(p object.PartitionID) (grant command.LockGrant, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	grant, ok = l.grants[p]
	return grant, ok
}

// HasGrants reports whether the transaction holds locks in any partition.
func (l *ledger) HasGrants() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.grants) > 0
}

// currentGrants returns a copy of l.grants.
func (l *ledger) currentGrants() map[object.PartitionID]command.LockGrant {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Clone(l.grants)
}

// swapGrants replaces l.grants and returns true, unless Reclaim has changed them since they were equal to old.
func (l *ledger) swapGrants(old, next map[object.PartitionID]command.LockGrant) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !maps.Equal(l.grants, old) {
		return false
	}
	l.grants = next
	return true
}
