package locks

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// Table is a lock table. The zero value is ready. Its methods may be called from many
// goroutines.
type Table struct {
	// Base is added to the numbers of grants, so that those of several tables differ.
	Base uint64

	// crowd is taken before mu by whoever looks at many objects: others wait for one of them at most.
	crowd sync.Mutex

	mu      sync.Mutex // guards what follows, and the unexported fields of requests
	tables  map[object.TableID]*tableLocks
	owners  map[object.TransactionID]*owner
	waiting []*Request // by ticket
	wide    []*Request // those of waiting that ask for ranges
	tickets uint64
	term    uint64
	begun   atomic.Uint64 // term, for Begin: mu is not needed for it
	spare   []*objectLock // to be used again
	unused  []*tableLocks // the same

	draining bool          // between Drain and Resume
	drained  chan struct{} // of Drain; nil: it is closed
}

// tableLocks are the locks of one table. Nobody has to look at those of other tables.
type tableLocks struct {
	objects map[object.ID]*objectLock
	ranges  []*Request // that are granted, and ask for ranges
	large   bool       // it had many objects at once
}

// objectLock is an object that is locked, waited for, or about to be written by commands.
type objectLock struct {
	holds    []hold
	commands [command.ForUpdate + 1]int // that are under way, by mode
	waiting  []*Request                 // by ticket
}

type hold struct {
	by   *owner
	mode command.RowLock
	in   object.PartitionID
}

// owner is a transaction that holds something, or waits.
type owner struct {
	id      object.TransactionID
	number  uint64
	objects []object.ID
	ranges  []*Request // in tableLocks.ranges
	waiting []*Request
	commits int                   // see BeginCommit
	relies  bool                  // a commit rests on its locks, or did
	asked   []object.PartitionID  // where it has asked for locks
	first   [1]object.PartitionID // most ask in one
	gone    bool                  // it has given up everything, though objects may list it still
	slow    bool                  // a command has waited for it in vain: see SkipHeld
}

// holds reports whether it has any lock.
func (o *owner) holds() bool { return len(o.objects)+len(o.ranges) > 0 }

// Request is what a transaction, or a command, needs at a time.
type Request struct {
	Owner object.TransactionID // zero: a command
	Mode  command.RowLock
	IDs   []object.ID
	Spans []command.Span // each lies in the table of its Start
	// Partition is where it was asked for, for those who list locks.
	Partition object.PartitionID
	// Grant, where it is not zero, names locks that the Owner has to have still: see BeginCommit.
	Grant command.LockGrant
	// Spared keeps its locks where a command seizes those of all others.
	Spared object.TransactionID

	by       *owner          // nil: a command
	commitOf *owner          // see BeginCommit
	ranges   command.SpanSet // of Spans
	state    state
	ticket   uint64
	term     uint64
	// overtakes has it pass those who only wait: it was in a circle with them.
	overtakes bool
	// aside has others pass it while it waits: see StandAside.
	aside bool
	given command.LockGrant
	ready chan struct{} // closed at the end of the waiting
}

type state uint8

const (
	isNew state = iota
	isWaiting
	isGranted
	isOver // it was released, or lost with the leadership
)

// maxSpare bounds what is kept to be used again.
const maxSpare = 1024

// queue has who looks at more than a few objects wait for others who do, until the result is called.
func (t *Table) queue(objects int) (leave func()) {
	if objects <= fewObjects {
		return func() {}
	}
	t.crowd.Lock()
	return t.crowd.Unlock
}

// fewObjects are looked at in some microseconds.
const fewObjects = 16

// Begin says in which term the table's node leads: all that is of an earlier term is lost, but for what inherited
// returns (see Inherit). It is called before each use.
func (t *Table) Begin(term uint64, inherited func() []*Request) {
	if t.begun.Load() >= term {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.term >= term {
		return
	}
	defer t.begun.Store(term)
	t.term = term
	for _, r := range t.waiting {
		r.end(isOver)
	}
	t.tables, t.owners, t.waiting, t.wide = nil, nil, nil, nil
	t.inherit(inherited())
	t.noteDrained()
}

// Acquire grants a request now, or has it wait: then Ready tells when that is over.
func (t *Table) Acquire(r *Request) (granted bool) {
	defer t.queue(len(r.IDs))()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.enter(r)
	if t.shutOut(r) || t.blocked(r) {
		t.enqueue(r)
		return false
	}
	t.grant(r)
	return true
}

// Try grants a request if nothing is in its way. Otherwise the objects that are, as indexes,
// are the result, and nothing is locked; with skip the others are.
func (t *Table) Try(r *Request, skip bool) (taken []int) {
	defer t.queue(len(r.IDs))()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.enter(r)
	free, ids := make([]object.ID, 0, len(r.IDs)), r.IDs
	for i := range ids {
		if r.IDs = ids[i : i+1]; t.blocked(r) {
			taken = append(taken, i)
		} else {
			free = append(free, ids[i])
		}
	}
	if r.IDs = free; len(taken) == 0 || skip {
		t.grant(r)
	} else {
		t.forget(r.by)
	}
	return taken
}

// enter is called first for each request.
func (t *Table) enter(r *Request) {
	t.tickets++
	r.ticket, r.term, r.state = t.tickets, t.term, isNew
	r.ranges = command.NewSpanSet(r.Spans)
	if r.Owner.IsZero() {
		return
	}
	if r.by = t.owners[r.Owner]; r.by == nil {
		r.by = &owner{id: r.Owner, number: t.tickets}
		if t.owners == nil {
			t.owners = make(map[object.TransactionID]*owner)
		}
		t.owners[r.Owner] = r.by
		r.by.asked = r.by.first[:0]
	}
	if !slices.Contains(r.by.asked, r.Partition) {
		r.by.asked = append(r.by.asked, r.Partition)
	}
}

// forget drops an owner that has nothing.
func (t *Table) forget(o *owner) {
	if o != nil && !o.holds() && len(o.waiting) == 0 {
		delete(t.owners, o.id)
	}
}

// table returns the locks of a table, to be changed.
func (t *Table) table(id object.TableID) *tableLocks {
	l := t.tables[id]
	if l != nil {
		return l
	}
	if n := len(t.unused); n > 0 {
		l, t.unused = t.unused[n-1], t.unused[:n-1]
	} else {
		l = &tableLocks{objects: make(map[object.ID]*objectLock)}
	}
	if t.tables == nil {
		t.tables = make(map[object.TableID]*tableLocks)
	}
	t.tables[id] = l
	return l
}

// tidyTable drops the locks of a table that has none any more.
func (t *Table) tidyTable(id object.TableID, l *tableLocks) {
	if len(l.objects)+len(l.ranges) > 0 {
		return
	}
	delete(t.tables, id)
	if len(t.unused) < maxSpare && !l.large {
		t.unused = append(t.unused, l)
	}
}

// object returns the lock of an object; nil if nobody wants it.
func (t *Table) object(id object.ID) *objectLock {
	if l := t.tables[id.Table()]; l != nil {
		return l.objects[id]
	}
	return nil
}

// lock returns the lock of an object, to be changed.
func (t *Table) lock(id object.ID) *objectLock {
	table := t.table(id.Table())
	l := table.objects[id]
	if l != nil {
		return l
	}
	if n := len(t.spare); n > 0 {
		l, t.spare = t.spare[n-1], t.spare[:n-1]
	} else {
		l = new(objectLock)
	}
	table.objects[id] = l
	table.large = table.large || len(table.objects) > maxSpare
	return l
}

// tidy drops the lock of an object that nobody wants any more.
func (t *Table) tidy(id object.ID, l *objectLock) {
	if len(l.holds)+len(l.waiting) > 0 || l.commands != [len(l.commands)]int{} {
		return
	}
	if table := t.tables[id.Table()]; table != nil {
		delete(table.objects, id)
		t.tidyTable(id.Table(), table)
	}
	if len(t.spare) < maxSpare && cap(l.holds)+cap(l.waiting) < 64 {
		t.spare = append(t.spare, l)
	}
}

func (t *Table) grant(r *Request) {
	r.state = isGranted
	for _, id := range r.IDs {
		l := t.lock(id)
		if r.by == nil {
			l.commands[r.Mode]++
			continue
		}
		if i := slices.IndexFunc(l.holds, func(h hold) bool { return h.by == r.by }); i >= 0 {
			l.holds[i].mode = l.holds[i].mode.And(r.Mode)
			continue
		}
		l.holds = append(l.holds, hold{r.by, r.Mode, r.Partition})
		r.by.objects = append(r.by.objects, id)
	}
	if len(r.Spans) > 0 {
		t.grantRanges(r)
	}
	r.given = t.grantOf(r.by)
}

// enqueue has a request wait.
func (t *Table) enqueue(r *Request) {
	r.state, r.ready = isWaiting, make(chan struct{})
	t.waiting = append(t.waiting, r)
	if len(r.Spans) > 0 {
		t.wide = append(t.wide, r)
	}
	if r.by != nil {
		r.by.waiting = append(r.by.waiting, r)
	}
	for _, id := range r.IDs {
		l := t.lock(id)
		if n := len(l.waiting); n == 0 || l.waiting[n-1] != r { // it may be named twice
			l.waiting = append(l.waiting, r)
		}
	}
}

// dequeue ends the waiting of a request.
func (t *Table) dequeue(r *Request) {
	t.waiting = without(t.waiting, r)
	if len(r.Spans) > 0 {
		t.wide = without(t.wide, r)
	}
	if r.by != nil {
		r.by.waiting = slices.DeleteFunc(r.by.waiting, func(o *Request) bool { return o == r })
	}
	for _, id := range r.IDs {
		if l := t.object(id); l != nil {
			l.waiting = without(l.waiting, r)
			t.tidy(id, l)
		}
	}
}

// without takes a request out of a list that is ordered by ticket.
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

// end tells who waits for a request.
func (r *Request) end(s state) {
	r.state = s
	close(r.ready)
}

// Ready is closed when a request that had to wait does so no more: see Granted.
func (r *Request) Ready() <-chan struct{} { return r.ready }

// Given names what its transaction held when the request was granted.
func (r *Request) Given() command.LockGrant { return r.given }

// Granted reports whether a request was granted and not lost since.
func (t *Table) Granted(r *Request) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return r.state == isGranted && r.term == t.term
}

// Cancel takes a request back that waits; false where that is over.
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
	t.wake(r.IDs, len(r.Spans) > 0)
}

// StandAside has others pass a request that waits, until it is called with false. It keeps its place.
func (t *Table) StandAside(r *Request, aside bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if r.aside = aside; aside && r.state == isWaiting {
		t.wake(r.IDs, len(r.Spans) > 0)
	}
}

// Done says that a command that was granted is applied, or never will be.
func (t *Table) Done(r *Request) {
	defer t.queue(len(r.IDs))()
	t.mu.Lock()
	defer t.mu.Unlock()
	if r.state != isGranted || r.term != t.term {
		return
	}
	r.state = isOver
	for _, id := range r.IDs {
		l := t.object(id)
		l.commands[r.Mode]--
		t.tidy(id, l)
	}
	t.dropRanges(r)
	if len(t.waiting) > 0 {
		t.wake(r.IDs, len(r.Spans) > 0)
	}
}

// wake grants what can be granted since something was given up for these objects, or for
// ranges.
func (t *Table) wake(ids []object.ID, ranges bool) {
	if len(t.waiting) == 0 {
		return
	}
	var list []*Request
	if ranges {
		list = slices.Clone(t.waiting)
	} else {
		list = append(list, t.wide...)
		for _, id := range ids {
			if l := t.object(id); l != nil {
				list = append(list, l.waiting...)
			}
		}
		if len(t.wide) > 0 || len(ids) > 1 {
			slices.SortFunc(list, byTicket)
		}
	}
	for _, r := range list {
		if r.state == isWaiting && !t.shutOut(r) && !t.blocked(r) {
			t.dequeue(r)
			t.grant(r)
			r.end(isGranted)
		}
	}
}

// GrantOf names what a transaction holds.
func (t *Table) GrantOf(id object.TransactionID) command.LockGrant {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.grantOf(t.owners[id])
}

func (t *Table) grantOf(o *owner) command.LockGrant {
	if o == nil || !o.holds() {
		return command.LockGrant{}
	}
	return command.LockGrant{Term: t.term, Number: t.Base + o.number}
}
