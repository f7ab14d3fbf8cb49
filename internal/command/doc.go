// Package command defines the messages that planners, the oracle and partitions exchange, and their encodings.
//
// The design has five commands on objects:
//
//	create   Write with Kind Create          write.go
//	read     Read                            read.go
//	update   Write with Kind Update          write.go
//	delete   Write with Kind Delete          write.go
//	move     Depart, Arrive and CleanUpMove  move.go
//
// The other messages commit transactions (transaction.go) and change the schema (schema.go).
//
// A Command goes through a partition's Raft log, and every replica executes it at most once. A Read is answered by
// the partition's leader without going through the log. Both list the objects that they access, each with the
// location version that the sender knows. If the partition does not own one of these objects, it rejects the whole
// request. The Rejection includes any locations that the partition knows for them. Messages contain no SQL. The
// work to do for each row is described by a PushdownExpr, which consists of typed expressions.
//
// A transaction that spans partitions uses two-phase commit. Prepare carries one TransactionPart to each
// participant, Finalize commits or aborts the transaction, and Resolve asks a participant for its state. Package
// partitions/twophase has the coordinator's logic.
//
// By default a Read or an EvaluateRequest sees the partition's latest state. A StateView can select a pinned
// snapshot instead, or overlay a transaction's own writes.
//
// The encodings are stored on disk and sent between nodes, so changing them requires a new format version (see
// docs/formats.md).
package command
