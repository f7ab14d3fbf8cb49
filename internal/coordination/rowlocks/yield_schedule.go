package rowlocks

import (
	"time"

	"github.com/ssmr/ssmr/internal/lib/backoff"
)

// YieldSchedule decides when a transaction that waits to lock a whole table lets later requests pass. It alternates
// between a period in which the waiter blocks all later requests for the table and an equally long period in which
// it yields to them. The period doubles after each round.
//
// As a result, one idle lock holder does not stall all other transactions for its whole lifetime. The waiter can
// only be starved by overlapping transactions that each hold a lock for longer than MaxYieldPeriod.
type YieldSchedule struct {
	began    time.Time
	period   backoff.Exponential
	yielding bool // later requests may currently pass the waiter
}

// The initial and the maximum length of a period of a YieldSchedule.
const (
	InitialYieldPeriod = time.Second
	MaxYieldPeriod     = 8 * time.Second
)

// ShouldYield reports whether the waiter should currently let later requests pass. Call it when the wait starts and
// periodically after that.
func (t *YieldSchedule) ShouldYield() bool {
	switch now := time.Now(); {
	case t.period.Last() == 0:
		t.began = now
		t.period.Next(InitialYieldPeriod, MaxYieldPeriod)
	case now.Sub(t.began) >= t.period.Last():
		if t.yielding {
			t.period.Next(InitialYieldPeriod, MaxYieldPeriod)
		}
		t.began, t.yielding = now, !t.yielding
	}
	return t.yielding
}
