// Package operator computes streams of rows from streams of rows: it has what of a query's
// plan is done at the coordinator. It knows nothing of partitions; planner/execute gives it
// the stages that read something.
//
//	runtime := &operator.Runtime{Env: env, Sources: execution, ...}
//	rows, err := runtime.Open(stage)
//	defer rows.Close()
//	row, ok, err := rows.Next(ctx) // valid until the next call
//
// Rows are passed one by one: the calls cost about 1 % of large queries (docs/performance.md).
//
// An operator pulls from its inputs when it is pulled from, so that a LIMIT ends all below it.
// All of an execution belongs to one goroutine and shares one expr.Env: each operator sets
// Env.Row right before it evaluates over it. Loops that may give nothing for long call
// Env.Spend, which heeds cancellation. What is kept is taken from the execution's memory, and
// each operator keeps no more than work_mem there. They put the rest on disk: whole
// rows in their order (store), sorted runs, or parts by the hashes of keys (overflow).
package operator
