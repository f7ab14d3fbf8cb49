// Package elapsed measures time for the holder of a lease, who must never underestimate it. The monotonic clock stops while a
// machine is suspended, and the wall clock can be set back. The larger of their readings therefore counts.
package elapsed

import "time"

// Since returns the time since a reading of the clock.
func Since(t time.Time) time.Duration {
	now := time.Now()
	return max(now.Sub(t), now.Round(0).Sub(t))
}

// Reached reports whether now is not before the deadline.
func Reached(now, deadline time.Time) bool {
	return !now.Before(deadline) || !now.Round(0).Before(deadline)
}
