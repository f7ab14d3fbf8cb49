package tablelocks

import (
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/object"
)

const (
	// firstBlockingPeriod is long enough for short transactions to end, and for Acquire to notice that.
	firstBlockingPeriod = 2 * maxRetryPause
	// maxBlockingPeriod keeps a request from stalling a table for as long as a dump or a report takes.
	maxBlockingPeriod = time.Minute
	// meanwhileInterval is the time between two calls of Request.Meanwhile.
	meanwhileInterval = 2 * time.Second
)

// concurrentSchedule decides when a request with Concurrently blocks later requests. It first outwaits the current holders
// without blocking, so that a long transaction does not stall the table. It then blocks for a short period, in which the newer
// holders can end. If some remain, transactions overlap. It repeats both steps, and blocks for as long as they have turned out to
// last. A shorter period would delay clients in vain.
type concurrentSchedule struct {
	awaited []object.TransactionID // the holders that must end before the next period
	period  time.Duration          // the latest one
	until   time.Time              // the end of the latest period
	waited  time.Duration          // for the previous set of holders
	since   time.Time              // when awaited was set
}

func (s *concurrentSchedule) blocks() bool { return time.Now().Before(s.until) }

// observe must be called periodically with the holders of conflicting locks.
func (s *concurrentSchedule) observe(holders []object.TransactionID) {
	switch {
	case s.blocks():
	case len(s.awaited) == 0:
		s.awaited, s.since = holders, time.Now()
	case !slices.ContainsFunc(holders, func(h object.TransactionID) bool { return slices.Contains(s.awaited, h) }):
		// A single long transaction says nothing about the next ones, so the shorter of two waits counts.
		waited := time.Since(s.since)
		typical := min(waited, s.waited)
		s.period = min(max(firstBlockingPeriod, 2*s.period, 2*typical), maxBlockingPeriod)
		s.waited = waited
		s.awaited, s.until = nil, time.Now().Add(s.period)
	}
}
