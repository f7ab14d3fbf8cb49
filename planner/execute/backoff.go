package execute

import (
	"context"
	"time"

	"github.com/ssmr/ssmr/internal/backoff"
)

// retryBackoff implements exponential backoff with jitter. Each pause is limited to about 100 ms (or pauseLimit),
// and their sum to budget.
type retryBackoff struct {
	budget     time.Duration
	rand       func() uint64
	waited     time.Duration
	delay      backoff.Exponential
	pauseLimit time.Duration // limit for one pause; 0 means maxPause
	// shouldWait is set if the next attempt should be preceded by a pause.
	shouldWait bool
}

const (
	firstPause = 500 * time.Microsecond
	maxPause   = 100 * time.Millisecond
	// transitPause is the longest pause for a range statement that is waiting for moves to finish. It is short
	// because the statement has to hit a gap between two moves.
	transitPause = 5 * time.Millisecond
)

// pause sleeps if shouldWait is set. It fails if ctx ends or the retry budget is exhausted. why describes the
// reason for waiting in the error message.
func (w *retryBackoff) pause(ctx context.Context, why string) error {
	if !w.shouldWait {
		return nil
	}
	w.shouldWait = false
	most := w.pauseLimit
	setDefault(&most, maxPause)
	mean := w.delay.Next(firstPause, most)
	d := mean/2 + time.Duration(w.rand()%uint64(mean))
	if w.waited += d; w.waited > w.budget {
		return errRetryBudgetExhausted(why)
	}
	return sleep(ctx, d)
}

// sleep waits for d. If ctx ends first, it returns the context's cause.
func sleep(ctx context.Context, d time.Duration) error {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
