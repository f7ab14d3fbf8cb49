// Package txn implements a transaction on the client's node. A Manager begins transactions, and holds the node's table
// locks.
//
//	t := manager.Begin(txn.Options{})
//	err := t.BeginStatement(ctx, plan, lockTimeout) // for each statement
//	err = t.Commit(ctx)                             // or t.Rollback()
//
// The upper layers send the reads and writes themselves, and report them to the parts of the Transaction. For example, they
// lock rows through locking.Rows, and record what they have read through ReadView.
//
// # Parts
//
// The parts are layers, which this list gives from the bottom up. None points to the Transaction. The Transaction does the
// work that involves all of them: it begins statements, sets savepoints, lends its state to a delegate, and commits.
//
//	txnstate       the read/write set, the first failure, the visible catalog and the memory charge
//	keyhistory     the changes of primary keys, for updatable cursors
//	locking        row, range and table locks
//	deferred       constraint checks and trigger events that wait for the commit
//	ChangeList     every change of the published tables, for replication streams
//	Buffer         spills the read/write set, and routes it to the partitions
//	ReadView       keeps reads consistent, by validation or with a snapshot (package snapshots)
//	SchemaChanges  the uncommitted catalog changes
//	Separations    the rows that may have left the placement group of their parent
//
// # Reads, writes and locks
//
// A Transaction is optimistic. Its statements read the latest state, overlaid with the transaction's own writes,
// and record their reads in the read/write set (package rwset). For an object, the set holds the revision and a
// checksum of the columns used; only the checksum matters if the object is not written. For a key range, it holds a
// fingerprint. Partitions compute the effects of writes (Partitions.Evaluate), and this node buffers them until
// commit.
//
// After each read, the transaction validates its earlier reads. Partitions report their changes since the previous
// request, and the affected reads are compared with the current state. This is part of the read itself for the same
// partition, and uses Partitions.Validate for others. A transaction therefore always sees one consistent state, and
// has nothing to send at commit if it wrote nothing. The reads that cause a statement to fail are validated in the
// same way before the error is returned.
//
// Commit sends the read/write set in one Partitions.Transact call, and follows objects that have moved. A conflict
// gives SQLSTATE 40001 and names the object. A key range that was read also conflicts with a move of an object into
// or out of it.
//
// The absence of an object can be locked only in a partition. If a writing transaction has read an id that has no
// location, Commit therefore assigns a temporary one and releases it afterwards. It uses the id's home partition,
// or another that accepts the table's objects. If no partition accepts them, the error is 55000.
//
// A write locks its objects in the call that evaluates it (StateView.Lock): it waits for the current holder and then
// sees the latest row. The locks last until the transaction ends or rolls back to an earlier savepoint. Rows found
// by a range search are locked and then read again. FOR UPDATE and the other locking clauses lock the rows that
// they return (see package scans). A new leader gets the locks from locking.Rows.Reclaim. If any are lost, because this
// node was unreachable, the transaction fails with 40001.
//
// DDL in a transaction is buffered in a CatalogTxn, which commits atomically with the writes. The transaction
// itself checks existing rows against new constraints. Changes to placement policies and partitions, and MOVE, are
// rejected with 25001, because they go through the oracle's log and cannot be rolled back. A transaction fails if
// another one alters a table that it uses.
//
// A transaction's memory (Options.MaxBytes) and its number of savepoints are limited.
//
// # Reference tables
//
// A write to a table with catalog.Placement.Replicated always runs in a transaction, whose commit writes all copies
// (reference_write.go). ../DESIGN.md has the invariants.
//
// # Large transactions
//
// Buffer.SpillIfLarge moves buffered writes to temporary files, and a BulkLoad writes new rows there directly. Commit streams the
// spilled writes to the partitions. ../DESIGN.md has the invariants.
package txn
