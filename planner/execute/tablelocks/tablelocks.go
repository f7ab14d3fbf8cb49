package tablelocks

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/waits"
	"github.com/ssmr/ssmr/internal/sql/lockmode"
	"github.com/ssmr/ssmr/planner/sysviews/status"
)

// Locks records the locks of this node's transactions and the claims received from all nodes. The zero value is ready to
// use.
type Locks struct {
	claimed atomic.Bool  // claims is not empty
	waited  atomic.Int64 // number of requests that had to wait
	queries runningQueries

	mu       sync.Mutex // guards the fields below
	holders  map[object.TransactionID]lockSet
	claims   map[object.TransactionID]*receivedClaim
	waiting  map[*Request]uint32             // with the process ID of each session
	sessions map[object.TransactionID]uint32 // Request.Session of the holders that have one
}

// lockSet maps locks to the Request.Epoch in which they were taken.
type lockSet map[Lock]int

func (s lockSet) has(l Lock) bool { _, ok := s[l]; return ok }

func (s lockSet) conflicts(l Lock) bool {
	for mode := range lockmode.Count {
		if mode.Conflicts(l.Mode) && s.has(Lock{l.Table, mode}) {
			return true
		}
	}
	return false
}

func (s lockSet) conflictsWithAny(other lockSet) bool {
	for l := range other {
		if s.conflicts(l) {
			return true
		}
	}
	return false
}

type receivedClaim struct {
	Claim
	set        lockSet
	until      time.Time
	superseded chan struct{} // closed when the claim is replaced or removed
}

// Waiter is the transaction that makes a request.
type Waiter interface {
	// Await is called periodically with the transactions that block the request. An error ends the wait.
	Await(ctx context.Context, holders ...object.TransactionID) error
	// HoldsAdvisoryLocks reports whether the transaction's session may hold an advisory lock.
	HoldsAdvisoryLocks() bool
}

// Request asks for locks, which are granted together.
type Request struct {
	// By is zero for a statement outside a transaction. Such a statement waits, but its locks are not recorded.
	By object.TransactionID
	// Session, if not 0, is the process ID that List shows for the granted locks.
	Session uint32
	Waiter  Waiter
	Locks   []Lock
	// Epoch orders the transaction's locks for RollBack.
	Epoch int
	// NoWait makes the request fail with ErrNotAvailable instead of waiting.
	NoWait bool
	// Queues makes a statement outside a transaction queue behind a schema change. Acquire implies it.
	Queues bool
	// Explicit is the same as in Claim.
	Explicit bool
	// Concurrently makes Acquire block later requests as briefly as possible while it waits. See concurrentSchedule.
	Concurrently bool
	// Meanwhile, if not nil, is called periodically while such a request waits without blocking. An error ends the wait.
	Meanwhile func() error

	since   int64 // as in Claim; 0 until the request waits
	counted bool  // see countWait
	// unannounced hides the request from List, because later requests could still pass it. Locks.mu guards it.
	unannounced bool
}

// ErrNotAvailable is the result of a request with NoWait that conflicts with another transaction.
var ErrNotAvailable = errors.New("table lock is not available")

// HasClaims reports whether a request might wait. It takes no lock.
func (u *Locks) HasClaims() bool { return u.claimed.Load() }

// Waits returns the number of requests that have had to wait.
func (u *Locks) Waits() int64 { return u.waited.Load() }

// countWait is called whenever a request is about to wait.
func (u *Locks) countWait(r *Request) {
	if !r.counted && !r.NoWait {
		r.counted = true
		u.waited.Add(1)
	}
}

// Use takes locks in weak modes. It waits while a claim blocks them.
func (u *Locks) Use(ctx context.Context, r Request) error {
	if u.tryUse(&r) == nil {
		return nil
	}
	return u.wait(ctx, r, u.tryUse)
}

// UseForQuery is Use for a query that has called BeginQuery with the given tables. The query holds no locks while it waits.
func (u *Locks) UseForQuery(ctx context.Context, r Request, tables []*catalog.Table) error {
	if u.findBlocker(&r) == nil {
		return nil
	}
	return u.wait(ctx, r, func(r *Request) *receivedClaim {
		u.mu.Lock()
		defer u.mu.Unlock()
		claim := u.blocker(r)
		if claim == nil {
			u.BeginQuery(waits.Session(ctx), tables)
		}
		return claim
	})
}

// AwaitHolders waits while another transaction holds a claim that conflicts with the request. It takes no locks.
func (u *Locks) AwaitHolders(ctx context.Context, r Request) error {
	return u.wait(ctx, r, func(r *Request) *receivedClaim {
		if c := u.findBlocker(r); c != nil && c.Held {
			return c
		}
		return nil
	})
}

// deadlockCheckDelay is how long a request waits before its first call of Waiter.Await.
const deadlockCheckDelay = 100 * time.Millisecond

// wait calls try until it returns no claim.
func (u *Locks) wait(ctx context.Context, r Request, try func(*Request) *receivedClaim) error {
	defer u.enqueue(ctx, &r)()
	defer waits.Begin(ctx, waits.TableLock).End()
	check := time.Now().Add(deadlockCheckDelay)
	for claim := try(&r); claim != nil; claim = try(&r) {
		if r.NoWait {
			return ErrNotAvailable
		}
		u.countWait(&r)
		if !time.Now().Before(check) {
			if check = time.Now().Add(claimRenewInterval); claim.Held {
				if err := r.Waiter.Await(ctx, claim.owner()); err != nil {
					return cmp.Or(context.Cause(ctx), err)
				}
			}
		}
		if err := claim.awaitChange(ctx, time.Until(check)); err != nil {
			return err
		}
	}
	return nil
}

// awaitChange waits until the claim is superseded or expires, but no longer than limit.
func (c *receivedClaim) awaitChange(ctx context.Context, limit time.Duration) error {
	timer := time.NewTimer(min(limit, time.Until(c.until)))
	defer timer.Stop()
	select {
	case <-c.superseded:
	case <-timer.C:
	case <-ctx.Done():
	}
	return context.Cause(ctx)
}

// enqueue lists a request as waiting.
func (u *Locks) enqueue(ctx context.Context, r *Request) (dequeue func()) {
	u.EndQuery(waits.Session(ctx))
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.waiting == nil {
		u.waiting = make(map[*Request]uint32)
	}
	r.since, u.waiting[r] = time.Now().UnixNano(), waits.Session(ctx)
	return func() {
		u.mu.Lock()
		defer u.mu.Unlock()
		delete(u.waiting, r)
	}
}

// tryUse records the locks and returns nil, or returns the claim that blocks them.
func (u *Locks) tryUse(r *Request) *receivedClaim {
	u.mu.Lock()
	defer u.mu.Unlock()
	claim := u.blocker(r)
	if claim == nil && !r.By.IsZero() {
		u.record(r)
	}
	return claim
}

func (u *Locks) findBlocker(r *Request) *receivedClaim {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.blocker(r)
}

// blocker returns a claim that r must wait for, or nil. It prefers a claim that is held.
func (u *Locks) blocker(r *Request) (queued *receivedClaim) {
	for _, c := range u.claims {
		held := u.holders[r.By]
		switch {
		case !time.Now().Before(c.until):
			u.dropClaim(c)
		case c.owner() == r.By:
		case !slices.ContainsFunc(r.Locks, func(l Lock) bool { return (c.isRetained() || !held.has(l)) && c.set.conflicts(l) }):
		case c.Held:
			return c
		case r.queuesBehind(c, held):
			queued = c
		}
	}
	return queued
}

// queuesBehind reports whether r waits for a conflicting claim that is itself waiting. held has the locks of r's transaction.
func (r *Request) queuesBehind(c *receivedClaim, held lockSet) bool {
	switch {
	case r.since != 0 && r.since <= c.Since, c.set.conflictsWithAny(held):
		return false
	case c.Explicit && len(held) == 0 && !r.Waiter.HoldsAdvisoryLocks(): // r cannot be part of a deadlock
		return true
	}
	return c.Shuts && (r.Queues || !r.By.IsZero())
}

func (u *Locks) record(r *Request) {
	held := u.holders[r.By]
	if held == nil {
		held = make(lockSet, len(r.Locks))
		if u.holders == nil {
			u.holders, u.sessions = make(map[object.TransactionID]lockSet), make(map[object.TransactionID]uint32)
		}
		if u.holders[r.By] = held; r.Session != 0 {
			u.sessions[r.By] = r.Session
		}
	}
	for _, l := range r.Locks {
		if !held.has(l) {
			held[l] = r.Epoch
		}
	}
}

// Holds reports whether a transaction holds a lock in exactly that mode.
func (u *Locks) Holds(by object.TransactionID, l Lock) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.holders[by].has(l)
}

// Release forgets the locks of a transaction. Call it when the transaction ends.
func (u *Locks) Release(by object.TransactionID) {
	u.mu.Lock()
	defer u.mu.Unlock()
	delete(u.holders, by)
	delete(u.sessions, by)
}

// RollBack releases the locks that a transaction has taken in the given epoch or later. If keep returns true for such a
// lock, the transaction holds the table in the returned mode instead.
func (u *Locks) RollBack(by object.TransactionID, epoch int, keep func(Lock) (lockmode.Mode, bool)) {
	u.mu.Lock()
	defer u.mu.Unlock()
	kept := Request{By: by, Epoch: epoch}
	for l, taken := range u.holders[by] {
		if taken < epoch {
			continue
		}
		delete(u.holders[by], l)
		if mode, ok := keep(l); ok {
			kept.Locks = append(kept.Locks, Lock{l.Table, mode})
		}
	}
	if len(kept.Locks) > 0 {
		u.record(&kept)
	}
}

// Claim records or renews a claim and returns the other transactions on this node that hold conflicting locks. A claim
// without tables cancels the transaction's previous claim.
func (u *Locks) Claim(c Claim) (holders []object.TransactionID) {
	set := c.locks()
	u.mu.Lock()
	defer u.mu.Unlock()
	now := time.Now()
	if len(set) > 0 {
		u.storeClaim(c, set, now.Add(claimLease))
	}
	for by, old := range u.claims {
		if by == c.By && len(set) == 0 || now.After(old.until) {
			u.dropClaim(old)
		}
	}
	if c.Held || len(set) == 0 {
		return nil
	}
	for by, held := range u.holders {
		if by != c.By && held.conflictsWithAny(set) {
			holders = append(holders, by)
		}
	}
	u.queries.each(func(session uint32, l Lock) {
		if c.Explicit && set.conflicts(l) {
			holders = append(holders, queryID(session))
		}
	})
	return holders
}

// Claims returns the claims that this node has received.
func (u *Locks) Claims() (list []Claim) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, c := range u.claims {
		if time.Now().Before(c.until) {
			list = append(list, c.Claim)
		}
	}
	return list
}

// CopyClaims adds those results of another node's Claims that this node has missed. They last only until their next renewal is
// overdue, because their withdrawal may have overtaken them.
func (u *Locks) CopyClaims(list []Claim) {
	u.mu.Lock()
	defer u.mu.Unlock()
	now := time.Now()
	for _, c := range list {
		if own := u.claims[c.By]; own == nil || now.After(own.until) {
			u.storeClaim(c, c.locks(), now.Add(NodeLease))
		}
	}
}

func (u *Locks) storeClaim(c Claim, set lockSet, until time.Time) {
	if old := u.claims[c.By]; old != nil {
		close(old.superseded)
	} else if u.claims == nil {
		u.claims = make(map[object.TransactionID]*receivedClaim)
	}
	u.claims[c.By] = &receivedClaim{Claim: c, set: set, until: until, superseded: make(chan struct{})}
	u.claimed.Store(true)
}

func (u *Locks) dropClaim(c *receivedClaim) {
	close(c.superseded)
	delete(u.claims, c.By)
	u.claimed.Store(len(u.claims) > 0)
}

// List returns the locks that this node's transactions hold or wait for.
func (u *Locks) List() (list []status.Lock) {
	u.mu.Lock()
	defer u.mu.Unlock()
	add := func(l Lock, entry status.Lock) {
		entry.Table, entry.Mode = l.Table, strings.ToUpper(l.Mode.String())
		list = append(list, entry)
	}
	awaited := make(map[object.TransactionID][]Lock)
	for r, session := range u.waiting {
		for _, l := range r.Locks {
			if !l.Mode.IsWeak() || !u.holders[r.By].has(l) { // Acquire records its locks before they are granted
				if !r.unannounced {
					add(l, status.Lock{Transaction: r.By, Session: session})
				}
				awaited[r.By] = append(awaited[r.By], l)
			}
		}
	}
	for by, held := range u.holders {
		for l := range held {
			if !slices.Contains(awaited[by], l) {
				add(l, status.Lock{Transaction: by, Session: u.sessions[by], Granted: true})
			}
		}
	}
	u.queries.each(func(session uint32, l Lock) {
		add(l, status.Lock{Transaction: queryID(session), Session: session, Granted: true})
	})
	return list
}
