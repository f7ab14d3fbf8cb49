// Package program compiles the plan of a short query into closures that push rows from a replica on this node to the result.
// A program is built once and keeps its buffers, so an execution only computes keys, reads rows and evaluates expressions.
//
//	pool := program.PoolOf(plan) // nil if the plan cannot run as a program
//	if pool.ShouldTry() {
//	    p := pool.Get()
//	    if err := p.Run(runtime, tables); err != nil {
//	        p.Close() // and execute the plan with the operators
//	    }
//	    row, ok, err := p.Next(ctx) // and so on, until p.Close()
//	}
//
// A program computes its whole result before it returns a row, and has no effects. It therefore needs no spilling, no retries and
// no exact errors: after any error, the caller executes the plan again with package operator.
//
// Scans, filters, projections, sorts, limits, joins and aggregates without GROUP BY are compiled. Package operator computes all other
// stages and the subqueries, and gets their inputs from the program again (Program.Open). Both evaluate, compare, hash and aggregate
// with the same functions.
//
// "Programs" in ../DESIGN.md has the invariants.
package program
