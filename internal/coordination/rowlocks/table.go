package rowlocks

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/coordination/deadlock"
	"github.com/ssmr/ssmr/internal/object"
)

// Table is a lock table. The zero value is ready to use. It is safe for concurrent use.
type Table struct {
	// Base is added to every LockGrant.Number, so that grants from different lock tables do not collide.
	Base uint64
	// OnViolation, if not nil, is told of a broken invariant. The table has then invalidated the lock grants of the transactions
	// involved, so that their commits fail. The callback must not use the table.
	OnViolation func(error)

	// bulkMu is acquired before mu by operations on many objects. Small operations therefore wait for at most one
	// large one.
	bulkMu sync.Mutex

	mu              sync.Mutex // guards the fields below and the unexported fields of all requests
	tables          map[object.TableID]*tableLocks
	owners          map[object.TransactionID]*lockOwner
	waiting         []*Request // all waiting requests, sorted by ticket (arrival order)
	rangeWaiters    []*Request // the waiting requests that have key ranges
	tickets         uint64
	term            uint64
	atomicTerm      atomic.Uint64 // copy of term that Begin can read without mu
	revocations     atomic.Uint64 // changes only under mu
	freeObjectLocks []*objectLock // free list
	freeTableLocks  []*tableLocks // free list

	splitSides []object.PartitionID // the argument of BeginSplit, until the split ends
	drains     int                  // number of Drain calls without a Resume
	drained    chan struct{}        // the channel that Drain returned; nil once it is closed
}

// tableLocks holds the locks on one SQL table, so that a range request does not have to examine the locks on other
// tables.
type tableLocks struct {
	objects map[object.ID]*objectLock
	ranges  []*Request // granted requests that have key ranges
	large   bool       // the objects map grew too large to be worth reusing
}

// objectLock is the lock state of one object: the transactions that hold it, the commands in flight that use it,
// and its waiters.
type objectLock struct {
	holds    []lockHolder
	commands [command.BlockWrites + 1]int // number of commands in flight, by mode
	waiting  []*Request                   // sorted by ticket
}

type lockHolder struct {
	by   *lockOwner
	mode command.RowLockMode
	in   object.PartitionID
}

// lockOwner is a transaction that holds or waits for locks.
type lockOwner struct {
	id            object.TransactionID
	number        uint64
	carried       command.LockGrant    // the grant that an earlier leader issued; if not zero, it overrides number
	copiedTo      []object.PartitionID // one partition on each side of every split that has copied its locks
	objects       []object.ID
	ranges        []*Request // its granted range requests, which are also in tableLocks.ranges
	waiting       []*Request
	commits       int                   // number of BeginCommit calls without an EndCommit
	lockDependent bool                  // a commit depends or has depended on its locks
	asked         []object.PartitionID  // partitions in which it has requested locks
	first         [1]object.PartitionID // backing array of asked, which usually has one element
	released      bool                  // all its locks are released, although objects may still list it
	slow          bool                  // a command gave up waiting for it; see SkipHeld
	writes        bool                  // it has made a request with Writes set
	confirmed     time.Time             // see ConfirmLeases; zero if the locks are inherited
	replaced      *idFilter             // the objects whose locks Escalate has replaced; nil if there are none
}

// holds reports whether the transaction holds any lock. A transaction whose locks were copied counts as a holder until
// Release, because its commit verifies this table even if its remaining locks are in another copy.
func (o *lockOwner) holds() bool { return len(o.objects)+len(o.ranges)+len(o.copiedTo) > 0 }

// Request is a set of locks that a transaction or a command acquires at once.
type Request struct {
	Owner object.TransactionID // zero for a command
	Mode  command.RowLockMode
	IDs   []object.ID
	Spans []command.Span // each span must lie within the table of its Start
	// Partition is the partition in which the locks are requested. It is used to list locks by partition.
	Partition object.PartitionID
	// Session is the process ID of the session that makes the request, or 0. It is used to list waiters.
	Session uint32
	// Grant, if not zero, identifies locks that Owner must still hold. See BeginCommit and Inherit.
	Grant command.LockGrant
	// Writes means that Owner needs the locks for its commit. See command.BlockWrites.
	Writes bool
	// InOrder makes the request queue as PostgreSQL's advisory locks do. No later request passes it, except that of a
	// transaction that already holds the object.
	InOrder bool
	// TimesOut means that a command soon stops waiting. A request that is queued behind it is therefore not deadlocked.
	TimesOut bool
	// Exempt is a transaction that keeps its locks when the request is passed to Seize.
	Exempt object.TransactionID
	// Until must be set for a command that is passed to Inherit. Its locks are released when the channel is closed.
	Until <-chan struct{}

	by         *lockOwner      // nil for a command
	commitOf   *lockOwner      // set by BeginCommit for EndCommit
	commitTerm uint64          // set by BeginCommit
	ranges     command.SpanSet // Spans, sorted and merged
	filtered   bool            // it is an escalated range, and by.replaced has all the objects that it stands for
	state      requestState
	ticket     uint64
	term       uint64
	// skipsQueue lets this request pass queued waiters, to break a wait cycle.
	skipsQueue bool
	passes     int // see maxPasses
	// yielding lets later requests pass this one while it waits. See SetYielding.
	yielding    bool
	deadlock    []deadlock.Wait // see Deadlock
	issuedGrant command.LockGrant
	ready       chan struct{} // closed when the request stops waiting
}

type requestState uint8

const (
	isNew requestState = iota
	isWaiting
	isGranted
	isOver // released, cancelled, or lost in a leader change
)

// maxSpare is the maximum length of each free list.
const maxSpare = 1024

// throttleBulk acquires bulkMu if the operation involves more than fewObjects objects. The caller must call the
// returned function when it has finished.
func (t *Table) throttleBulk(objects int) (leave func()) {
	if objects <= fewObjects {
		return func() {}
	}
	t.bulkMu.Lock()
	return t.bulkMu.Unlock
}

// fewObjects is the number of objects that can be processed in a few microseconds.
const fewObjects = 16

// Begin tells the table the Raft term in which this node is the leader. It must be called before each use of the
// table. If the term is new, Begin discards all locks and waiting requests. It then calls inherited() and grants the
// returned requests, as Inherit does.
func (t *Table) Begin(term uint64, inherited func() []*Request) {
	if t.atomicTerm.Load() >= term {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.term >= term {
		return
	}
	// The term is published last. A concurrent Begin therefore waits for the mutex until the inherited locks are in place.
	defer t.atomicTerm.Store(term)
	t.term = term
	t.revocations.Add(1)
	for _, r := range t.waiting {
		r.end(isOver)
	}
	// Another leader may have granted the same locks since this node's last term. A grant includes its term, so the owners
	// of the discarded locks fail at BeginCommit unless their locks are inherited.
	t.tables, t.owners, t.waiting, t.rangeWaiters = nil, nil, nil, nil
	t.inherit(inherited())
	t.noteDrained()
}

// Term returns the term that was last passed to Begin.
func (t *Table) Term() uint64 { return t.atomicTerm.Load() }

// Acquire grants r and returns true if nothing blocks it. Otherwise it queues r and returns false, and the caller
// must wait for r.Ready or call Cancel.
func (t *Table) Acquire(r *Request) (granted bool) {
	defer t.throttleBulk(len(r.IDs))()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.enter(r)
	if t.blockedByDrain(r) || t.blocked(r) {
		t.enqueue(r)
		return false
	}
	t.grant(r)
	return true
}

// AcquireIfFree is like Acquire, but does not queue a blocked request. If r has no spans, the table keeps no reference to it.
func (t *Table) AcquireIfFree(r *Request) (granted bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.enter(r)
	if t.blockedByDrain(r) || t.blocked(r) {
		t.forget(r.by)
		return false
	}
	t.grant(r)
	return true
}

// Try grants r without waiting if none of its objects is blocked. Otherwise it returns the indexes in r.IDs of the
// blocked objects. It then locks the remaining objects if skip is true, and locks nothing if skip is false.
func (t *Table) Try(r *Request, skip bool) (taken []int) {
	defer t.throttleBulk(len(r.IDs))()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.enter(r)
	free, ids := make([]object.ID, 0, len(r.IDs)), r.IDs
	for i := range ids {
		r.IDs = ids[i : i+1]
		if t.blocked(r) {
			taken = append(taken, i)
		} else {
			free = append(free, ids[i])
		}
	}
	r.IDs = free
	if len(taken) == 0 || skip {
		t.grant(r)
	} else {
		t.forget(r.by)
	}
	return taken
}

// ConflictingHolders returns the transactions whose locks would block the objects of a new request. It omits those of the node
// except, unless they took their locks under an earlier leader.
func (t *Table) ConflictingHolders(r *Request, except object.NodeID) (holders []object.TransactionID) {
	defer t.throttleBulk(len(r.IDs))()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.holders(&Request{Mode: r.Mode, IDs: r.IDs, by: t.owners[r.Owner]}, func(b blocker) bool {
		listed := b.by != nil && (b.by.id.Node != except || b.by.carried != command.LockGrant{})
		if listed && !slices.Contains(holders, b.by.id) {
			holders = append(holders, b.by.id)
		}
		return true
	})
	return holders
}

// HeldByOther reports whether a transaction other than owner has locked the object itself, or an escalated range around it.
func (t *Table) HeldByOther(owner object.TransactionID, id object.ID) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	table := t.tables[id.Table()]
	if table == nil {
		return false
	}
	l := table.objects[id]
	return l != nil && slices.ContainsFunc(l.holds, func(h lockHolder) bool { return h.by.id != owner }) ||
		slices.ContainsFunc(table.ranges, func(s *Request) bool { return s.Escalates() && s.Owner != owner && s.covers(id) })
}

// enter initializes a new request. It assigns the next ticket, which determines the queue order, and registers the
// owner.
func (t *Table) enter(r *Request) {
	t.tickets++
	r.ticket = t.tickets
	r.term = t.term
	r.state = isNew
	r.ranges = command.NewSpanSet(r.Spans)
	if r.Owner.IsZero() {
		return
	}
	r.by = t.owners[r.Owner]
	if r.by == nil {
		// A transaction whose locks were revoked gets a new number here, and thus a grant that reveals the loss.
		r.by = &lockOwner{id: r.Owner, number: t.tickets, confirmed: time.Now()}
		if t.owners == nil {
			t.owners = make(map[object.TransactionID]*lockOwner)
		}
		t.owners[r.Owner] = r.by
		r.by.asked = r.by.first[:0]
	}
	r.by.writes = r.by.writes || r.Writes
	if !slices.Contains(r.by.asked, r.Partition) {
		r.by.asked = append(r.by.asked, r.Partition)
	}
}

// forget removes o from the table if it neither holds nor waits for a lock.
func (t *Table) forget(o *lockOwner) {
	if o != nil && !o.holds() && len(o.waiting) == 0 {
		delete(t.owners, o.id)
	}
}

// table returns the lock state of a SQL table, creating it if necessary.
func (t *Table) table(id object.TableID) *tableLocks {
	l := t.tables[id]
	if l != nil {
		return l
	}
	if n := len(t.freeTableLocks); n > 0 {
		l, t.freeTableLocks = t.freeTableLocks[n-1], t.freeTableLocks[:n-1]
	} else {
		l = &tableLocks{objects: make(map[object.ID]*objectLock)}
	}
	if t.tables == nil {
		t.tables = make(map[object.TableID]*tableLocks)
	}
	t.tables[id] = l
	return l
}

// dropTableIfUnused removes the lock state of a SQL table if it has no locks left.
func (t *Table) dropTableIfUnused(id object.TableID, l *tableLocks) {
	if len(l.objects)+len(l.ranges) > 0 {
		return
	}
	delete(t.tables, id)
	if len(t.freeTableLocks) < maxSpare && !l.large {
		t.freeTableLocks = append(t.freeTableLocks, l)
	}
}

// object returns the lock state of an object, or nil if it has no holders or waiters.
func (t *Table) object(id object.ID) *objectLock {
	if l := t.tables[id.Table()]; l != nil {
		return l.objects[id]
	}
	return nil
}

// lock returns the lock state of an object, creating it if necessary.
func (t *Table) lock(id object.ID) *objectLock {
	table := t.table(id.Table())
	l := table.objects[id]
	if l != nil {
		return l
	}
	if n := len(t.freeObjectLocks); n > 0 {
		l, t.freeObjectLocks = t.freeObjectLocks[n-1], t.freeObjectLocks[:n-1]
	} else {
		l = new(objectLock)
	}
	table.objects[id] = l
	table.large = table.large || len(table.objects) > maxSpare
	return l
}

// dropIfUnused removes the lock state of an object if it has no holders or waiters left.
func (t *Table) dropIfUnused(id object.ID, l *objectLock) {
	if len(l.holds)+len(l.waiting) > 0 || l.commands != [len(l.commands)]int{} {
		return
	}
	if table := t.tables[id.Table()]; table != nil {
		delete(table.objects, id)
		t.dropTableIfUnused(id.Table(), table)
	}
	if len(t.freeObjectLocks) < maxSpare && cap(l.holds)+cap(l.waiting) < 64 {
		t.freeObjectLocks = append(t.freeObjectLocks, l)
	}
}

// grant grants a request that no holder blocks.
func (t *Table) grant(r *Request) {
	overridden := t.grantOverHolders(r)
	if len(overridden) == 0 {
		return
	}
	err := fmt.Errorf("transaction %v was granted a lock that conflicts with one of %v", r.Owner, overridden[0].id)
	t.reportViolation(err, append(overridden, r.by)...)
}

// reportViolation makes the commits of transactions fail, and calls OnViolation. It ignores nil owners.
func (t *Table) reportViolation(err error, owners ...*lockOwner) {
	for _, o := range owners {
		if o != nil {
			t.invalidateGrant(o)
		}
	}
	if t.OnViolation != nil {
		t.OnViolation(err)
	}
}

// invalidateGrant gives a transaction a new lock grant. The transaction is not told. It learns of the loss from the changed grant,
// at its next request or at its commit.
func (t *Table) invalidateGrant(o *lockOwner) {
	t.revocations.Add(1)
	t.tickets++
	o.number, o.carried = t.tickets, command.LockGrant{}
}

// grantOverHolders grants a request unconditionally. It returns the transactions that hold a conflicting lock on one of its objects.
func (t *Table) grantOverHolders(r *Request) (overridden []*lockOwner) {
	r.state = isGranted
	if r.Mode == command.ForUniqueCheck && r.by != nil {
		t.forget(r.by)
		return nil
	}
	objects := r.IDs
	if r.Escalates() {
		objects = nil
	}
	for _, id := range objects {
		l := t.lock(id)
		l.countPass(r)
		for _, h := range l.holds {
			if conflict(r.by, r.Mode, h.by, h.mode) {
				overridden = append(overridden, h.by)
			}
		}
		if r.by == nil {
			l.commands[r.Mode]++
			continue
		}
		if i := l.indexOf(r.by); i >= 0 {
			l.holds[i].mode = l.holds[i].mode.Stronger(r.Mode)
			continue
		}
		l.holds = append(l.holds, lockHolder{r.by, r.Mode, r.Partition})
		r.by.objects = append(r.by.objects, id)
	}
	if len(r.Spans) > 0 || r.Escalates() {
		t.grantRanges(r)
	}
	if r.by != nil && r.by.holds() {
		// A split in progress may still copy this lock, and the grant below must show that.
		r.by.addCopies(t.splitSides...)
	}
	r.issuedGrant = t.grantOf(r.by)
	return overridden
}

// enqueue adds r to the wait queues.
func (t *Table) enqueue(r *Request) {
	r.state, r.ready = isWaiting, make(chan struct{})
	t.waiting = append(t.waiting, r)
	if len(r.Spans) > 0 {
		t.rangeWaiters = append(t.rangeWaiters, r)
	}
	if r.by != nil {
		r.by.waiting = append(r.by.waiting, r)
	}
	for _, id := range r.IDs {
		l := t.lock(id)
		if n := len(l.waiting); n == 0 || l.waiting[n-1] != r { // r.IDs may contain duplicates
			l.waiting = append(l.waiting, r)
		}
	}
}

// dequeue removes r from the wait queues.
func (t *Table) dequeue(r *Request) {
	t.waiting = without(t.waiting, r)
	if len(r.Spans) > 0 {
		t.rangeWaiters = without(t.rangeWaiters, r)
	}
	if r.by != nil {
		r.by.waiting = slices.DeleteFunc(r.by.waiting, func(o *Request) bool { return o == r })
	}
	for _, id := range r.IDs {
		if l := t.object(id); l != nil {
			l.waiting = without(l.waiting, r)
			t.dropIfUnused(id, l)
		}
	}
}

// without removes r from a list that is sorted by ticket.
func without(list []*Request, r *Request) []*Request {
	i, found := slices.BinarySearchFunc(list, r, byTicket)
	if !found {
		return list
	}
	return slices.Delete(list, i, i+1)
}

func byTicket(a, b *Request) int {
	switch {
	case a.ticket < b.ticket:
		return -1
	case a.ticket > b.ticket:
		return 1
	}
	return 0
}

// end sets the final state of a waiting request and wakes its caller.
func (r *Request) end(s requestState) {
	r.state = s
	close(r.ready)
}

// Ready returns a channel that is closed when a queued request stops waiting. Call Table.Granted to find out
// whether it was granted.
func (r *Request) Ready() <-chan struct{} { return r.ready }

// IssuedGrant returns the lock grant that the transaction had when the request was granted.
func (r *Request) IssuedGrant() command.LockGrant { return r.issuedGrant }

// Term returns the term in which the table received the request, or 0 if it has not received it.
func (r *Request) Term() uint64 { return r.term }

// Granted reports whether r was granted and has not been lost in a change of term.
func (t *Table) Granted(r *Request) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return r.state == isGranted && r.term == t.term
}

// Cancel cancels a waiting request. It returns false if the request is no longer waiting.
func (t *Table) Cancel(r *Request) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if r.state != isWaiting {
		return false
	}
	t.cancel(r)
	return true
}

func (t *Table) cancel(r *Request) {
	t.dequeue(r)
	r.end(isOver)
	t.forget(r.by)
	// r held nothing, but later requests may have been queued behind it.
	t.wake(r.IDs, len(r.Spans) > 0)
}

// SetYielding controls whether later requests may pass the waiting request r. r keeps its position in the queue.
func (t *Table) SetYielding(r *Request, yielding bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	r.yielding = yielding
	if yielding && r.state == isWaiting {
		t.wake(r.IDs, len(r.Spans) > 0)
	}
}

// Done releases the locks of a command, after it was applied or is known to have failed.
func (t *Table) Done(r *Request) {
	defer t.throttleBulk(len(r.IDs))()
	t.mu.Lock()
	defer t.mu.Unlock()
	if r.state != isGranted || r.term != t.term {
		return
	}
	r.state = isOver
	for _, id := range r.IDs {
		l := t.object(id)
		l.commands[r.Mode]--
		t.dropIfUnused(id, l)
	}
	t.dropRanges(r)
	if len(t.waiting) > 0 {
		t.wake(r.IDs, len(r.Spans) > 0)
	}
}

// wake grants the waiting requests that are no longer blocked after locks on ids were released. If ranges is set,
// it examines all waiting requests.
func (t *Table) wake(ids []object.ID, ranges bool) {
	if len(t.waiting) == 0 {
		return
	}
	var list []*Request
	if ranges {
		list = slices.Clone(t.waiting)
	} else {
		list = append(list, t.rangeWaiters...)
		for _, id := range ids {
			if l := t.object(id); l != nil {
				list = append(list, l.waiting...)
			}
		}
		if len(t.rangeWaiters) > 0 || len(ids) > 1 {
			slices.SortFunc(list, byTicket)
		}
	}
	for _, r := range list {
		if r.state == isWaiting && !t.blockedByDrain(r) && !t.blocked(r) {
			// The lock is granted before the waiter wakes up, so a new request cannot take it in between.
			t.dequeue(r)
			t.grant(r)
			r.end(isGranted)
		}
	}
}

// GrantOf returns the current lock grant of a transaction, or the zero value if it holds no locks.
func (t *Table) GrantOf(id object.TransactionID) command.LockGrant {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.grantOf(t.owners[id])
}

func (t *Table) grantOf(o *lockOwner) command.LockGrant {
	if o == nil || !o.holds() {
		return command.LockGrant{}
	}
	return t.nextGrantOf(o)
}

// nextGrantOf returns the grant that would come with the next lock of o.
func (t *Table) nextGrantOf(o *lockOwner) command.LockGrant {
	g := cmp.Or(o.carried, command.LockGrant{Term: t.term, Number: t.Base + o.number})
	if n := uint64(len(o.copiedTo)); n > 0 {
		g.Number = g.Number&^copyCountMask | copiedBit | n<<copyCountShift&copyCountMask
	}
	return g
}
