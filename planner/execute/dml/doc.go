// Package dml executes INSERT, UPDATE and DELETE. A Service holds the state of the node, and a Writer that of one
// statement:
//
//	wr := service.Open(ctx, stmt.Spec{Plan: plan, Settings: settings, Tx: tx})
//	defer wr.Close()
//	err := wr.Execute(ctx, wr.RunRoot)
//
// Every write becomes a writeOperation on one table. Outside a transaction, that sends a create, update or delete
// command. In a transaction, it locks the rows in the mode of command.WriteKind.WriteLock, has the partitions compute
// the effects, and buffers these. The Writer then calls package constraint, and fires the triggers that package trigger
// selects.
//
// # Atomicity and placement
//
// A statement is atomic: it is a single command
// if its objects are in one partition, and otherwise a distributed transaction (Partitions.Transact). A target with
// a cached location is marked MaybeStale, so that the other targets are not written if it has moved. Retryable failures
// are retried here until the retry budget is exhausted or the context ends.
//
// A write that also reads other rows (INSERT ... SELECT from a table, subqueries) runs in its own transaction, and
// is restarted if those rows change. Under READ COMMITTED it is restarted only if it loses its locks or
// deadlocks. Serial values come from blocks that the oracle reserves for the node, so they are unique but have
// gaps. localKeyChooser skips values to keep a primary key's index entry in the partition of its row.
//
// For a table that is not static, the placement policy is called once per statement, with all rows that have no
// cached location. These may include existing rows of an ON CONFLICT statement, because ruling that out would cost
// every new row a round trip to the oracle. The oracle records which policy chose each location and why. If the
// fallback policy was used (routing.PlacementResult.Notice), the client gets one warning per statement.
//
// The oracle enforces which objects a partition may receive (catalog.PlacementRules, catalog.PartitionLimits). If it
// rejects a placement, the executor refreshes the catalog and chooses again, a limited number of times. New objects
// of a static table whose home partition is closed are rejected here (55000), based on the node's catalog. That
// check is not atomic: an object that ON CONFLICT found there may be deleted and created again a moment later.
//
// # Bulk loads
//
// If an INSERT from a query or COPY produces many rows, they spill to disk together with their global index entries
// (insert_bulkload.go). From then on the statement runs in a transaction. At the end of the statement the rows are
// checked for duplicate keys, and become a txn.BulkLoad. All other large writes are divided into batches (batches.go).
package dml
