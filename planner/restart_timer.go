package planner

import (
	"context"
	"time"

	"github.com/ssmr/ssmr/internal/observe/waits"
)

// restartTimer measures the time that a statement has spent since its first restart. It excludes waits for locks, which
// only lock_timeout may limit. The zero value has not started, and costs nothing.
type restartTimer struct {
	recorder *waits.Recorder
	origin   time.Time // the time of the first restart, less the lock waits that recorder had then
}

// elapsed returns the measured time. The first call starts the timer.
func (t *restartTimer) elapsed(ctx context.Context, now time.Time) time.Duration {
	starts := t.recorder == nil
	if starts {
		if t.recorder = waits.From(ctx); t.recorder == nil {
			_, t.recorder = waits.Record(ctx)
		}
	}
	for _, event := range []waits.Event{waits.TableLock, waits.RowLock, waits.AdvisoryLock} {
		now = now.Add(-t.recorder.Total(event))
	}
	if starts {
		t.origin = now
	}
	return now.Sub(t.origin)
}

// watch returns a context whose waits the timer sees.
func (t *restartTimer) watch(ctx context.Context) context.Context {
	if t.recorder == nil || waits.From(ctx) != nil {
		return ctx
	}
	return t.recorder.Attach(ctx)
}
