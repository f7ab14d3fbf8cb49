package locks

import (
	"container/heap"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// waitQueue holds the commands that are blocked by locks, in log order. A command may run when it conflicts neither
// with a held lock nor with an earlier waiter, so later commands do not overtake it.
type queue struct {
	waiters []*Waiter // in queue order
	wide    []*Waiter // waiters that need a range or the whole partition, in queue order
	byID    map[object.CommandID]*Waiter
	bytes   int
	moves   int // number of waiters that are oracle commands
	// queueSkippers counts the waiters that may skip the queue: moves, and commands whose transaction may already
	// hold locks here.
	holding int
	sweep   sweep // waiters that Next must recheck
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
type Ticket struct {
	Index  uint64
	Number uint32
}

func (t Ticket) before(u Ticket) bool {
	return t.Index < u.Index || t.Index == u.Index && t.Number < u.Number
}

// Waiter is a command in the queue.
type Waiter struct {
	Ticket      Ticket
	ID          object.CommandID
	Body        command.Body
	Transaction object.TransactionID // set only for a Prepare
	bytes       int
	print       Footprint
	swept       bool // the waiter is in the candidates heap
}

// isOracleCommand reports whether a command is one that the oracle sends: a move or a schema command.
func isMove(body command.Body) bool {
	switch body.(type) {
	case *command.Write, *command.Prepare:
		return false
	}
	return true
}

// maySkipQueue reports whether a command may overtake other waiters, because it moves objects or its transaction
// may already hold locks.
func mayPass(body command.Body) bool {
	switch b := body.(type) {
	case *command.Prepare:
		return b.Continues
	case *command.Depart, *command.Arrive:
		return true
	}
	return false
}

func byTicket(a, b *Waiter) int {
	switch {
	case a.Ticket.before(b.Ticket):
		return -1
	case b.Ticket.before(a.Ticket):
		return 1
	}
	return 0
}

// CanEnqueue reports whether the queue has capacity for a command of the given size.
func (l *Table) Room(body command.Body, bytes int) bool {
	if isMove(body) {
		return l.moves < maxQueuedMoves
	}
	return len(l.waiters)-l.moves < maxQueued && l.bytes+bytes <= maxQueuedBytes
}

// IsQueued reports whether a command is in the queue.
func (l *Table) Waits(id object.CommandID) bool { return len(l.waiters) > 0 && l.byID[id] != nil }

// Waiter returns the queued command with the given id, or nil if there is none.
func (l *Table) Waiter(id object.CommandID) *Waiter { return l.byID[id] }

// Waiters returns the queued commands in order. It may be called at any time.
func (l *Table) Waiters() []*Waiter {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.waiters)
}

// Enqueue appends a command to the queue. The command's memory must stay valid until it is dequeued.
func (l *Table) Enter(t Ticket, c *command.Command, bytes int) {
	w := &Waiter{Ticket: t, ID: c.ID, Body: c.Body, bytes: bytes}
	w.print.Of(c.Body)
	if b, ok := c.Body.(*command.Prepare); ok {
		w.Transaction = b.Transaction
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.waiters = append(l.waiters, w)
	l.byID[w.ID] = w
	l.bytes += w.bytes
	if isMove(w.Body) {
		l.moves++
	}
	if mayPass(w.Body) {
		l.holding++
	}
	if w.print.wide() {
		l.wide = append(l.wide, w)
	}
	for _, o := range w.print.Objects {
		lock := l.lock(o.ID)
		if n := len(lock.waiting); n > 0 && lock.waiting[n-1].w == w { // the command lists this object twice
			lock.waiting[n-1].mode = max(lock.waiting[n-1].mode, o.Mode)
			continue
		}
		lock.waiting = append(lock.waiting, waiting{w, o.Mode})
	}
}

// Dequeue removes a command from the queue. Next will recheck the waiters behind it.
func (l *Table) Leave(w *Waiter) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.leave(w)
	for _, o := range w.print.Objects {
		if lock, found := l.objects.get(o.ID); found {
			l.consider(lock.behind(w.Ticket))
		}
	}
	if w.print.wide() {
		for _, v := range l.waiters {
			l.consider(v)
		}
	} else {
		l.considerWide()
	}
}

// removeWaiter is like Dequeue but schedules no waiters for rechecking. The caller holds mu.
func (l *Table) leave(w *Waiter) {
	if i, found := slices.BinarySearchFunc(l.waiters, w, byTicket); found {
		l.waiters = slices.Delete(l.waiters, i, i+1)
	}
	delete(l.byID, w.ID)
	l.bytes -= w.bytes
	if isMove(w.Body) {
		l.moves--
	}
	if mayPass(w.Body) {
		l.holding--
	}
	if w.print.wide() {
		if i, found := slices.BinarySearchFunc(l.wide, w, byTicket); found {
			l.wide = slices.Delete(l.wide, i, i+1)
		}
	}
	for _, o := range w.print.Objects {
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
		l.tidy(o.ID, lock)
	}
}

// nextWaiterAfter returns the first waiter for this object after position t, or nil.
func (lock *objectLock) behind(t Ticket) *Waiter {
	for _, w := range lock.waiting {
		if t.before(w.w.Ticket) {
			return w.w
		}
	}
	return nil
}

func (l *Table) considerWide() {
	for _, v := range l.wide {
		l.consider(v)
	}
}

// addTransactionCandidates schedules a recheck of a transaction's queued commands after it acquires its first lock,
// because they now skip the queue.
func (l *Table) considerOwn(id object.TransactionID) {
	for _, w := range l.waiters {
		if w.Transaction == id {
			l.consider(w)
		}
	}
}

// addCandidate schedules w to be rechecked by Next. w may be nil.
func (l *Table) consider(w *Waiter) {
	if w != nil && !w.swept {
		w.swept = true
		heap.Push(&l.sweep, w)
	}
}

// Next returns the next command, in queue order, that can run now that locks were released or commands were
// dequeued. It returns nil if there is none. The caller must execute the command and then dequeue it.
//
// Next checks only candidates. The first waiter for each released lock is a candidate. The waiter behind a
// candidate becomes one if the candidate was executed or only reads. Every waiter that is not checked is behind a
// command that is still blocked.
func (l *Table) Next() *Waiter {
	for len(l.sweep) > 0 {
		w := heap.Pop(&l.sweep).(*Waiter)
		w.swept = false
		if l.byID[w.ID] != w {
			continue // already executed or cancelled
		}
		if !l.blocked(w) {
			return w
		}
		l.considerBehind(w)
	}
	return nil
}

// blocked reports whether a queued command must keep waiting.
func (l *Table) blocked(w *Waiter) bool {
	r := l.requesterOf(w)
	_, blocked := l.meets(&w.print, &r)
	return blocked
}

func (l *Table) requesterOf(w *Waiter) requester {
	r := l.requester(w.Body)
	r.waits, r.ticket = true, w.Ticket
	return r
}

// addCandidatesBehind schedules a recheck of the waiters that may overtake w, which remains blocked.
func (l *Table) considerBehind(w *Waiter) {
	for _, o := range w.print.Objects {
		if o.Mode != command.LockShared && l.holding == 0 {
			continue
		}
		if lock, found := l.objects.get(o.ID); found {
			l.consider(lock.behind(w.Ticket))
		}
	}
}

// waiterHeap is a min-heap of waiters, ordered by queue position.
type sweep []*Waiter

// Len implements heap.Interface.
func (s sweep) Len() int { return len(s) }

// Less implements heap.Interface.
func (s sweep) Less(i, j int) bool { return s[i].Ticket.before(s[j].Ticket) }

// Swap implements heap.Interface.
func (s sweep) Swap(i, j int) { s[i], s[j] = s[j], s[i] }

// Push implements heap.Interface.
func (s *sweep) Push(x any) { *s = append(*s, x.(*Waiter)) }

// Pop implements heap.Interface.
func (s *sweep) Pop() any {
	last := len(*s) - 1
	w := (*s)[last]
	(*s)[last] = nil
	*s = (*s)[:last]
	return w
}
