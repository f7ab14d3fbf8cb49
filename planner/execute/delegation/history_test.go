package delegation

import (
	"testing"
)

func TestHistoryLimitsWastedAttempts(t *testing.T) {
	const executions = 10_000
	for _, c := range []struct{ wastedEvery, minTries, maxTries int }{{1, 20, 30}, {2, 20, 100}, {10, 9000, executions}} {
		var h History
		tries := 0
		for range executions {
			if h.ShouldTry(1) {
				tries++
				h.Record(1, tries%c.wastedEvery == 0)
			}
		}
		if tries < c.minTries || tries > c.maxTries {
			t.Errorf("with 1 of %d attempts wasted, got %d attempts; want %d to %d", c.wastedEvery, tries, c.minTries, c.maxTries)
		}
		if !h.ShouldTry(1 + historySlots) {
			t.Error("another statement in the same slot is skipped")
		}
	}
}
