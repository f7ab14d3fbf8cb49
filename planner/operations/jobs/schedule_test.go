package jobs

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestScheduleGrowsAndRestarts(t *testing.T) {
	for growth, want := range map[time.Duration][]int{0: {1, 4, 16, 1, 4}, 2: {1, 2, 4, 1, 2}} {
		synctest.Test(t, func(t *testing.T) {
			s := schedule[string]{growth: growth}
			s.isDue("key", 0)
			var pauses []int
			for _, record := range []func(string, time.Duration){s.postpone, s.postpone, s.postpone, s.restart, s.postpone} {
				record("key", time.Second)
				seconds := 0
				for ; !s.isDue("key", 0); seconds++ {
					time.Sleep(time.Second)
				}
				pauses = append(pauses, seconds)
			}
			if !slices.Equal(pauses, want) {
				t.Errorf("with growth %d, the pauses took %v seconds, want %v", growth, pauses, want)
			}
		})
	}
}
