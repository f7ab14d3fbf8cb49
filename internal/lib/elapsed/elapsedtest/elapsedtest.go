// Package elapsedtest imitates the clock of a suspended machine. It does not work in virtual time, which has no monotonic clock.
package elapsedtest

import (
	"testing"
	"time"
	"unsafe"
)

// AfterSuspension returns the clock's reading after the machine has slept from t on. Only the wall clock has advanced. Package
// time cannot construct such a value, so this function sets the monotonic reading back.
func AfterSuspension(tb testing.TB, t time.Time, slept time.Duration) time.Time {
	later := t.Add(slept)
	(*struct {
		_         uint64
		monotonic time.Duration
	})(unsafe.Pointer(&later)).monotonic -= slept
	if later.Sub(t) != 0 || later.Round(0).Sub(t) != slept {
		tb.Fatalf("the layout of time.Time has changed: %v became %v", t, later)
	}
	return later
}
