// Package operator implements the query operators that run on the coordinator, such as joins, sorts, aggregates and
// window functions. It knows nothing about partitions: planner/execute supplies the stages that read data, through
// the Sources interface.
//
//	runtime := &operator.Runtime{Env: env, Sources: execution, ...}
//	rows, err := runtime.Open(stage)
//	defer rows.Close()
//	row, ok, err := rows.Next(ctx) // valid until the next call
//
// Operators are pull-based iterators, so a LIMIT stops all work below it. They pass one row at a time; the calls
// cost about 1% of a large query's time.
//
// All operators of an execution run on one goroutine and share one expr.Env. Each operator sets Env.Row immediately
// before it evaluates an expression. Loops that may run for a long time without returning a row call Env.Spend,
// which checks for cancellation.
//
// Buffered rows are charged to the execution's memory, and each operator buffers at most work_mem. The rest spills
// to disk, as rows in their original order (rowStore), as sorted runs, or as hash batches (hashSpiller).
package operator
