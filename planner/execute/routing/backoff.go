package routing

import (
	"cmp"
	"context"
	"time"

	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/observe/waits"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
)

// Backoff implements exponential backoff with jitter. Each pause lasts at most about 100 ms, or PauseLimit if that
// is set. The sum of all pauses is limited by the retry budget.
type Backoff struct {
	budget     time.Duration
	rand       func() uint64
	waited     time.Duration
	delay      backoff.Exponential
	PauseLimit time.Duration // limit for one pause; 0 means maxPause
	// ShouldWait is set if the next attempt should be preceded by a pause.
	ShouldWait bool
}

const (
	firstPause = 500 * time.Microsecond
	maxPause   = 100 * time.Millisecond
	// TransitPause is the longest pause for a write to key ranges that is waiting for moves to finish. The write can
	// succeed only between one move and the next, so it must retry often.
	TransitPause = 5 * time.Millisecond
)

// Pause sleeps if ShouldWait is set. It fails if ctx ends or the retry budget is exhausted. The argument why gives
// the reason for waiting, for the error message.
func (b *Backoff) Pause(ctx context.Context, why string) error {
	if !b.ShouldWait {
		return nil
	}
	b.ShouldWait = false
	mean := b.delay.Next(firstPause, cmp.Or(b.PauseLimit, maxPause))
	d := mean/2 + time.Duration(b.rand()%uint64(mean))
	if b.waited += d; b.waited > b.budget {
		return ErrRetryBudgetExhausted(why)
	}
	defer waits.Begin(ctx, waits.Retry).End()
	return interrupt.Sleep(ctx, d)
}

// WithLockTimeout returns a context that ends with ErrLockTimeout after d, if d is positive. The caller must call
// the returned function when the operation has finished.
func WithLockTimeout(ctx context.Context, d time.Duration) (context.Context, func()) {
	if d <= 0 {
		return ctx, func() {}
	}
	return context.WithTimeoutCause(ctx, d, ErrLockTimeout)
}

// NewBackoff returns a Backoff with the whole retry budget.
func (rt *Router) NewBackoff() Backoff { return Backoff{budget: rt.cfg.RetryBudget, rand: rt.cfg.Rand} }
