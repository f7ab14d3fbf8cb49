package tablelocks

import (
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/coordination/rowlocks"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
)

// firstBlockingPeriod is long enough for short transactions to end, and for Acquire to notice that.
const firstBlockingPeriod = 2 * maxRetryPause

// concurrentSchedule decides when a waiting CREATE INDEX CONCURRENTLY or DROP INDEX CONCURRENTLY blocks later requests. It
// first outwaits the current holders without blocking, so that a long transaction does not stall the table. It then blocks for
// a short period, in which the newer holders can end. If some remain, it repeats both steps with twice the period.
type concurrentSchedule struct {
	awaited []object.TransactionID // the holders that must end before the next period
	period  backoff.Exponential
	until   time.Time // the end of the latest period
}

func (s *concurrentSchedule) blocks() bool { return time.Now().Before(s.until) }

// observe must be called periodically with the holders of conflicting locks.
func (s *concurrentSchedule) observe(holders []object.TransactionID) {
	switch {
	case s.blocks():
	case len(s.awaited) == 0:
		s.awaited = holders
	case !slices.ContainsFunc(holders, func(h object.TransactionID) bool { return slices.Contains(s.awaited, h) }):
		s.period.Next(firstBlockingPeriod, rowlocks.MaxYieldPeriod)
		s.awaited, s.until = nil, time.Now().Add(s.period.Last())
	}
}
