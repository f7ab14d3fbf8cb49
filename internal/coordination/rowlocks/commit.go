package rowlocks

import (
	"fmt"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
)

// BeginCommit reports whether r.Owner still holds the locks that r.Grant identifies. If it does, Abandon will not
// release them before EndCommit, and Seize will never remove them. It also returns false if a split has copied the locks
// since r.Grant was issued. The commit may then be repeated after Verify.
func (t *Table) BeginCommit(r *Request) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	o := t.owners[r.Owner]
	if t.grantOf(o) != r.Grant {
		return false
	}
	// The check and these marks share one critical section, so no revocation falls between them. The count protects the
	// locks while the command is on its way through the log. After that, the partition's state shows whether the transaction
	// is undecided.
	o.commits++
	o.lockDependent = true
	r.commitOf = o
	r.commitTerm = t.term
	return true
}

// CommitTerm returns the term in which BeginCommit accepted the request.
func (r *Request) CommitTerm() uint64 { return r.commitTerm }

// EndCommit must be called once after each BeginCommit that returned true.
func (t *Table) EndCommit(r *Request) {
	t.mu.Lock()
	defer t.mu.Unlock()
	o := r.commitOf
	if o == nil || o.commits <= 0 { // a decrement would leave another commit's locks unprotected
		t.reportViolation(fmt.Errorf("transaction %v has ended a commit that is not in flight", r.Owner), t.owners[r.Owner])
		return
	}
	o.commits--
	r.commitOf = nil
}

// Abandon releases the locks of a transaction whose session has ended it. If the transaction may still commit,
// Abandon keeps the locks and returns false.
//
// Between BeginCommit and EndCommit, the locks are always kept. After EndCommit, or if Inherit restored the locks,
// they are kept if the undecided callback returns true. The callback must not use the lock table.
func (t *Table) Abandon(id object.TransactionID, undecided func() bool) bool {
	return t.releaseUnlessCommitting(id, undecided, false)
}

// Revoke is like Abandon, for a transaction that may still be open because its node is unreachable.
func (t *Table) Revoke(id object.TransactionID, undecided func() bool) bool {
	return t.releaseUnlessCommitting(id, undecided, true)
}

func (t *Table) releaseUnlessCommitting(id object.TransactionID, undecided func() bool, revokes bool) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	o := t.owners[id]
	// A prepared transaction can commit after its node has crashed, so the loss of that node is no reason to release.
	if o.isCommitting(undecided) {
		return false
	}
	if revokes {
		// This outdates the checkpoint before any waiter gets the locks. If this leader then crashes, either the waiter's
		// lock has had no effect, or a new checkpoint keeps the former holder from reclaiming it.
		t.revocations.Add(1)
	}
	t.release(o)
	return true
}

// IsCommitting reports whether a commit that depends on a transaction's locks is in flight. See Abandon for the callback.
func (t *Table) IsCommitting(id object.TransactionID, undecided func() bool) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.owners[id].isCommitting(undecided)
}

func (o *lockOwner) isCommitting(undecided func() bool) bool {
	return o != nil && (o.commits > 0 || o.lockDependent && undecided())
}

// Inherit restores locks that transactions held under an earlier leader. It grants the requests even if they conflict
// with existing locks. The owner of a request with a Grant keeps that lock grant. A request without one belongs to a
// committing transaction, or to a command that is in the log but has not been executed.
func (t *Table) Inherit(requests []*Request) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.inherit(requests)
}

func (t *Table) inherit(requests []*Request) {
	for _, r := range requests {
		t.enter(r)
		t.grantOverHolders(r)
		if r.by != nil { // its node may have checked the leases long before
			r.by.confirmed = time.Time{}
		}
		switch {
		case r.by == nil:
			go func() {
				<-r.Until
				t.Done(r)
			}()
		case r.Grant == (command.LockGrant{}):
			r.by.lockDependent = true
		default:
			r.by.carried = r.Grant
			if len(r.IDs)+len(r.Spans) == 0 {
				r.by.addCopies(r.Partition)
			}
		}
		t.forget(r.by)
	}
}

// Limits on the locks that HeldBy lists individually: the number of objects and ranges, and the total size of their
// IDs.
const (
	maxListed      = 1 << 10
	maxListedBytes = 32 << 10
)

// HeldBy returns the locks that a transaction holds. If there are too many to list, it returns locks on the whole
// affected tables in the strongest mode.
func (t *Table) HeldBy(id object.TransactionID) []command.RowLocks {
	t.mu.Lock()
	defer t.mu.Unlock()
	o := t.owners[id]
	if o == nil {
		return nil
	}
	if !o.hasFewLocks() {
		return []command.RowLocks{{Mode: command.ForUpdate, Spans: o.tableSpans()}}
	}
	var list []command.RowLocks
	for _, r := range t.requestsOf(o) {
		if r.Escalates() {
			r.IDs = nil // a committing transaction has no use for the name
		}
		i := slices.IndexFunc(list, func(l command.RowLocks) bool { return l.Mode == r.Mode })
		if i < 0 {
			i, list = len(list), append(list, command.RowLocks{Mode: r.Mode})
		}
		list[i].IDs, list[i].Spans = append(list[i].IDs, r.IDs...), append(list[i].Spans, r.Spans...)
	}
	return list
}

func (o *lockOwner) hasFewLocks() bool {
	count, bytes := len(o.objects), 0
	for _, r := range o.ranges {
		count += len(r.Spans)
	}
	if count > inject.Shrink(inject.LockCounts, maxListed, 4) {
		return false
	}
	for _, id := range o.objects {
		bytes += len(id)
	}
	for _, r := range o.ranges {
		for _, s := range r.Spans {
			bytes += len(s.Start) + len(s.End)
		}
	}
	return bytes <= maxListedBytes
}

// tableSpans returns the whole key range of each table in which o holds a lock.
func (o *lockOwner) tableSpans() (spans []command.Span) {
	seen := make(map[object.TableID]bool)
	add := func(table object.TableID) {
		if !seen[table] {
			seen[table] = true
			spans = append(spans, command.TableSpan(table))
		}
	}
	for i, id := range o.objects {
		if i == 0 || id.Table() != o.objects[i-1].Table() {
			add(id.Table())
		}
	}
	for _, r := range o.ranges {
		for _, table := range r.tables() {
			add(table)
		}
	}
	return spans
}

// BlocksWrites reports whether a transaction other than owner holds a lock that conflicts with writing one of the objects.
// It is for a commit that does not lock its objects here. Commands and waiting requests do not count.
func (t *Table) BlocksWrites(owner object.TransactionID, ids []object.ID) bool {
	defer t.throttleBulk(len(ids))()
	t.mu.Lock()
	defer t.mu.Unlock()
	r := &Request{Owner: owner, Mode: command.ForNoKeyUpdate, IDs: ids, by: t.owners[owner]}
	if r.by != nil {
		r.by.writes = true
	}
	return !t.holders(r, func(b blocker) bool { return b.by == nil })
}
