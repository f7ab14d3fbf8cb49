package tablelocks

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/waits"
	"github.com/ssmr/ssmr/internal/sql/lockmode"
)

type patientWaiter struct{}

func (patientWaiter) Await(context.Context, ...object.TransactionID) error { return nil }
func (patientWaiter) HoldsAdvisoryLocks() bool                             { return false }

func request(sequence uint64, table object.TableID, mode lockmode.Mode) *Request {
	return &Request{By: object.TransactionID{Node: "n", Sequence: sequence}, Waiter: patientWaiter{}, Locks: []Lock{{table, mode}}, Queues: true}
}

// TestWaitForTableUsersIsCancelable checks that DDL stops waiting if it is canceled while polling for a table's users, in
// any polling round.
func TestWaitForTableUsersIsCancelable(t *testing.T) {
	for last := 1; last <= 9; last++ {
		ctx, cancel := context.WithCancel(context.Background())
		asked := 0
		announce := func(_ context.Context, c Claim) []object.TransactionID {
			if len(c.Tables) == 0 {
				return nil
			}
			if asked++; asked == last {
				cancel()
				return nil // no node responds in time
			}
			return []object.TransactionID{{Node: "other", Sequence: 1}}
		}
		if _, err := new(Locks).Acquire(ctx, *request(2, 7, lockmode.AccessExclusive), announce, nil); !errors.Is(err, context.Canceled) {
			t.Errorf("polled %d times: %v", last, err)
		}
	}
}

// TestExistingUserBypassesClaim checks that a transaction that already uses one table of a claim can use the claim's
// other tables without waiting. Otherwise several claims with overlapping time slices could block the transaction
// forever, while all of them wait for it.
func TestExistingUserBypassesClaim(t *testing.T) {
	var u Locks
	u.tryUse(request(1, 7, lockmode.AccessShare))
	u.Claim(Claim{By: object.TransactionID{Node: "n", Sequence: 3}, Tables: []object.TableID{7, 8}, Shuts: true})
	if u.tryUse(request(1, 8, lockmode.AccessShare)) != nil {
		t.Error("a transaction waits for the claim that waits for it")
	}
	if u.tryUse(request(2, 8, lockmode.AccessShare)) == nil {
		t.Error("a later transaction bypassed the claim")
	}
}

// The row locks of an ended transaction stay for a second or more if their release is lost.
func TestLockTableKeepsItsPlaceWhileRowLocksLinger(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var u Locks
		announce := func(_ context.Context, c Claim) []object.TransactionID {
			holders := u.Claim(c)
			if u.findBlocker(request(2, 7, lockmode.RowExclusive)) == nil {
				t.Errorf("a later writer may pass after the claim %+v", c)
			}
			return holders
		}
		attempts := 0
		lockRows := func(ctx context.Context) error {
			if attempts++; attempts < 3 {
				<-ctx.Done()
			}
			return context.Cause(ctx)
		}
		r := request(1, 7, lockmode.AccessExclusive)
		r.Explicit = true
		withdraw, err := u.Acquire(t.Context(), *r, announce, lockRows)
		if err != nil {
			t.Fatal(err)
		}
		var retained Retained
		retained.Set(r.By, r.Locks, announce)
		withdraw()
		retained.Set(r.By, nil, func(context.Context, Claim) []object.TransactionID { return nil })
	})
}

func TestExplicitClaimYieldsOnlyToLockHolders(t *testing.T) {
	var u Locks
	u.tryUse(request(1, 8, lockmode.AccessShare))
	u.Claim(Claim{By: object.TransactionID{Node: "n", Sequence: 3}, Tables: []object.TableID{7}, Explicit: true})
	if u.tryUse(request(1, 7, lockmode.AccessShare)) != nil {
		t.Error("a transaction that may be part of a deadlock stays in the queue")
	}
	if u.tryUse(request(2, 7, lockmode.AccessShare)) == nil {
		t.Error("a transaction without locks passed the queue")
	}
}

// TestConflictingLocksAreNeverHeldTogether races requests in all modes on three nodes whose messages are delayed.
func TestConflictingLocksAreNeverHeldTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var nodes [3]Locks
		announce := func(_ context.Context, c Claim) (holders []object.TransactionID) {
			for i := range uint64(len(nodes)) {
				time.Sleep(time.Duration(c.By.Sequence%5) * 100 * time.Microsecond)
				holders = append(holders, nodes[(i+c.By.Sequence/7)%3].Claim(c)...)
			}
			return holders
		}
		var held [lockmode.Count]atomic.Int32
		var running sync.WaitGroup
		for n := range uint64(96) {
			running.Go(func() {
				time.Sleep(time.Duration(n/12) * 20 * time.Millisecond)
				u, mode := &nodes[n%3], lockmode.Mode(n)%lockmode.Count
				r, withdraw, err := request(n+1, 7, mode), func() {}, error(nil)
				if mode.IsWeak() {
					err = u.Use(t.Context(), *r)
				} else {
					withdraw, err = u.Acquire(t.Context(), *r, announce, func(context.Context) error { return nil })
				}
				if err != nil {
					t.Error(err)
					return
				}
				for other := range lockmode.Count {
					if mode.Conflicts(other) && held[other].Load() > 0 {
						t.Errorf("%s was granted while %s was held", mode, other)
					}
				}
				held[mode].Add(1)
				time.Sleep(3 * time.Millisecond)
				held[mode].Add(-1)
				u.Release(r.By)
				withdraw()
			})
		}
		running.Wait()
	})
}

// TestConcurrentRequestBlocksOnlyBriefly waits for one long transaction, among short ones that always overlap.
func TestConcurrentRequestBlocksOnlyBriefly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const long, short = 5 * time.Second, 300 * time.Millisecond
		var u Locks
		var running sync.WaitGroup
		defer running.Wait()
		start := time.Now()
		u.tryUse(request(1, 7, lockmode.RowExclusive))
		time.AfterFunc(long, func() {
			if n := u.Waits(); n != 1 {
				t.Errorf("%d requests have waited during the long transaction, want only the concurrent one", n)
			}
			u.Release(request(1, 7, lockmode.RowExclusive).By)
		})
		for n := range uint64(200) {
			running.Go(func() {
				time.Sleep(time.Duration(n) * short / 3)
				r := request(n+3, 7, lockmode.RowExclusive)
				u.Use(t.Context(), *r)
				time.Sleep(short)
				u.Release(r.By)
			})
		}
		r := request(2, 7, lockmode.Share)
		r.Concurrently = true
		withdraw, err := u.Acquire(t.Context(), *r, func(_ context.Context, c Claim) []object.TransactionID { return u.Claim(c) },
			func(context.Context) error { return nil })
		if took := time.Since(start); err != nil || took < long || took > 2*long {
			t.Fatalf("the request ends after %v with %v, want it granted soon after %v", took, err, long)
		}
		withdraw()
	})
}

func TestConcurrentRequestOutlastsLongOverlappingHolders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const length = 40 * time.Second
		var u Locks
		var running sync.WaitGroup
		defer running.Wait()
		for n := range uint64(100) {
			running.Go(func() {
				time.Sleep(time.Duration(n) * length / 4)
				r := request(n+3, 7, lockmode.RowExclusive)
				u.Use(t.Context(), *r)
				time.Sleep(length)
				u.Release(r.By)
			})
		}
		time.Sleep(length)
		start, r := time.Now(), request(2, 7, lockmode.AccessExclusive)
		r.Concurrently = true
		withdraw, err := u.Acquire(t.Context(), *r, func(_ context.Context, c Claim) []object.TransactionID { return u.Claim(c) },
			func(context.Context) error { return nil })
		if took := time.Since(start); err != nil || took > 4*length {
			t.Fatalf("the request ends after %v with %v, want it granted within %v", took, err, 4*length)
		}
		withdraw()
	})
}

// TestQueryBlocksOnlyExplicitClaims also checks that a query keeps no lock while its session waits.
func TestQueryBlocksOnlyExplicitClaims(t *testing.T) {
	var u Locks
	u.BeginQuery(5, []*catalog.Table{{ID: 7}})
	claim := Claim{By: object.TransactionID{Node: "n", Sequence: 3}, Tables: []object.TableID{7}}
	if got := u.Claim(claim); len(got) != 0 {
		t.Errorf("a schema change waits for %v", got)
	}
	if claim.Explicit = true; len(u.Claim(claim)) != 1 {
		t.Error("LOCK TABLE does not wait for the query")
	}
	u.enqueue(waits.WithSession(t.Context(), 5), request(1, 8, lockmode.RowExclusive))
	if got := u.Claim(claim); len(got) != 0 {
		t.Errorf("LOCK TABLE waits for %v, whose session is waiting", got)
	}
}
