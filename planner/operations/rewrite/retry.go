package rewrite

import (
	"context"
	"time"

	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/routing"
)

// maxAttempts limits how often a job tries a step that a failure in the cluster or a concurrent schema change interrupts.
const maxAttempts = 10

// retryBudget decides whether and when a job repeats a step. The zero value is ready to use.
type retryBudget struct {
	failures int
	delay    backoff.Exponential
}

// allow counts a failed attempt, and reports whether another one should follow.
func (b *retryBudget) allow(ctx context.Context, err error) bool {
	b.failures++
	return b.failures < maxAttempts && isTransient(err) && ctx.Err() == nil
}

// pause waits until the next attempt is due, or until ctx ends.
func (b *retryBudget) pause(ctx context.Context) {
	backoff.Sleep(ctx, b.delay.Next(100*time.Millisecond, 10*time.Second))
}

func isTransient(err error) bool {
	return routing.Interrupted(err) || routing.Restartable(err) || pgerror.HasCode(err, pgerror.CannotConnectNow)
}
