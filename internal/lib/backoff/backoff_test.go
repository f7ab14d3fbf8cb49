package backoff

import (
	"context"
	"testing"
	"testing/synctest"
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

func TestSleep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		if !Sleep(ctx, 2*time.Second) || Sleep(ctx, 2*time.Second) || time.Since(began) != 3*time.Second {
			t.Errorf("slept for %s, want one full sleep and one that the deadline ends after 3s", time.Since(began))
		}
	})
}
