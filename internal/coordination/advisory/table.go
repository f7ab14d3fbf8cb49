package advisory

import (
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/coordination/deadlock"
	"github.com/ssmr/ssmr/internal/object"
)

// Key identifies an advisory lock. Class and Object correspond to classid and objid in pg_locks.
type Key struct {
	Class  uint32 `json:"class"`
	Object uint32 `json:"object"`
	// Pair means that the key was given as two 32-bit numbers. Such keys never conflict with keys given as one
	// 64-bit number.
	Pair bool `json:"pair"`
	// Database is the database that the lock belongs to, or 0 for the initial database.
	Database object.OID `json:"database,omitempty"`
}

// Mode is the set of modes in which a session holds an advisory lock: shared, exclusive or both.
type Mode uint8

// The modes of advisory locks.
const (
	Shared Mode = 1 << iota
	Exclusive
)

// conflicts reports whether two sessions are prevented from holding the same lock at once, one in mode m and one in
// the mode given as the argument.
func (m Mode) conflicts(other Mode) bool {
	return m != 0 && other != 0 && (m|other)&Exclusive != 0
}

// Lock is the key of an advisory lock together with a mode.
type Lock struct {
	Key  Key  `json:"key"`
	Mode Mode `json:"mode"`
}

// lockTable holds the advisory locks of all sessions, in the leader's memory.
type lockTable struct {
	locks  map[Key]*lockState
	owners map[object.TransactionID]*lockOwner
	count  int // number of held locks
}

type lockState struct {
	holders []*lockOwner
	waiting []*lockWaiter // in order of arrival
}

// lockOwner is a session that holds or waits for locks.
type lockOwner struct {
	Session
	held map[Key]Mode
	wait *lockWaiter // nil if the session is not waiting
}

// lockWaiter is a session's place in the queue for a lock. The session keeps it by repeating its request.
type lockWaiter struct {
	by    *lockOwner
	lock  Lock
	heard time.Time
	over  chan struct{} // closed when the wait ends
}

func (t *lockTable) clear() {
	for _, o := range t.owners {
		if o.wait != nil {
			close(o.wait.over)
		}
	}
	*t = lockTable{locks: make(map[Key]*lockState), owners: make(map[object.TransactionID]*lockOwner)}
}

// countOf returns the number of locks that the sessions of a role hold.
func (t *lockTable) countOf(role object.RoleID) (n int) {
	for _, o := range t.owners {
		if o.Role == role {
			n += len(o.held)
		}
	}
	return n
}

func (t *lockTable) owner(id object.TransactionID) *lockOwner {
	o := t.owners[id]
	if o == nil {
		o = &lockOwner{Session: Session{ID: id}, held: make(map[Key]Mode)}
		t.owners[id] = o
	}
	return o
}

func (o *lockOwner) has(lock Lock) bool { return o.held[lock.Key]&lock.Mode == lock.Mode }

func (t *lockTable) state(key Key) *lockState {
	l := t.locks[key]
	if l == nil {
		l = new(lockState)
		t.locks[key] = l
	}
	return l
}

// blocked reports whether the session o must wait for a lock, because another session holds it in a conflicting mode
// or is queued ahead of o for a conflicting mode. If o already holds the lock in any mode, only the holders can
// block it.
func (t *lockTable) blocked(o *lockOwner, want Lock) bool {
	l := t.locks[want.Key]
	if l == nil {
		return false
	}
	for _, h := range l.holders {
		if h != o && h.held[want.Key].conflicts(want.Mode) {
			return true
		}
	}
	if o.held[want.Key] != 0 {
		return false
	}
	for _, w := range l.waiting {
		if w.by == o {
			break
		}
		if w.lock.Mode.conflicts(want.Mode) {
			return true
		}
	}
	return false
}

func (t *lockTable) grant(o *lockOwner, lock Lock) {
	if o.held[lock.Key] == 0 {
		l := t.state(lock.Key)
		l.holders = append(l.holders, o)
		t.count++
	}
	o.held[lock.Key] |= lock.Mode
}

// enqueue queues a session for a lock, or renews its existing wait for that lock.
func (t *lockTable) enqueue(o *lockOwner, lock Lock, now time.Time) *lockWaiter {
	if o.wait != nil && o.wait.lock != lock {
		t.endWait(o)
	}
	if o.wait == nil {
		o.wait = &lockWaiter{by: o, lock: lock, over: make(chan struct{})}
		l := t.state(lock.Key)
		l.waiting = append(l.waiting, o.wait)
	}
	o.wait.heard = now
	return o.wait
}

// endWait cancels the session's wait, if it has one.
func (t *lockTable) endWait(o *lockOwner) {
	if o.wait != nil {
		key := o.wait.lock.Key
		t.dequeue(o.wait)
		t.wake(key)
	}
}

func (t *lockTable) dequeue(r *lockWaiter) {
	l := t.locks[r.lock.Key]
	l.waiting = slices.DeleteFunc(l.waiting, func(other *lockWaiter) bool { return other == r })
	r.by.wait = nil
	close(r.over)
}

// release releases the given modes of a lock.
func (t *lockTable) release(o *lockOwner, lock Lock) {
	had := o.held[lock.Key]
	if had&lock.Mode == 0 {
		return
	}
	if left := had &^ lock.Mode; left != 0 {
		o.held[lock.Key] = left
	} else {
		delete(o.held, lock.Key)
		t.count--
		l := t.locks[lock.Key]
		l.holders = slices.DeleteFunc(l.holders, func(h *lockOwner) bool { return h == o })
	}
	t.wake(lock.Key)
}

// wake grants a lock to the waiters that are no longer blocked.
func (t *lockTable) wake(key Key) {
	l := t.locks[key]
	for _, r := range slices.Clone(l.waiting) {
		if !t.blocked(r.by, r.lock) {
			t.grant(r.by, r.lock)
			t.dequeue(r)
		}
	}
	if len(l.holders)+len(l.waiting) == 0 {
		delete(t.locks, key)
	}
}

// drop removes a session, cancels its wait and releases all its locks.
func (t *lockTable) drop(o *lockOwner) {
	delete(t.owners, o.ID)
	t.endWait(o)
	for key, mode := range o.held {
		t.release(o, Lock{key, mode})
	}
}

// reconcile updates a session's locks to match its node's report, unless the leader has seen a newer request from
// the session. It returns false if another session now holds a conflicting lock.
func (t *lockTable) reconcile(s *sessionLocks) bool {
	o := t.owner(s.Session.ID)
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
		for _, h := range t.state(lock.Key).holders {
			if h != o && h.held[lock.Key].conflicts(lock.Mode) {
				t.drop(o)
				return false
			}
		}
		t.grant(o, lock)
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

// waits returns the wait-for edges. A session that is queued behind another waiter is listed as waiting for the
// holders that block that waiter. This keeps the list short if many sessions wait for the same lock.
func (t *lockTable) waits() (list []deadlock.Wait) {
	for key, l := range t.locks {
		var before Mode // modes requested by earlier waiters
		for _, r := range l.waiting {
			mode := r.lock.Mode
			if r.by.held[key] == 0 {
				mode |= before
			}
			before |= r.lock.Mode
			for _, h := range l.holders {
				if h == r.by || !h.held[key].conflicts(mode) {
					continue
				}
				if list = append(list, deadlock.Wait{Waiter: r.by.waitGraphID(), Holder: h.waitGraphID()}); len(list) == maxWaits {
					return list
				}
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
func (t *lockTable) list() []LockInfo {
	list := []LockInfo{}
	for _, o := range t.owners {
		for key, mode := range o.held {
			for _, m := range []Mode{Shared, Exclusive} {
				if mode&m != 0 {
					list = append(list, LockInfo{Lock: Lock{key, m}, Session: o.Session, Granted: true})
				}
			}
		}
		if o.wait != nil {
			list = append(list, LockInfo{Lock: o.wait.lock, Session: o.Session})
		}
	}
	return list
}
