package expr

import (
	"math"
	"runtime"
	"runtime/debug"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/testhooks/stopwatch"
)

// interruptSoon interrupts an evaluation after 30 ms.
type interruptSoon struct{ *stopwatch.Watch }

func (w interruptSoon) Err() error {
	if _ = w.Watch.Err(); w.Elapsed() > 30*time.Millisecond {
		return errStopped
	}
	return nil
}

// BenchmarkCancellationLatency reports the longest time that any function runs without checking for cancellation, given the
// longest strings and arrays. It logs the calls that exceed 10 ms. It takes the best of three runs for each call,
// with the garbage collector disabled.
func BenchmarkCancellationLatency(b *testing.B) {
	for name, size := range map[string]hostileSize{"texts": {60 << 20, somePieces.elements}, "arrays": {1 << 10, 1_000_000}} {
		b.Run(name, func(b *testing.B) {
			defer debug.SetGCPercent(debug.SetGCPercent(-1))
			var longest time.Duration
			collected := allocated()
			forEveryFunction(b, size, "", func(h *hostileCall) {
				sizes := make([]int64, len(h.args))
				for i := range h.args {
					sizes[i] = h.args[i].MemoryBytes()
				}
				minimum := time.Duration(math.MaxInt64)
				for run := 0; run < 3 && minimum > min(longest, 10*time.Millisecond); run++ {
					if allocated()-collected > 512<<20 {
						runtime.GC()
						collected = allocated()
					}
					w := stopwatch.New()
					stop := w.Start()
					_, _ = h.e.Eval(&Env{Params: h.args, Env: sqlfn.Env{Session: &sqlfn.Session{}, Interrupt: interruptSoon{w}}})
					stop()
					minimum = min(minimum, w.Longest())
				}
				if longest = max(longest, minimum); minimum > 10*time.Millisecond {
					b.Logf("%s of %d bytes: %v", h.name, sizes, minimum)
				}
			})
			b.ReportMetric(longest.Seconds()*1000, "max-gap-ms")
		})
	}
}
