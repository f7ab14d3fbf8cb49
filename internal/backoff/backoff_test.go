package backoff

import (
	"testing"
	"time"
)

func TestExponential(t *testing.T) {
	var e Exponential
	for range 2 {
		if e.Last() != 0 {
			t.Errorf("the sequence starts after a delay of %d", e.Last())
		}
		for i, step := range []struct{ limit, want time.Duration }{
			{30, 5}, {30, 10}, {30, 20}, {30, 30}, {30, 30},
			{8, 8}, {30, 16}, // a lower limit applies at once, and doubling continues from it
			{2, 2}, // the limit takes precedence over the initial delay
		} {
			if got := e.Next(5, step.limit); got != step.want || e.Last() != got {
				t.Errorf("delay %d is %d, and Last is %d; want %d", i, got, e.Last(), step.want)
			}
		}
		e.Reset()
	}
}
