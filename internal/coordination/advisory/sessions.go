package advisory

import (
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/coordination/deadlock"
	"github.com/ssmr/ssmr/internal/coordination/rowlocks"
	"github.com/ssmr/ssmr/internal/object"
)

// sessionSet is the leader's record of the sessions in one term. The lock table decides which requests wait and when they are
// granted. The record adds the modes that each session has asked for, because the table keeps only the strongest.
type sessionSet struct {
	table rowlocks.Table
	byID  map[object.TransactionID]*session
	count int // number of held locks
}

// session is a session that holds or waits for locks.
type session struct {
	Session
	held map[Key]Mode

	wait    *rowlocks.Request // nil if the session is not waiting
	awaited Lock
	heard   time.Time // when the session last repeated its request, which keeps its place in the queue
}

// begin discards the sessions of earlier terms, and ends their waits.
func (t *sessionSet) begin(term uint64) {
	t.table.Begin(term, func() []*rowlocks.Request { return nil })
	t.byID = make(map[object.TransactionID]*session)
	t.count = 0
}

// get returns the current record of a session, creating it if necessary.
func (t *sessionSet) get(id object.TransactionID) *session {
	o := t.byID[id]
	if o == nil {
		o = &session{Session: Session{ID: id}, held: make(map[Key]Mode)}
		t.byID[id] = o
	}
	t.noticeGrant(o)
	return o
}

// noticeGrant records the awaited lock as held, if the table has granted it.
func (t *sessionSet) noticeGrant(o *session) {
	if o.wait != nil && t.table.Granted(o.wait) {
		o.wait = nil
		t.record(o, o.awaited)
	}
}

func (t *sessionSet) record(o *session, lock Lock) {
	if o.held[lock.Key] == 0 {
		t.count++
	}
	o.held[lock.Key] |= lock.Mode
}

func (o *session) has(lock Lock) bool { return o.held[lock.Key]&lock.Mode == lock.Mode }

// countOf returns the number of locks that the sessions of a role hold.
func (t *sessionSet) countOf(role object.RoleID) (n int) {
	for _, o := range t.byID {
		if o.Role == role {
			n += len(o.held)
		}
	}
	return n
}

// acquire requests a lock that the session does not have. If the lock is not free and waits is true, the session joins the queue
// or keeps its place in it.
func (t *sessionSet) acquire(o *session, lock Lock, waits bool) (granted bool) {
	o.heard = time.Now()
	if waits && o.wait != nil && o.awaited == lock {
		return false
	}
	t.endWait(o)
	switch r := lock.request(o.ID); {
	case waits && !t.table.Acquire(r):
		o.wait, o.awaited = r, lock
		return false
	case !waits && !t.table.AcquireIfFree(r):
		return false
	}
	t.record(o, lock)
	return true
}

// endWait cancels the session's wait, if it has one.
func (t *sessionSet) endWait(o *session) {
	t.noticeGrant(o)
	if o.wait != nil {
		t.table.Cancel(o.wait)
		o.wait = nil
	}
}

// release releases the given modes of a lock.
func (t *sessionSet) release(o *session, lock Lock) {
	t.noticeGrant(o) // the session may have been granted the other mode, which must stay
	if o.held[lock.Key]&lock.Mode == 0 {
		return
	}
	o.held[lock.Key] &^= lock.Mode
	switch o.held[lock.Key] {
	case 0:
		delete(o.held, lock.Key)
		t.count--
		t.table.ReleaseObjects(o.ID, []object.ID{lock.Key.objectID()})
	case Shared:
		t.table.Downgrade(o.ID, lock.Key.objectID(), command.ForShare)
	}
}

// drop removes a session, cancels its wait and releases all its locks.
func (t *sessionSet) drop(o *session) {
	delete(t.byID, o.ID)
	t.count -= len(o.held)
	t.table.Release(o.ID)
}

// reconcile updates a session's locks to match its node's report, unless the leader has seen a newer request from
// the session. It returns false if another session now holds a conflicting lock.
func (t *sessionSet) reconcile(s *sessionLocks) bool {
	o := t.get(s.Session.ID)
	if s.Session.LastRequest < o.LastRequest {
		return true
	}
	o.Session = s.Session
	holds := make(map[Key]Mode, len(s.Held))
	for _, lock := range s.Held {
		holds[lock.Key] = lock.Mode
		if o.has(lock) {
			continue
		}
		r := lock.request(o.ID)
		if len(t.table.ConflictingHolders(r, "")) > 0 {
			t.drop(o)
			return false
		}
		t.table.Inherit([]*rowlocks.Request{r})
		t.record(o, lock)
	}
	if s.Busy {
		return true
	}
	for key, mode := range o.held {
		t.release(o, Lock{key, mode &^ holds[key]})
	}
	return true
}

// maxWaits limits the number of waits that are returned for deadlock detection.
const maxWaits = 1 << 14

// waits returns the wait-for edges. A waiter waits for all other holders of its key, directly or through an earlier waiter.
// Listing only these keeps the list short if many sessions wait for the same lock.
func (t *sessionSet) waits() (list []deadlock.Wait) {
	for _, o := range t.byID {
		t.noticeGrant(o)
		if o.wait == nil {
			continue
		}
		for _, id := range t.table.ConflictingHolders(Lock{o.awaited.Key, Exclusive}.request(o.ID), "") {
			list = append(list, deadlock.Wait{Waiter: o.waitGraphID(), Holder: t.byID[id].waitGraphID()})
			if len(list) == maxWaits {
				return list
			}
		}
	}
	return list
}

// waitGraphID returns the ID that represents the session in the wait-for graph.
func (s *Session) waitGraphID() object.TransactionID {
	if s.Transaction.IsZero() {
		return s.ID
	}
	return s.Transaction
}

// list returns all held and awaited locks.
func (t *sessionSet) list() []LockInfo {
	list := []LockInfo{}
	for _, o := range t.byID {
		t.noticeGrant(o)
		for key, mode := range o.held {
			for _, m := range []Mode{Shared, Exclusive} {
				if mode&m != 0 {
					list = append(list, LockInfo{Lock: Lock{key, m}, Session: o.Session, Granted: true})
				}
			}
		}
		if o.wait != nil {
			list = append(list, LockInfo{Lock: o.awaited, Session: o.Session})
		}
	}
	return list
}
