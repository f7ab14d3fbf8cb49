package locks

import (
	"container/heap"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// waitQueue holds the commands that are blocked by locks, in log order. A command may run when it conflicts neither
// with a held lock nor with an earlier waiter, so later commands do not overtake it.
type waitQueue struct {
	waiters      []*Waiter // in queue order
	rangeWaiters []*Waiter // waiters that need a range or the whole partition, in queue order
	byID         map[object.CommandID]*Waiter
	bytes        int
	moves        int // number of waiters that are oracle commands
	// queueSkippers counts the waiters that may skip the queue: moves, and commands whose transaction may already
	// hold locks here.
	queueSkippers int
	candidates    waiterHeap // waiters that Next must recheck
}

// maxQueued and maxQueuedBytes limit the waiting commands. Beyond them, commands are rejected with command.Busy.
// Moves and schema commands, which the oracle sends sequentially, have a separate quota. Changing these limits
// would change the result of replaying existing logs.
const (
	maxQueued      = 8192
	maxQueuedMoves = 1024
	maxQueuedBytes = 64 << 20
)

// QueuePosition is a command's position in the queue: the index of its log entry and its number within that entry.
// Smaller positions come first.
type QueuePosition struct {
	Index  uint64
	Number uint32
}

func (t QueuePosition) before(u QueuePosition) bool {
	return t.Index < u.Index || t.Index == u.Index && t.Number < u.Number
}

// Waiter is a command in the queue.
type Waiter struct {
	Position    QueuePosition
	ID          object.CommandID
	Body        command.Body
	Transaction object.TransactionID // set only for a Prepare
	bytes       int
	lockSet     LockSet
	isCandidate bool // the waiter is in the candidates heap
}

// isOracleCommand reports whether a command is one that the oracle sends: a move or a schema command.
func isOracleCommand(body command.Body) bool {
	switch body.(type) {
	case *command.Write, *command.Prepare:
		return false
	}
	return true
}

// maySkipQueue reports whether a command may overtake other waiters, because it moves objects or its transaction
// may already hold locks.
func maySkipQueue(body command.Body) bool {
	switch b := body.(type) {
	case *command.Prepare:
		return b.Continues
	case *command.Depart, *command.Arrive:
		return true
	}
	return false
}

func comparePositions(a, b *Waiter) int {
	switch {
	case a.Position.before(b.Position):
		return -1
	case b.Position.before(a.Position):
		return 1
	}
	return 0
}

// CanEnqueue reports whether the queue has capacity for a command of the given size.
func (l *Table) CanEnqueue(body command.Body, bytes int) bool {
	if isOracleCommand(body) {
		return l.moves < maxQueuedMoves
	}
	return len(l.waiters)-l.moves < maxQueued && l.bytes+bytes <= maxQueuedBytes
}

// IsQueued reports whether a command is in the queue.
func (l *Table) IsQueued(id object.CommandID) bool { return len(l.waiters) > 0 && l.byID[id] != nil }

// Waiter returns the queued command with the given id, or nil if there is none.
func (l *Table) Waiter(id object.CommandID) *Waiter { return l.byID[id] }

// Waiters returns the queued commands in order. It may be called at any time.
func (l *Table) Waiters() []*Waiter {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.waiters)
}

// Enqueue appends a command to the queue. The command's memory must stay valid until it is dequeued.
func (l *Table) Enqueue(t QueuePosition, c *command.Command, bytes int) {
	w := &Waiter{Position: t, ID: c.ID, Body: c.Body, bytes: bytes}
	w.lockSet.SetFrom(c.Body)
	if b, ok := c.Body.(*command.Prepare); ok {
		w.Transaction = b.Transaction
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.waiters = append(l.waiters, w)
	l.byID[w.ID] = w
	l.bytes += w.bytes
	if isOracleCommand(w.Body) {
		l.moves++
	}
	if maySkipQueue(w.Body) {
		l.queueSkippers++
	}
	if w.lockSet.hasRanges() {
		l.rangeWaiters = append(l.rangeWaiters, w)
	}
	for _, o := range w.lockSet.Objects {
		lock := l.lock(o.ID)
		if n := len(lock.waiting); n > 0 && lock.waiting[n-1].w == w { // the command lists this object twice
			lock.waiting[n-1].mode = max(lock.waiting[n-1].mode, o.Mode)
			continue
		}
		lock.waiting = append(lock.waiting, objectWaiter{w, o.Mode})
	}
}

// Dequeue removes a command from the queue. Next will recheck the waiters behind it.
func (l *Table) Dequeue(w *Waiter) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.removeWaiter(w)
	for _, o := range w.lockSet.Objects {
		if lock, found := l.objects.get(o.ID); found {
			l.addCandidate(lock.nextWaiterAfter(w.Position))
		}
	}
	if w.lockSet.hasRanges() {
		l.RecheckAll()
	} else {
		l.addRangeCandidates()
	}
}

// removeWaiter is like Dequeue but schedules no waiters for rechecking. The caller holds mu.
func (l *Table) removeWaiter(w *Waiter) {
	if i, found := slices.BinarySearchFunc(l.waiters, w, comparePositions); found {
		l.waiters = slices.Delete(l.waiters, i, i+1)
	}
	delete(l.byID, w.ID)
	l.bytes -= w.bytes
	if isOracleCommand(w.Body) {
		l.moves--
	}
	if maySkipQueue(w.Body) {
		l.queueSkippers--
	}
	if w.lockSet.hasRanges() {
		if i, found := slices.BinarySearchFunc(l.rangeWaiters, w, comparePositions); found {
			l.rangeWaiters = slices.Delete(l.rangeWaiters, i, i+1)
		}
	}
	for _, o := range w.lockSet.Objects {
		lock, found := l.objects.get(o.ID)
		if !found {
			continue
		}
		for i := range lock.waiting {
			if lock.waiting[i].w == w {
				lock.waiting = slices.Delete(lock.waiting, i, i+1)
				break
			}
		}
		l.dropIfUnused(o.ID, lock)
	}
}

// nextWaiterAfter returns the first waiter for this object after position t, or nil.
func (lock *objectLock) nextWaiterAfter(t QueuePosition) *Waiter {
	for _, w := range lock.waiting {
		if t.before(w.w.Position) {
			return w.w
		}
	}
	return nil
}

// RecheckAll makes Next check every waiter. Call it after the results of HasStaged have changed.
func (l *Table) RecheckAll() {
	for _, w := range l.waiters {
		l.addCandidate(w)
	}
}

func (l *Table) addRangeCandidates() {
	for _, v := range l.rangeWaiters {
		l.addCandidate(v)
	}
}

// addTransactionCandidates schedules a recheck of a transaction's queued commands after it acquires its first lock,
// because they now skip the queue.
func (l *Table) addTransactionCandidates(id object.TransactionID) {
	for _, w := range l.waiters {
		if w.Transaction == id {
			l.addCandidate(w)
		}
	}
}

// addCandidate schedules w to be rechecked by Next. w may be nil.
func (l *Table) addCandidate(w *Waiter) {
	if w != nil && !w.isCandidate {
		w.isCandidate = true
		heap.Push(&l.candidates, w)
	}
}

// Next returns the next command, in queue order, that can run now that locks were released or commands were
// dequeued. It returns nil if there is none. The caller must execute the command and then dequeue it.
//
// Next does not scan the whole queue; it checks only the waiters in l.candidates. Releasing a lock makes its first
// waiter a candidate. If a candidate is executed, or needs only a shared lock, the next waiter for that lock becomes
// a candidate too. The remaining waiters need no check, because each is queued behind a command that is still
// blocked.
func (l *Table) Next() *Waiter {
	for len(l.candidates) > 0 {
		w := heap.Pop(&l.candidates).(*Waiter)
		w.isCandidate = false
		if l.byID[w.ID] != w {
			continue // already executed or cancelled
		}
		if r := l.requesterOf(w); !l.blocked(w, &r) {
			return w
		}
		l.addCandidatesBehind(w)
	}
	return nil
}

// blocked reports whether a queued command must keep waiting.
func (l *Table) blocked(w *Waiter, r *requester) bool {
	_, blocked := l.firstBlocker(&w.lockSet, r)
	return blocked
}

func (l *Table) requesterOf(w *Waiter) requester {
	r := l.requester(w.Body)
	r.queued, r.position = true, w.Position
	return r
}

// addCandidatesBehind schedules a recheck of the waiters that may overtake w, which remains blocked.
func (l *Table) addCandidatesBehind(w *Waiter) {
	for _, o := range w.lockSet.Objects {
		if o.Mode != command.LockShared && l.queueSkippers == 0 {
			continue
		}
		if lock, found := l.objects.get(o.ID); found {
			l.addCandidate(lock.nextWaiterAfter(w.Position))
		}
	}
}

// waiterHeap is a min-heap of waiters, ordered by queue position.
type waiterHeap []*Waiter

// Len implements heap.Interface.
func (s waiterHeap) Len() int { return len(s) }

// Less implements heap.Interface.
func (s waiterHeap) Less(i, j int) bool { return s[i].Position.before(s[j].Position) }

// Swap implements heap.Interface.
func (s waiterHeap) Swap(i, j int) { s[i], s[j] = s[j], s[i] }

// Push implements heap.Interface.
func (s *waiterHeap) Push(x any) { *s = append(*s, x.(*Waiter)) }

// Pop implements heap.Interface.
func (s *waiterHeap) Pop() any {
	last := len(*s) - 1
	w := (*s)[last]
	(*s)[last] = nil
	*s = (*s)[:last]
	return w
}
