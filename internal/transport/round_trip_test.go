package transport

import (
	"testing"
	"time"
)

func TestRoundTripIsTheFastestRecentCall(t *testing.T) {
	var m roundTripMeter
	const ms, later = time.Millisecond, roundTripWindow + 1
	now := time.Now()
	for i, step := range []struct{ after, took, want time.Duration }{
		{0, time.Minute, maxRoundTrip}, {0, ms, ms}, {0, 900 * ms, ms}, {later, 80 * ms, ms}, {later, 90 * ms, 80 * ms}, {0, 2 * ms, 2 * ms},
	} {
		now = now.Add(step.after)
		if m.record(now, step.took); m.estimate() != step.want {
			t.Errorf("after call %d, the estimate is %v, want %v", i, m.estimate(), step.want)
		}
	}
}
