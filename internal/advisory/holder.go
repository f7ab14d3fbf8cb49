package advisory

import (
	"context"
	"encoding/json"
	"time"

	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// Holder has the advisory locks of one session. Its methods are called from one goroutine at a time.
type Holder struct {
	locks *Locks

	// Locks.mu guards what follows.
	session Session
	held    map[Key]Mode
	busy    bool // a question was not answered yet
	lost    bool // others may have had locks of it
}

// Open makes the holder of a session, which has to be closed. The sessions of a role can have half of all locks; with role 0 there
// is no such bound.
func (l *Locks) Open(pid uint32, role object.RoleID) *Holder {
	l.mu.Lock()
	defer l.mu.Unlock()
	// Transactions are numbered from 1: the upper half is for sessions.
	l.opened++
	l.left = lastReports
	id := object.TransactionID{Node: l.cfg.Transport.Node(), Incarnation: l.cfg.Incarnation, Sequence: l.opened}
	h := &Holder{locks: l, session: Session{ID: id, PID: pid, Role: role}, held: make(map[Key]Mode)}
	l.holders[id] = h
	return h
}

// Close gives all locks up. It does not wait.
func (h *Holder) Close() {
	l := h.locks
	l.mu.Lock()
	delete(l.holders, h.session.ID)
	l.left = lastReports
	l.mu.Unlock()
	if l.ctx.Err() == nil {
		l.running.Go(func() {
			ctx, cancel := context.WithTimeout(l.ctx, l.cfg.tellEvery())
			defer cancel()
			_, _ = h.ask(ctx, question{Wish: ends}) // else the next report tells
		})
	}
}

// InTransaction says which transaction the session is in; zero: none. Who waits for its advisory locks waits
// for what that one waits for.
func (h *Holder) InTransaction(id object.TransactionID) {
	l := h.locks
	l.mu.Lock()
	changed := h.session.Transaction != id
	h.session.Transaction = id
	l.mu.Unlock()
	if changed && !id.IsZero() {
		select {
		case l.news <- struct{}{}:
		default:
		}
	}
}

// Try gets a lock, if nobody is in the way.
func (h *Holder) Try(ctx context.Context, lock Lock) (granted bool, err error) {
	for {
		a, err := h.ask(ctx, question{Lock: lock, Wish: tries})
		if err != nil || !a.Again {
			return a.Granted, err
		}
	}
}

// Lock waits for a lock. The error is the cause of ctx's end, 40P01, or says that there is no leader.
func (h *Holder) Lock(ctx context.Context, lock Lock) error {
	circles := 0 // that were found in a row; who waits for whom is not seen at one instant, so one is not enough
	for patience := firstWait; ; patience = min(2*patience, waitFor) {
		a, err := h.ask(ctx, question{Lock: lock, Wish: waits, Patience: patience})
		if err == nil && a.Granted {
			return nil
		}
		if err == nil && !a.Again {
			err = h.locks.cfg.Deadlock(ctx, h.name(), a.Waits)
			if e := pgerror.As(err); e != nil && e.Code == pgerror.DeadlockDetected && circles == 0 {
				circles, patience, err = 1, firstWait/2, nil
			} else if err == nil {
				circles = 0
			}
		}
		if err != nil {
			h.release(lock)
			return err
		}
	}
}

func (h *Holder) name() object.TransactionID {
	h.locks.mu.Lock()
	defer h.locks.mu.Unlock()
	return h.session.name()
}

// Kept reports whether nobody else can have had a lock since this session got it. What rests on its locks must not
// be committed otherwise.
func (h *Holder) Kept() bool {
	l := h.locks
	l.mu.Lock()
	silent := time.Since(l.told) >= l.cfg.nodeLease()
	l.mu.Unlock()
	if silent {
		l.tellOnce()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return !h.lost
}

// Unlock gives up locks that the session has.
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

// release tells the leader that locks are neither held nor waited for. If it cannot be reached now, the next
// report tells it.
func (h *Holder) release(locks ...Lock) {
	ctx, cancel := context.WithTimeout(h.locks.ctx, h.locks.cfg.tellEvery())
	defer cancel()
	_, _ = h.ask(ctx, question{Released: locks, Wish: releases})
}

// ask asks the leader.
func (h *Holder) ask(ctx context.Context, q question) (a answer, err error) {
	l := h.locks
	l.mu.Lock()
	h.session.Last++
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
		return answer{}, err
	}
	l.heard(asked)
	if a.Term < l.term { // another leader knows nothing of it
		return answer{Again: true}, nil
	}
	if a.Granted {
		h.held[q.Lock.Key] |= q.Lock.Mode
	}
	return a, nil
}
