// Package stopwatch measures, in benchmarks on Linux, the longest time that code runs without checking for
// cancellation. These benchmarks back the section "How soon a statement ends" in docs/guarantees.md.
//
//	stopwatch.Report(b, func(w *stopwatch.Watch) error {
//		defer w.Start()()
//		return work(w) // w is its context
//	})
package stopwatch
