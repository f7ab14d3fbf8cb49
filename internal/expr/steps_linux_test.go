package expr

import (
	"math"
	"runtime"
	"runtime/debug"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// stopwatch notes the longest processor time of its thread between two looks, and ends what has taken patience.
type stopwatch struct{ began, last, longest time.Duration }

const patience = 30 * time.Millisecond

func threadTime() time.Duration {
	var t unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &t)
	return time.Duration(t.Nano())
}

func (w *stopwatch) Err() error {
	now := threadTime()
	if w.longest, w.last = max(w.longest, now-w.last), now; now-w.began > patience {
		return errStopped
	}
	return nil
}

// BenchmarkLongestStep reports for how long any function does not look whether it is to end, with the longest texts and
// arrays. It logs the calls beyond 10 ms. Of each it takes the least of three runs, and the collector rests meanwhile.
func BenchmarkLongestStep(b *testing.B) {
	for name, size := range map[string]hostileSize{"texts": {60 << 20, somePieces.elements}, "arrays": {1 << 10, 1_000_000}} {
		b.Run(name, func(b *testing.B) {
			defer debug.SetGCPercent(debug.SetGCPercent(-1))
			runtime.LockOSThread()
			defer runtime.UnlockOSThread()
			var longest time.Duration
			collected := allocated()
			forEveryFunction(b, size, "", func(h *hostileCall) {
				sizes := make([]int64, len(h.args))
				for i := range h.args {
					sizes[i] = h.args[i].MemoryBytes()
				}
				least := time.Duration(math.MaxInt64)
				for run := 0; run < 3 && least > min(longest, 10*time.Millisecond); run++ {
					if allocated()-collected > 512<<20 {
						runtime.GC()
						collected = allocated()
					}
					w := &stopwatch{began: threadTime(), last: threadTime()}
					_, _ = h.e.Eval(&Env{Params: h.args, Session: &Session{}, Interrupt: w})
					_ = w.Err()
					least = min(least, w.longest)
				}
				if longest = max(longest, least); least > 10*time.Millisecond {
					b.Logf("%s of %d bytes: %v", h.name, sizes, least)
				}
			})
			b.ReportMetric(longest.Seconds()*1000, "max-gap-ms")
		})
	}
}
