// Package compute evaluates a command's pushed-down expressions on the rows of a table: filters, projections, top-N
// sorts and partial aggregates.
//
// An ExprCache decodes pushed-down expressions and caches them. An Evaluator evaluates them on the row that the
// caller has put into Env.Row:
//
//	prog, failure := cache.Get(read.PushdownExpr)
//	failure = w.Start(cache, &read.Context, width) // sets the parameters and the session format
//	defer w.Release()
//	// for each row, decoded into w.Row:
//	ok, err := w.Holds(prog.Filter)
//
// A ResultBuilder produces the result rows: one per input row, the first N in a sort order, or one per GROUP BY
// group. When it returns ErrStopScan, call Take to get the next chunk.
//
//	var b compute.ResultBuilder
//	b.Start(prog, w, limit, chunkBytes, workMemBytes)
//	err = b.Add() // adds the row in Env.Row
//	b.Finish()    // after the last row
//
// While the log is applied, evaluation is limited by MaxCommandWork, which is the same on all replicas. Outside the
// apply goroutine, evaluation honours the context in Env.Interrupt and charges memory to the budget passed to Open.
package compute
