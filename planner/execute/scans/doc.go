// Package scans opens the reads of a statement. A Service holds the state of the node, and a Scanner that of one statement:
//
//	sc := service.Open(ctx, stmt.Spec{Plan: plan, Settings: settings, Tx: tx})
//	defer sc.Close()
//	err := sc.TakeSnapshot(ctx) // takes one only if the statement needs it
//	rows, err := sc.OpenScan(scan)
//
// In a transaction, each read is overlaid with the transaction's writes and is added to its read set.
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
// placement group (lookup_*.go; see ../DESIGN.md).
//
// # Range scans
//
// A scan reads all partitions in parallel from one snapshot. The snapshot is released once every partition has sent
// its first response. No row is returned before that point, so the statement can still be restarted. The scan
// prefetches at most one chunk per partition, so long results use constant memory and a slow client slows only its
// own query. With stmt.Settings.MaxStaleness there is no snapshot, and each partition answers from its own point in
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
// and aggregations that exceed work_mem spill to stmt.Settings.Disk. A LIMIT keeps only as many rows as it needs.
//
// # Locking reads
//
// A scan with a plan.Lock locks the rows that it returns, in the mode that the plan names (lockingScan). A join is computed
// first, and its rows are locked afterwards (rowLocker). Scanner.LockParentObjects locks the parents of a foreign key.
//
// # Reference tables
//
// A read of a table with catalog.Placement.Replicated goes to one partition's copy (reference.go).
package scans
