package advisory

import (
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/object"
)

// Key names an advisory lock, with the words of pg_locks.
type Key struct {
	Class  uint32 `json:"class"`
	Object uint32 `json:"object"`
	// Pair says that the key was given as two numbers: these are other locks than those of one.
	Pair bool `json:"pair"`
	// Database has locks of its own; 0 is the first one.
	Database object.OID `json:"database,omitempty"`
}

// Mode is how a session has an advisory lock: shared, exclusive, or both.
type Mode uint8

// The modes of advisory locks.
const (
	Shared Mode = 1 << iota
	Exclusive
)

// conflicts reports whether two sessions cannot have a lock in these modes at once.
func (m Mode) conflicts(other Mode) bool {
	return m != 0 && other != 0 && (m|other)&Exclusive != 0
}

// Lock is an advisory lock in a mode.
type Lock struct {
	Key  Key  `json:"key"`
	Mode Mode `json:"mode"`
}

// table is the advisory locks of all sessions, in the memory of the leader.
type table struct {
	locks  map[Key]*lockState
	owners map[object.TransactionID]*owner
	count  int // of locks that are held
}

type lockState struct {
	holders []*owner
	waiting []*request // in the order in which they came
}

// owner is a session that has locks, or waits for one.
type owner struct {
	Session
	held map[Key]Mode
	wait *request // nil: it waits for none
}

// request is a session that waits for a lock. It asks again and again.
type request struct {
	by    *owner
	lock  Lock
	heard time.Time
	over  chan struct{} // closed when it waits no more
}

func (t *table) clear() {
	for _, o := range t.owners {
		if o.wait != nil {
			close(o.wait.over)
		}
	}
	*t = table{locks: make(map[Key]*lockState), owners: make(map[object.TransactionID]*owner)}
}

// countOf counts the locks of a role's sessions.
func (t *table) countOf(role object.RoleID) (n int) {
	for _, o := range t.owners {
		if o.Role == role {
			n += len(o.held)
		}
	}
	return n
}

func (t *table) owner(id object.TransactionID) *owner {
	o := t.owners[id]
	if o == nil {
		o = &owner{Session: Session{ID: id}, held: make(map[Key]Mode)}
		t.owners[id] = o
	}
	return o
}

func (o *owner) has(lock Lock) bool { return o.held[lock.Key]&lock.Mode == lock.Mode }

func (t *table) state(key Key) *lockState {
	l := t.locks[key]
	if l == nil {
		l = new(lockState)
		t.locks[key] = l
	}
	return l
}

// blocked reports whether others are in the way: who holds the lock, or has waited for it for longer. Who
// holds the lock already, in another mode, goes before the latter.
func (t *table) blocked(o *owner, want Lock) bool {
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

func (t *table) grant(o *owner, lock Lock) {
	if o.held[lock.Key] == 0 {
		l := t.state(lock.Key)
		l.holders = append(l.holders, o)
		t.count++
	}
	o.held[lock.Key] |= lock.Mode
}

// enqueue has a session wait for a lock, or go on waiting.
func (t *table) enqueue(o *owner, lock Lock, now time.Time) *request {
	if o.wait != nil && o.wait.lock != lock {
		t.endWait(o)
	}
	if o.wait == nil {
		o.wait = &request{by: o, lock: lock, over: make(chan struct{})}
		l := t.state(lock.Key)
		l.waiting = append(l.waiting, o.wait)
	}
	o.wait.heard = now
	return o.wait
}

// endWait has a session wait no more.
func (t *table) endWait(o *owner) {
	if o.wait != nil {
		key := o.wait.lock.Key
		t.dequeue(o.wait)
		t.wake(key)
	}
}

func (t *table) dequeue(r *request) {
	l := t.locks[r.lock.Key]
	l.waiting = slices.DeleteFunc(l.waiting, func(other *request) bool { return other == r })
	r.by.wait = nil
	close(r.over)
}

// release gives up a lock in some modes.
func (t *table) release(o *owner, lock Lock) {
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
		l.holders = slices.DeleteFunc(l.holders, func(h *owner) bool { return h == o })
	}
	t.wake(lock.Key)
}

// wake grants a lock to those who can have it now.
func (t *table) wake(key Key) {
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

// drop gives up all that a session has and waits for.
func (t *table) drop(o *owner) {
	delete(t.owners, o.ID)
	t.endWait(o)
	for key, mode := range o.held {
		t.release(o, Lock{key, mode})
	}
}

// reconcile has a session hold what its node says, unless the leader knows better. It reports false where
// another one has its locks.
func (t *table) reconcile(s *sessionLocks) bool {
	o := t.owner(s.Session.ID)
	if s.Session.Last < o.Last {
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

// Wait is a transaction that waits for another one. Sessions that are in none stand for themselves.
type Wait struct {
	Waiter object.TransactionID `json:"waiter"`
	Holder object.TransactionID `json:"holder"`
}

// maxWaits bounds the waits that are told to one who looks for a deadlock.
const maxWaits = 1 << 14

// waits lists who waits for whom. Who waits behind another one waits for those that this one waits for: so the
// list is short where many want the same lock.
func (t *table) waits() (list []Wait) {
	for key, l := range t.locks {
		var before Mode // of those who have waited for longer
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
				if list = append(list, Wait{r.by.name(), h.name()}); len(list) == maxWaits {
					return list
				}
			}
		}
	}
	return list
}

// name is what others know a session by who wait for it.
func (s *Session) name() object.TransactionID {
	if s.Transaction.IsZero() {
		return s.ID
	}
	return s.Transaction
}

// list lists all locks, and who waits for one.
func (t *table) list() []Entry {
	list := []Entry{}
	for _, o := range t.owners {
		for key, mode := range o.held {
			for _, m := range []Mode{Shared, Exclusive} {
				if mode&m != 0 {
					list = append(list, Entry{Lock: Lock{key, m}, Session: o.Session, Granted: true})
				}
			}
		}
		if o.wait != nil {
			list = append(list, Entry{Lock: o.wait.lock, Session: o.Session})
		}
	}
	return list
}
