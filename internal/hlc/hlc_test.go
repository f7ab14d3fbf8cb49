package hlc

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c Clock
		check := func(what string, want Timestamp) {
			t.Helper()
			if got := c.Now(); got != want {
				t.Errorf("%s: the clock shows %s, want %s", what, got, want)
			}
		}
		time.Sleep(time.Second)
		check("before it is started", 0)
		start := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
		c.Synchronize(start)
		time.Sleep(time.Second)
		check("a second after Synchronize", At(start).Add(time.Second))
		c.Observe(At(start).Add(time.Minute) + 3)
		check("after a message from the future", At(start).Add(time.Minute))
		c.Synchronize(start.Add(-time.Hour))
		c.Observe(Max + Tick)
		check("after an earlier time and an invalid timestamp", At(start).Add(time.Minute))
		time.Sleep(2 * time.Hour)
		check("after the physical time has caught up", At(start).Add(time.Hour))
	})
}

func TestAtIsClamped(t *testing.T) {
	for year, want := range map[int]Timestamp{1: 0, 1969: 0, 2263: Max, 290000: Max} {
		if got := At(time.Date(year, 1, 1, 0, 0, 0, 0, time.UTC)); got != want {
			t.Errorf("year %d: got %d, want %d", year, got, want)
		}
	}
}

func TestCounter(t *testing.T) {
	var c Counter
	if got := c.Next(); got != 0 {
		t.Errorf("a counter that was never raised issued %d", got)
	}
	c.Raise(10 * Tick)
	c.Raise(Tick)
	if got := c.Next(); got != 11*Tick {
		t.Errorf("got %d, want %d", got, 11*Tick)
	}
}
