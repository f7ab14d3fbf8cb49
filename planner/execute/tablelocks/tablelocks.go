package tablelocks

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/locks"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/status"
)

// Claim tells a node that a transaction is about to change tables.
type Claim struct {
	By     object.TransactionID `json:"by"`
	Tables []object.TableID     `json:"tables"`
	// Shuts has others who do not use them yet wait, until the claim is told again without it, or was not told for claimFor.
	Shuts bool `json:"shuts"`
	// Held says that it has the tables, and gives others no more turns.
	Held bool `json:"held,omitempty"`
}

// claimFor is how long a claim lasts after it was told last; it is told again each claimAgain.
const (
	claimFor   = 4 * time.Second
	claimAgain = time.Second
)

// Locks is what the transactions of this node use, and what those of all nodes claim. The zero value is ready.
type Locks struct {
	mu     sync.Mutex // guards what follows
	users  map[object.TransactionID]map[object.TableID]struct{}
	claims map[object.TransactionID]*heardClaim
}

type heardClaim struct {
	Claim
	until time.Time
	over  chan struct{} // closed when another one takes its place, or none
}

// Await is called now and then with a transaction that is waited for, and ends the waiting with its error.
type Await func(context.Context, object.TransactionID) error

// Use notes that a transaction uses tables. It waits where others claim them, but not for a claim that waits for it.
func (u *Locks) Use(ctx context.Context, by object.TransactionID, tables []*catalog.Table, await Await) error {
	for {
		claim := u.tryUse(by, tables)
		if claim == nil {
			return nil
		}
		if claim.Held {
			if err := await(ctx, claim.By); err != nil {
				return cmp.Or(context.Cause(ctx), err)
			}
		}
		expired := time.NewTimer(time.Until(claim.until))
		select {
		case <-claim.over:
		case <-expired.C:
		case <-ctx.Done():
			expired.Stop()
			return context.Cause(ctx)
		}
		expired.Stop()
	}
}

// tryUse is use, or returns the claim that is in the way.
func (u *Locks) tryUse(by object.TransactionID, tables []*catalog.Table) *heardClaim {
	u.mu.Lock()
	defer u.mu.Unlock()
	used := u.users[by]
	uses := func(t object.TableID) bool { _, ok := used[t]; return ok }
	for _, c := range u.claims {
		if c.By == by || !c.Shuts || !time.Now().Before(c.until) || !c.Held && slices.ContainsFunc(c.Tables, uses) {
			continue
		}
		for _, t := range tables {
			if !uses(t.ID) && slices.Contains(c.Tables, t.ID) {
				return c
			}
		}
	}
	u.note(by, tables)
	return nil
}

// Note is Use that does not wait. It is for a transaction that has locked all rows of the tables: who claims
// them waits for these locks, so it must never wait for the claim.
func (u *Locks) Note(by object.TransactionID, tables []*catalog.Table) {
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

// Leave is called when a transaction has ended.
func (u *Locks) Leave(by object.TransactionID) {
	u.mu.Lock()
	defer u.mu.Unlock()
	delete(u.users, by)
}

// Claim takes a claim in, and returns who else uses its tables.
func (u *Locks) Claim(c Claim) (users []object.TransactionID) {
	u.mu.Lock()
	defer u.mu.Unlock()
	now := time.Now()
	for by, old := range u.claims {
		if by == c.By || now.After(old.until) {
			close(old.over)
			delete(u.claims, by)
		}
	}
	if len(c.Tables) == 0 {
		return nil
	}
	if u.claims == nil {
		u.claims = make(map[object.TransactionID]*heardClaim)
	}
	u.claims[c.By] = &heardClaim{Claim: c, until: now.Add(claimFor), over: make(chan struct{})}
	for by, used := range u.users {
		if by != c.By && slices.ContainsFunc(c.Tables, func(t object.TableID) bool { _, uses := used[t]; return uses }) {
			users = append(users, by)
		}
	}
	return users
}

// List returns the claims of a node's own transactions, and who of this node uses what is claimed.
func (u *Locks) List(node object.NodeID) (list []status.Lock) {
	u.mu.Lock()
	defer u.mu.Unlock()
	claimed := make(map[object.TableID]bool)
	for by, c := range u.claims {
		for _, t := range c.Tables {
			claimed[t] = true
			if by.Node == node {
				list = append(list, status.Lock{Table: t, Mode: status.AccessExclusive, Transaction: by})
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

// longestPause is that of Exclusive between two tries.
const longestPause = 100 * time.Millisecond

// errTurnOver ends a call of lock.
var errTurnOver = errors.New("it is the turn of others")

// Exclusive waits until no other transaction uses tables, and lock has locked their rows. Who comes later waits until release is
// called, but for turns in which others go on while one that has come before does not end: that one may be waiting for them.
// tell tells all nodes of a claim, and returns who uses its tables. Where the context of lock ends, it returns the cause.
func Exclusive(ctx context.Context, by object.TransactionID, tables []object.TableID, tell func(context.Context, Claim) []object.TransactionID, await Await, lock func(context.Context) error) (release func(), err error) {
	claim, patience := Claim{By: by, Tables: tables}, locks.TurnFirst
	over := func() { tell(context.WithoutCancel(ctx), Claim{By: by}) }
	var turn locks.Turn
	for n, pause := 1, time.Millisecond; ; n, pause = n+1, min(2*pause, longestPause) {
		claim.Shuts = !turn.Aside()
		users := tell(ctx, claim)
		if len(users) == 0 && !claim.Shuts {
			claim.Shuts = true
			users = tell(ctx, claim)
		}
		if len(users) == 0 && ctx.Err() == nil {
			stop := repeat(ctx, claim, tell)
			locking, end := context.WithTimeoutCause(ctx, patience, errTurnOver)
			err = lock(locking)
			end()
			stop()
			if err == nil {
				break
			}
			if errors.Is(err, errTurnOver) {
				over()
				err, patience, pause = nil, min(2*patience, locks.TurnMost), longestPause
			}
		} else if n%8 == 0 && len(users) > 0 { // after 0.1 s, and then nearly each second
			err = await(ctx, users[n/8%len(users)])
		}
		if err == nil {
			select {
			case <-time.After(pause):
				continue
			case <-ctx.Done():
				err = context.Cause(ctx)
			}
		}
		over()
		return nil, err
	}
	claim.Held = true
	stop := repeat(ctx, claim, tell)
	return func() {
		stop()
		over()
	}, nil
}

// repeat tells a claim again and again, until stop is called.
func repeat(ctx context.Context, claim Claim, tell func(context.Context, Claim) []object.TransactionID) (stop func()) {
	again, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var telling sync.WaitGroup
	telling.Go(func() {
		ticker := time.NewTicker(claimAgain)
		defer ticker.Stop()
		for {
			select {
			case <-ticker.C:
				tell(again, claim)
			case <-again.Done():
				return
			}
		}
	})
	return func() {
		cancel()
		telling.Wait()
	}
}
