package planner

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/ssmr/ssmr/internal/observe/waits"
)

func TestRestartTimerExcludesLockWaits(t *testing.T) {
	for _, logsSlowStatements := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			ctx := t.Context()
			if logsSlowStatements {
				ctx, _ = waits.Record(ctx)
			}
			var timer restartTimer
			for i, attempt := range []struct {
				event waits.Event
				want  time.Duration
			}{{waits.RowLock, 0}, {waits.RowLock, 0}, {waits.Retry, time.Hour}, {waits.TableLock, time.Hour}} {
				wait := waits.Begin(timer.watch(ctx), attempt.event)
				time.Sleep(time.Hour)
				wait.End()
				if got := timer.elapsed(ctx, time.Now()); got != attempt.want {
					t.Errorf("after attempt %d, which waited for %s: got %v, want %v", i, attempt.event, got, attempt.want)
				}
			}
		})
	}
}
