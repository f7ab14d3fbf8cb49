package routing

import (
	"cmp"
	"context"
	"time"

	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/observe/waits"
	"github.com/ssmr/ssmr/internal/resource/retry"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
)

// Backoff implements exponential backoff with jitter. Each pause lasts at most about 100 ms, or PauseLimit if that
// is set. The attempts draw on the retry budget, and must use the context from Attempt.
type Backoff struct {
	retry.Loop
	rand       func() uint64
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

// Pause is Next after a transient rejection, and always sleeps.
func (b *Backoff) Pause(ctx context.Context, why string) error {
	b.ShouldWait = true
	return b.Next(ctx, retry.Transient, why)
}

// Next charges a failed attempt to the retry budget, and calls Sleep. If no attempt may follow, the error names why as the cause.
func (b *Backoff) Next(ctx context.Context, reason retry.Reason, why string) error {
	if !b.Retry(ctx, reason) {
		return ErrRetryBudgetExhausted(why)
	}
	return b.Sleep(ctx)
}

// Sleep sleeps if ShouldWait is set. It fails if ctx ends.
func (b *Backoff) Sleep(ctx context.Context) error {
	if !b.ShouldWait {
		return nil
	}
	b.ShouldWait = false
	mean := b.delay.Next(firstPause, cmp.Or(b.PauseLimit, maxPause))
	defer waits.Begin(ctx, waits.Retry).End()
	return interrupt.Sleep(ctx, mean/2+time.Duration(b.rand()%uint64(mean)))
}

// WithLockTimeout returns a context that ends with ErrLockTimeout after d, if d is positive. The caller must call
// the returned function when the operation has finished.
func WithLockTimeout(ctx context.Context, d time.Duration) (context.Context, func()) {
	if d <= 0 {
		return ctx, func() {}
	}
	return context.WithTimeoutCause(ctx, d, ErrLockTimeout)
}

// NewBackoff returns a Backoff for one request.
func (rt *Router) NewBackoff() Backoff { return Backoff{rand: rt.cfg.Rand} }
