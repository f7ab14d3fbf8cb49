// Package stopwatch measures, in benchmarks on Linux, the longest time that code runs without checking for
// cancellation. These benchmarks back the section "Cancellation latency" in docs/reference/limits.md.
//
//	stopwatch.Report(b, func(w *stopwatch.Watch) error {
//		defer w.Start()()
//		return work(w) // w is its context
//	})
package stopwatch
