package throttle

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ssmr/ssmr/internal/object"
)

func TestPausesOnlyDuringForegroundWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var statements, samples atomic.Uint64
		throttle := New()
		go throttle.Run(t.Context(), func(context.Context) map[object.NodeID]uint64 {
			counts := map[object.NodeID]uint64{"n1": 7, "n2": statements.Load()}
			if samples.Add(1)%2 == 0 {
				counts["n3"] = 1_000_000 // an idle node that does not always answer
			}
			return counts
		})
		run := func(perSecond int) time.Duration {
			for range 2 * perSecond {
				statements.Add(1)
				time.Sleep(time.Second / time.Duration(perSecond))
			}
			return throttle.Pause(time.Second)
		}
		if !throttle.Busy() {
			t.Error("idle without a measurement")
		}
		for _, c := range []struct {
			perSecond int
			want      time.Duration
		}{{2, 0}, {100, time.Second}, {5, 0}} {
			if got := run(c.perSecond); got != c.want {
				t.Errorf("at %d statements per second, the pause is %s", c.perSecond, got)
			}
		}
		time.Sleep(demandLinger + time.Second)
		before := samples.Load()
		if time.Sleep(time.Minute); samples.Load() != before {
			t.Error("sampling continues without background work")
		}
		if !throttle.Busy() {
			t.Error("an old measurement was used")
		}
	})
}
