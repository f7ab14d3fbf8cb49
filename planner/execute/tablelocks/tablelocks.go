package tablelocks

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/coordination/rowlocks"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/waits"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/status"
)

// Claim notifies a node that a transaction wants an exclusive lock on tables in order to change them.
type Claim struct {
	By     object.TransactionID `json:"by"`
	Tables []object.TableID     `json:"tables"`
	// Shuts, if true, keeps transactions from starting to use the tables. Until Held is set, a transaction that
	// already uses one of the tables may still start using the others. The blocked transactions wait until the claim
	// is resent with Shuts unset, or expires because it was not renewed within claimLease.
	Shuts bool `json:"shuts"`
	// Held means that the transaction holds the exclusive lock and no longer yields to other transactions.
	Held bool `json:"held,omitempty"`
}

// A claim expires claimLease after it was last received. Its owner resends it every claimRenewInterval.
const (
	claimLease         = 4 * time.Second
	claimRenewInterval = time.Second
)

// Locks records the tables that this node's transactions use and the claims received from all nodes. The zero value
// is ready to use.
type Locks struct {
	claimed atomic.Bool // claims is not empty

	mu     sync.Mutex // guards the fields below
	users  map[object.TransactionID]map[object.TableID]struct{}
	claims map[object.TransactionID]*receivedClaim
}

type receivedClaim struct {
	Claim
	until      time.Time
	superseded chan struct{} // closed when the claim is replaced or removed
}

// AwaitFunc is called periodically with the transaction that the caller is waiting for. If it returns an error, the
// wait ends with that error.
type AwaitFunc func(context.Context, object.TransactionID) error

// Use records that a transaction uses tables. If another transaction has claimed one of the tables, Use waits,
// unless the claimant is itself waiting for this transaction. If by is zero, Use only waits.
func (u *Locks) Use(ctx context.Context, by object.TransactionID, tables []*catalog.Table, await AwaitFunc) error {
	claim := u.tryUse(by, tables)
	if claim == nil {
		return nil
	}
	defer waits.Begin(ctx, waits.TableLock).End()
	for ; claim != nil; claim = u.tryUse(by, tables) {
		if claim.Held {
			if err := await(ctx, claim.owner()); err != nil {
				return cmp.Or(context.Cause(ctx), err)
			}
		}
		expired := time.NewTimer(time.Until(claim.until))
		select {
		case <-claim.superseded:
		case <-expired.C:
		case <-ctx.Done():
			expired.Stop()
			return context.Cause(ctx)
		}
		expired.Stop()
	}
	return nil
}

// HasClaims reports whether Use might wait. It takes no lock.
func (u *Locks) HasClaims() bool { return u.claimed.Load() }

// tryUse records the use of tables and returns nil, or returns the claim that blocks it.
func (u *Locks) tryUse(by object.TransactionID, tables []*catalog.Table) *receivedClaim {
	u.mu.Lock()
	defer u.mu.Unlock()
	used := u.users[by]
	uses := func(t object.TableID) bool { _, ok := used[t]; return ok }
	for _, c := range u.claims {
		if c.owner() == by || !c.Shuts || !time.Now().Before(c.until) || !c.Held && slices.ContainsFunc(c.Tables, uses) {
			continue
		}
		for _, t := range tables {
			if (c.isRetained() || !uses(t.ID)) && slices.Contains(c.Tables, t.ID) {
				return c
			}
		}
	}
	if !by.IsZero() {
		u.note(by, tables)
	}
	return nil
}

// UseNoWait is like Use but never waits. It is for a transaction that has locked all rows of the tables. Any
// transaction that has claimed the tables must wait for those row locks, so waiting for its claim would deadlock.
func (u *Locks) UseNoWait(by object.TransactionID, tables []*catalog.Table) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.note(by, tables)
}

func (u *Locks) note(by object.TransactionID, tables []*catalog.Table) {
	used := u.users[by]
	if used == nil {
		used = make(map[object.TableID]struct{}, len(tables))
		if u.users == nil {
			u.users = make(map[object.TransactionID]map[object.TableID]struct{})
		}
		u.users[by] = used
	}
	for _, t := range tables {
		used[t.ID] = struct{}{}
	}
}

// Release forgets the tables that a transaction has used. Call it when the transaction ends.
func (u *Locks) Release(by object.TransactionID) {
	u.mu.Lock()
	defer u.mu.Unlock()
	delete(u.users, by)
}

// Claim records or renews a claim and returns the other transactions on this node that use its tables. A claim
// without tables cancels the transaction's previous claim.
func (u *Locks) Claim(c Claim) (users []object.TransactionID) {
	u.mu.Lock()
	defer u.mu.Unlock()
	defer func() { u.claimed.Store(len(u.claims) > 0) }()
	now := time.Now()
	for by, old := range u.claims {
		if by == c.By || now.After(old.until) {
			close(old.superseded)
			delete(u.claims, by)
		}
	}
	if len(c.Tables) == 0 {
		return nil
	}
	if u.claims == nil {
		u.claims = make(map[object.TransactionID]*receivedClaim)
	}
	u.claims[c.By] = &receivedClaim{Claim: c, until: now.Add(claimLease), superseded: make(chan struct{})}
	for by, used := range u.users {
		if by != c.By && slices.ContainsFunc(c.Tables, func(t object.TableID) bool { _, uses := used[t]; return uses }) {
			users = append(users, by)
		}
	}
	return users
}

// List returns the claims made by transactions of the given node, and the shared locks that this node's
// transactions hold on claimed tables.
func (u *Locks) List(node object.NodeID) (list []status.Lock) {
	u.mu.Lock()
	defer u.mu.Unlock()
	claimed := make(map[object.TableID]bool)
	for by, c := range u.claims {
		for _, t := range c.Tables {
			claimed[t] = true
			if by.Node == node {
				list = append(list, status.Lock{Table: t, Mode: status.AccessExclusive, Transaction: c.owner()})
			}
		}
	}
	for by, used := range u.users {
		for t := range used {
			if claimed[t] {
				list = append(list, status.Lock{Table: t, Mode: status.AccessShare, Transaction: by, Granted: true})
			}
		}
	}
	return list
}

// maxRetryPause is the longest time that Exclusive waits between two attempts.
const maxRetryPause = 100 * time.Millisecond

// errYield interrupts the lock callback of Exclusive so that other transactions can proceed.
var errYield = errors.New("yielding to other transactions")

// Exclusive acquires an exclusive lock on tables. It waits until no other transaction uses them, and then calls the
// lock callback to lock their rows. Transactions that arrive later are blocked until release is called. While
// Exclusive is still waiting, it periodically lets those transactions pass, because an earlier user of the tables
// may be waiting for one of them.
//
// The announce callback must send a claim to all nodes and return the transactions that use its tables. The lock
// callback must return the context's cause if its context is done.
func Exclusive(ctx context.Context, by object.TransactionID, tables []object.TableID, announce func(context.Context, Claim) []object.TransactionID, await AwaitFunc, lock func(context.Context) error) (release func(), err error) {
	defer waits.Begin(ctx, waits.TableLock).End()
	claim, period := Claim{By: by, Tables: tables}, rowlocks.InitialYieldPeriod
	over := func() { announce(context.WithoutCancel(ctx), Claim{By: by}) }
	var schedule rowlocks.YieldSchedule
	for n, pause := 1, time.Millisecond; ; n, pause = n+1, min(2*pause, maxRetryPause) {
		claim.Shuts = !schedule.ShouldYield()
		users := announce(ctx, claim)
		if len(users) == 0 && !claim.Shuts {
			claim.Shuts = true
			users = announce(ctx, claim)
		}
		if len(users) == 0 && ctx.Err() == nil {
			stop := keepRenewing(ctx, claim, announce)
			locking, end := context.WithTimeoutCause(ctx, period, errYield)
			err = lock(locking)
			end()
			stop()
			if err == nil {
				break
			}
			if errors.Is(err, errYield) {
				over()
				err, period, pause = nil, min(2*period, rowlocks.MaxYieldPeriod), maxRetryPause
			}
		} else if n%8 == 0 && len(users) > 0 { // after 0.1 s, then about once a second
			err = await(ctx, users[n/8%len(users)])
		}
		if err == nil {
			if err = interrupt.Sleep(ctx, pause); err == nil {
				continue
			}
		}
		over()
		return nil, err
	}
	claim.Held = true
	stop := keepRenewing(ctx, claim, announce)
	return func() {
		stop()
		over()
	}, nil
}

// keepRenewing resends a claim periodically until stop is called.
func keepRenewing(ctx context.Context, claim Claim, announce func(context.Context, Claim) []object.TransactionID) (stop func()) {
	again, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var renewing sync.WaitGroup
	renewing.Go(func() {
		ticker := time.NewTicker(claimRenewInterval)
		defer ticker.Stop()
		for {
			select {
			case <-ticker.C:
				announce(again, claim)
			case <-again.Done():
				return
			}
		}
	})
	return func() {
		cancel()
		renewing.Wait()
	}
}
