// Package execute runs query plans. It turns a plan into commands for partitions, routes each command to the
// partition that stores its objects (rows and global index entries), and streams result rows to the caller.
//
//	executor, err := execute.New(execute.Config{}, execute.Dependencies{...})
//	defer executor.Close()
//	e, err := executor.Start(ctx, plan, params, settings, nil) // executes any writes
//	for {
//	    row, ok, err := e.Next(ctx) // row is valid until the next call
//	    ...
//	}
//	e.Close()
//
// On routing.ErrReplan, the caller must plan the statement again with a fresh catalog and restart it. On
// routing.ErrRestart, the caller restarts the same plan. Both errors are returned only if the statement has had no
// effect and has returned no row. This also applies inside a transaction:
//
//	tx := executor.Begin(execute.TransactionOptions{})
//	e, err := executor.Start(ctx, plan, params, settings, tx) // and so on
//	err = tx.Commit(ctx) // or tx.Rollback()
//
// Close all executions of a transaction before ending the transaction.
//
// # Structure
//
// An Execution delegates to four components, each with its own state:
//
//   - scanner opens reads and holds the statement's snapshot (scanner.go, scan_*.go).
//   - writer executes INSERT, UPDATE, DELETE and MOVE (writer.go, insert*.go, modify*.go, write*.go).
//   - constraintEnforcer maintains global indexes and foreign keys (constraint*.go).
//   - ddlExecutor changes the catalog and builds indexes (ddl*.go).
//
// A Transaction likewise consists of a readView, rowLocks, a txnSchema (txn_*.go), deferredChecks and a bulkLoadSet.
//
// # Access by primary key
//
// Package routing locates the objects that a statement addresses by key, and follows them if they move.
//
// A statement sees all of its objects at one instant. Objects in a single partition are read from its latest state.
// Objects in several partitions are read from a snapshot (Partitions.Snapshot). If one of them has moved, all are
// read again from a new snapshot.
//
// A grouped table may enforce its declared primary key with a global index. Its rows are first sought in a guessed
// placement group (lookup_*.go; see DESIGN.md).
//
// # Range scans
//
// A scan reads all partitions in parallel from one snapshot. The snapshot is released once every partition has sent
// its first response. No row is returned before that point, so the statement can still be restarted. The scan
// prefetches at most one chunk per partition, so long results use constant memory and a slow client slows only its
// own query. With Settings.MaxStaleness there is no snapshot, and each partition answers from its own point in
// time.
//
// If a statement fixes the columns by which a static table is placed, all matching objects have the same home
// partition, and only that partition is asked (Read.Home, Write.Home). It rejects the request if any of the objects
// has moved away, or if a transaction has staged a change to the data being read. The statement then falls back to
// all partitions. This does not apply inside a session's transaction.
//
// A statement with several scans takes one snapshot of all partitions, which its scans share. So does each
// statement of a READ COMMITTED transaction. A statement that writes or locks rows depending on other rows that it
// reads runs in its own transaction.
//
// Rows in key order are merged as they arrive. Any other order is produced by sorting on this node. Sorts, joins
// and aggregations that exceed work_mem spill to Settings.Disk. A LIMIT keeps only as many rows as it needs.
//
// # Writes
//
// All rows of an INSERT are computed and checked before any is sent. A statement is atomic: it is a single command
// if its objects are in one partition, and otherwise a distributed transaction (Partitions.Transact). A target with
// a cached location is marked Unsure, so that the other targets are not written if it has moved. Retryable failures
// are retried here until Config.RetryBudget is exhausted or the context ends.
//
// A write that also reads other rows (INSERT ... SELECT from a table, subqueries) runs in its own Transaction, and
// is restarted if those rows change. With Settings.ReadCommitted it is restarted only if it loses its locks or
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
// # Constraints
//
// A write that affects a global index or a foreign key runs in a transaction, and constraintEnforcer.afterWrite runs
// after the write. constraint_global_index.go maintains index entries, constraint_foreign_key.go checks parent rows
// and applies referential actions, insert_arbiter.go resolves ON CONFLICT, and ddl_build.go validates existing rows
// for a new constraint. follower_insert.go and follower_regroup.go keep the rows of a table with placement.follow in
// the placement groups of their parents (see DESIGN.md).
//
// # Transactions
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
// they return (lockingScan, or rowLocker for joins). If these locks are lost, because the leader changed or this
// node was unreachable, the transaction fails with 40001.
//
// DDL in a transaction is buffered in a CatalogTxn, which commits atomically with the writes. The transaction
// itself checks existing rows against new constraints. Changes to placement policies and partitions, and MOVE, are
// rejected with 25001, because they go through the oracle's log and cannot be rolled back. A transaction fails if
// another one alters a table that it uses.
//
// A transaction's memory (TransactionOptions.MaxBytes) and its number of savepoints are limited.
//
// # Reference tables
//
// A read of a table with catalog.Placement.Replicated goes to one partition's copy (reference_read.go). A write to it
// always runs in a transaction, whose commit writes all copies (reference_write.go). DESIGN.md has the invariants.
//
// # Bulk loads
//
// If an INSERT from a query or COPY produces many rows, they spill to Settings.Disk together with their global
// index entries (bulkload_insert.go). From then on the statement runs in a transaction. At the end of the statement
// the rows are checked for duplicate keys. Commit streams them to the partitions (bulkload_stream.go). If a later
// statement of the transaction uses the table, the rows are read back into the read/write set.
//
// # Moves
//
// Package move executes MOVE and relocates updated rows in the background.
//
// # Samples and traces
//
// The three operations that reach partitions (pointReadRows, scanRows and writeOperation) report their commands to
// package recording once they know which partitions serve them (record.go). Nothing else depends on whether a
// statement is recorded.
//
// # Errors
//
// Every error indicates whether the statement took effect. See the documentation of package planner.
package execute
