package poll

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

// recorder keeps the message of a failure instead of failing the test.
type recorder struct {
	testing.TB
	failure string
}

func (r *recorder) Fatalf(format string, args ...any) { r.failure = fmt.Sprintf(format, args...) }

func TestWaitEndsSoonAfterConditionHolds(t *testing.T) {
	for _, delay := range []time.Duration{0, 10 * time.Millisecond, time.Second, time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			Until(t, "the delay has passed", func() bool { return time.Since(start) >= delay })
			if got := time.Since(start); got < delay || got > delay+delay/10 {
				t.Errorf("waited %v for a condition that holds after %v", got, delay)
			}
		})
	}
}

func TestFailureReportsLastResult(t *testing.T) {
	const prefix = `timed out after 2m0s waiting for "it is ready": `
	for want, wait := range map[string]func(testing.TB){
		"the condition is false": func(t testing.TB) { Until(t, "it is ready", func() bool { return false }) },
		"got 2, want 3":          func(t testing.TB) { Equal(t, "it is ready", 3, func() (int, error) { return 2, nil }) },
		"no leader": func(t testing.TB) {
			Equal(t, "it is ready", 3, func() (int, error) { return 3, errors.New("no leader") })
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := &recorder{TB: t}
			if wait(r); r.failure != prefix+want {
				t.Errorf("failed with %q, want %q", r.failure, prefix+want)
			}
		})
	}
}
