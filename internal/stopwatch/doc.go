// Package stopwatch is for benchmarks, on Linux. It measures for how long work does not look whether it is to end: the
// witness of "How soon a statement ends" in docs/guarantees.md.
//
//	stopwatch.Report(b, func(w *stopwatch.Watch) error {
//		defer w.Start()()
//		return work(w) // w is its context
//	})
package stopwatch
