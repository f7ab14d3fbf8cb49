package advisory

import (
	"context"
	"encoding/json"
	"time"

	"github.com/ssmr/ssmr/internal/coordination/deadlock"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/lib/elapsed"
	"github.com/ssmr/ssmr/internal/object"
)

// Holder manages the advisory locks of one session. It is not safe for concurrent use.
type Holder struct {
	locks *Manager

	// Manager.mu guards the fields below.
	session Session
	held    map[Key]Mode
	busy    bool // a request to the leader is in flight
	lost    bool // its locks may have been granted to other sessions
}

// Open returns the Holder for a session, which the caller must close. The sessions of one role can hold at most
// half of Config.MaxLocks. Role 0 is exempt from this quota.
func (l *Manager) Open(pid uint32, role object.RoleID) *Holder {
	l.mu.Lock()
	defer l.mu.Unlock()
	// Session IDs use the upper half of the sequence numbers, so they do not collide with transaction IDs, which
	// start at 1.
	l.opened++
	l.reportsLeft = trailingReports
	id := object.TransactionID{Node: l.cfg.Transport.Node(), Incarnation: l.cfg.Incarnation, Sequence: l.opened}
	h := &Holder{locks: l, session: Session{ID: id, PID: pid, Role: role}, held: make(map[Key]Mode)}
	l.holders[id] = h
	return h
}

// Close releases all locks of the session, without waiting for the leader.
func (h *Holder) Close() {
	l := h.locks
	l.mu.Lock()
	delete(l.holders, h.session.ID)
	l.reportsLeft = trailingReports
	l.mu.Unlock()
	if l.ctx.Err() == nil {
		l.running.Go(func() {
			ctx, cancel := context.WithTimeout(l.ctx, l.cfg.reportInterval())
			defer cancel()
			_, _ = h.ask(ctx, lockRequest{Action: actionEndSession}) // if this fails, the next report has the same effect
		})
	}
}

// SetTransaction records the session's current transaction, or zero if there is none. For deadlock detection, a
// wait for one of the session's advisory locks counts as a wait for that transaction.
func (h *Holder) SetTransaction(id object.TransactionID) {
	l := h.locks
	l.mu.Lock()
	changed := h.session.Transaction != id
	h.session.Transaction = id
	l.mu.Unlock()
	if changed && !id.IsZero() {
		select {
		case l.reportNow <- struct{}{}:
		default:
		}
	}
}

// Try acquires a lock if that is possible without waiting for another session.
func (h *Holder) Try(ctx context.Context, lock Lock) (granted bool, err error) {
	for {
		a, err := h.ask(ctx, lockRequest{Lock: lock, Action: actionTryLock})
		if err != nil || !a.Retry {
			return a.Granted, err
		}
		backoff.Sleep(ctx, retryPause)
	}
}

// Lock waits until it has acquired a lock. It fails with the cause of ctx if ctx is done, with 40P01 on a deadlock,
// or with an error if there is no leader.
func (h *Holder) Lock(ctx context.Context, lock Lock) error {
	var timeout backoff.Exponential
	for {
		a, err := h.ask(ctx, lockRequest{Lock: lock, Action: actionLock, Timeout: timeout.Next(firstWait, maxRequestWait)})
		if err == nil && a.Granted {
			return nil
		}
		if a.Retry {
			backoff.Sleep(ctx, retryPause)
		} else if err == nil {
			err = h.checkDeadlock(ctx, a.Waits)
		}
		if err != nil {
			h.release(lock)
			return err
		}
	}
}

// checkDeadlock fails if the session is the victim of a deadlock. waits lists the current waits for advisory locks.
func (h *Holder) checkDeadlock(ctx context.Context, waits []deadlock.Wait) error {
	l := h.locks
	l.mu.Lock()
	waiter := deadlock.Waiter{ID: h.session.waitGraphID(), Kind: deadlock.AdvisoryLock}
	l.mu.Unlock()
	sources := []deadlock.Source{WaitSource(l.cfg.AskLeader)}
	sources[0].Known = waits
	if l.cfg.OtherWaits != nil {
		sources = append(sources, l.cfg.OtherWaits()...)
	}
	if err := deadlock.Check(ctx, waiter, sources); err != nil {
		return err
	}
	return nil
}

// LocksIntact reports whether the session has held all its locks without interruption since it acquired them. If it
// returns false, work that depends on these locks must not be committed.
func (h *Holder) LocksIntact() bool {
	l := h.locks
	l.mu.Lock()
	silent := elapsed.Since(l.lastContact) >= l.cfg.nodeLease()
	l.mu.Unlock()
	if silent {
		l.sendReport()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return !h.lost
}

// HasLease is like LocksIntact, but sends no request and may be called by any goroutine. It is also false while the node has yet
// to find out whether the locks are lost.
func (h *Holder) HasLease() bool {
	l := h.locks
	l.mu.Lock()
	defer l.mu.Unlock()
	return !h.lost && elapsed.Since(l.lastContact) < l.cfg.nodeLease()
}

// Unlock releases the given locks.
func (h *Holder) Unlock(locks ...Lock) {
	l := h.locks
	l.mu.Lock()
	for _, lock := range locks {
		if h.held[lock.Key] &^= lock.Mode; h.held[lock.Key] == 0 {
			delete(h.held, lock.Key)
		}
	}
	l.mu.Unlock()
	h.release(locks...)
}

// release tells the leader that the session neither holds nor waits for the given locks. If the leader is
// unreachable, it finds out from the next report.
func (h *Holder) release(locks ...Lock) {
	ctx, cancel := context.WithTimeout(h.locks.ctx, h.locks.cfg.reportInterval())
	defer cancel()
	_, _ = h.ask(ctx, lockRequest{Released: locks, Action: actionRelease})
}

// ask sends a request to the leader and records a granted lock in h.
func (h *Holder) ask(ctx context.Context, q lockRequest) (a lockResponse, err error) {
	l := h.locks
	l.mu.Lock()
	h.session.LastRequest++
	h.busy = true
	q.Session = h.session
	l.mu.Unlock()
	asked := time.Now()
	req, err := json.Marshal(&q)
	if err == nil {
		var b []byte
		if b, err = l.cfg.AskLeader(ctx, methodAsk, req); err == nil {
			err = format.Unmarshal(b, &a)
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	h.busy = false
	if err != nil {
		if ctx.Err() != nil {
			err = context.Cause(ctx)
		}
		return lockResponse{}, err
	}
	l.recordContact(asked)
	if a.Term < l.term { // a newer leader does not know about this grant
		return lockResponse{Retry: true}, nil
	}
	if a.Granted {
		h.held[q.Lock.Key] |= q.Lock.Mode
	}
	return a, nil
}
