// Package backoff computes the delays of an exponential backoff, and pauses between attempts.
//
//	var delay backoff.Exponential
//	for try() != nil {
//		if !backoff.Sleep(ctx, delay.Next(time.Millisecond, time.Second)) {
//			return ctx.Err()
//		}
//	}
//
// Exponential uses no clock and no randomness. The caller adds jitter, and decides when to give up.
package backoff

import (
	"context"
	"time"
)

// Sleep waits for d. It returns false if ctx ends first.
func Sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

// Exponential is a sequence of delays that double. The zero value is at the start of the sequence. It is not safe
// for concurrent use.
type Exponential struct {
	last time.Duration
}

// Next returns twice the previous delay, but at least initial and at most limit. If initial exceeds limit, it
// returns limit. The bounds may differ from call to call.
func (e *Exponential) Next(initial, limit time.Duration) time.Duration {
	e.last = min(max(2*e.last, initial), limit)
	return e.last
}

// Last returns the previous delay, or 0 at the start of the sequence.
func (e *Exponential) Last() time.Duration { return e.last }

// Reset restarts the sequence.
func (e *Exponential) Reset() { e.last = 0 }
