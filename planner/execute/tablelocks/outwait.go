package tablelocks

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/waits"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
)

// Outwait waits until the transactions that now hold conflicting locks have released them. It ignores later holders, blocks no
// request, and takes no lock.
func (u *Locks) Outwait(ctx context.Context, r Request, announce AnnounceFunc) error {
	defer announce(context.Background(), Claim{By: r.By})
	claim := newClaim(r.By, r.Locks)
	awaited := announce(ctx, claim)
	if len(awaited) == 0 {
		return context.Cause(ctx)
	}
	defer u.enqueue(ctx, &r)()
	defer waits.Begin(ctx, waits.TableLock).End()
	u.countWait(&r)
	var pause backoff.Exponential
	for check := time.Now().Add(deadlockCheckDelay); len(awaited) > 0; {
		err := interrupt.Sleep(ctx, pause.Next(time.Millisecond, maxRetryPause))
		if err == nil && time.Now().After(check) {
			check = time.Now().Add(claimRenewInterval / 2)
			err = r.Waiter.Await(ctx, awaited...)
		}
		if err != nil {
			return cmp.Or(context.Cause(ctx), err)
		}
		holders := announce(ctx, claim)
		awaited = slices.DeleteFunc(awaited, func(id object.TransactionID) bool { return !slices.Contains(holders, id) })
	}
	return context.Cause(ctx)
}
