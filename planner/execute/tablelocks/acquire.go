package tablelocks

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/ssmr/ssmr/internal/coordination/rowlocks"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/waits"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
)

const (
	// maxRetryPause is the longest time that Acquire waits between two attempts.
	maxRetryPause = 100 * time.Millisecond
	// noWaitAttempts is the number of attempts of a request with NoWait. Simultaneous attempts can make each other fail.
	noWaitAttempts = 5
)

// errYield interrupts the lockRows callback of Acquire so that other transactions can proceed.
var errYield = errors.New("yielding to other transactions")

// Acquire takes locks in any mode, which the transaction must not hold yet. It waits until no other transaction holds a
// conflicting lock, and then calls lockRows. That callback must return the context's cause if its context is done.
//
// Transactions that arrive later are blocked until withdraw is called. While Acquire is still waiting, it periodically lets
// them pass, because a holder may be waiting for one of them.
func (u *Locks) Acquire(ctx context.Context, r Request, announce AnnounceFunc, lockRows func(context.Context) error) (withdraw func(), err error) {
	r.Queues = true
	r.unannounced = true
	defer u.enqueue(ctx, &r)()
	defer waits.Begin(ctx, waits.TableLock).End()
	a := acquisition{u: u, r: &r, claim: newClaim(r.By, r.Locks), announce: announce, lockRows: lockRows, period: rowlocks.InitialYieldPeriod}
	a.claim.Shuts, a.claim.Explicit = true, r.Explicit
	if err := a.run(ctx); err != nil {
		a.withdraw()
		return nil, cmp.Or(context.Cause(ctx), err)
	}
	a.claim.Held = true
	stop := keepRenewing(a.claim, announce)
	return func() {
		stop()
		a.withdraw()
	}, nil
}

// acquisition is the state of one call of Acquire.
type acquisition struct {
	u          *Locks
	r          *Request
	claim      Claim
	announce   AnnounceFunc
	lockRows   func(context.Context) error
	period     time.Duration // limits the next call of lockRows
	schedule   rowlocks.YieldSchedule
	concurrent concurrentSchedule // replaces schedule if Request.Concurrently is set
}

func (a *acquisition) withdraw() { a.announce(context.Background(), Claim{By: a.r.By}) }

// yield lets those transactions pass that may be part of a deadlock. The request keeps its place ahead of the others.
func (a *acquisition) yield(ctx context.Context) { a.announce(ctx, a.queuedClaim(false)) }

// queuedClaim returns the claim of a request that waits. If blocks is true, later requests must wait too.
func (a *acquisition) queuedClaim(blocks bool) Claim {
	claim := a.claim
	claim.Shuts = blocks
	claim.Since = a.r.since
	return claim
}

func (a *acquisition) run(ctx context.Context) (err error) {
	check := time.Now().Add(deadlockCheckDelay)
	worked := time.Now()
	for n, pause := 1, time.Millisecond; ; n, pause = n+1, min(2*pause, maxRetryPause) {
		var holders []object.TransactionID
		blocker := a.u.findBlocker(a.r)
		if n > 1 || blocker != nil || a.r.Concurrently {
			holders = a.queue(ctx)
		}
		if len(holders) == 0 && blocker == nil {
			switch granted, err := a.attempt(ctx); {
			case errors.Is(err, errYield):
				a.yield(ctx)
				a.period, pause, n = min(2*a.period, rowlocks.MaxYieldPeriod), maxRetryPause, max(n, noWaitAttempts)
			case granted || err != nil:
				return err
			}
		}
		a.u.countWait(a.r)
		switch {
		case a.r.NoWait && n >= noWaitAttempts:
			return ErrNotAvailable
		case len(holders) > 0 && time.Now().After(check):
			check = time.Now().Add(claimRenewInterval * 3 / 4)
			err = a.r.Waiter.Await(ctx, holders...)
		case a.r.Meanwhile != nil && !a.concurrent.blocks() && time.Since(worked) > meanwhileInterval:
			a.withdraw() // the last claim may have been a blocking one
			err = a.r.Meanwhile()
			worked = time.Now()
		case blocker != nil && !a.r.NoWait:
			err = blocker.awaitChange(ctx, pause)
		default:
			err = interrupt.Sleep(ctx, pause/2+rand.N(pause/2))
		}
		if err != nil {
			return err
		}
	}
}

// queue announces that the request is waiting, and returns the holders of conflicting locks.
func (a *acquisition) queue(ctx context.Context) []object.TransactionID {
	if !a.r.Concurrently {
		return a.send(ctx, a.queuedClaim(!a.schedule.ShouldYield()))
	}
	holders := a.send(ctx, a.queuedClaim(a.concurrent.blocks()))
	a.concurrent.observe(holders)
	return holders
}

// send announces a claim for the request, and returns the holders of conflicting locks.
func (a *acquisition) send(ctx context.Context, claim Claim) []object.TransactionID {
	holders := a.announce(ctx, claim)
	a.u.mu.Lock()
	defer a.u.mu.Unlock()
	a.r.unannounced = false
	return holders
}

// attempt takes the locks unless another transaction holds conflicting ones or is attempting to take them.
func (a *acquisition) attempt(ctx context.Context) (granted bool, err error) {
	a.u.mu.Lock()
	a.u.record(a.r)
	a.u.mu.Unlock()
	defer func() {
		if !granted {
			a.u.forget(a.r)
		}
	}()
	if len(a.send(ctx, a.claim)) > 0 || ctx.Err() != nil {
		return false, context.Cause(ctx)
	}
	defer keepRenewing(a.claim, a.announce)()
	ctx, cancel := context.WithTimeoutCause(ctx, a.period, errYield)
	defer cancel()
	err = a.lockRows(ctx)
	return err == nil, err
}

func (u *Locks) forget(r *Request) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, l := range r.Locks {
		delete(u.holders[r.By], l)
	}
}
