// Package recording turns the commands of a transaction into the accesses of a workload.Sample or a workload.Trace.
//
//	txn := recording.Begin(sampler, tracer) // nil if the transaction is neither sampled nor traced
//	st := txn.Statement(identity, plan, catalog)
//	op := st.Begin(recording.Command{Table: table, Kind: workload.Read})
//	op.Object(id, nil, partition)
//	txn.Commit()
//
// It only observes commands that were sent anyway, so recording cannot change how a statement executes. It derives the
// key values from the commands: from object IDs, key ranges, index ranges, new rows and the equalities of filters. Only
// the joins come from the plan.
//
// A recording includes the accesses of statements that failed or were rolled back to a savepoint, because they did use
// the partitions. Its size is limited. Beyond the limit, it keeps only the first access to each further partition.
//
// A recording is not safe for concurrent use.
package recording
