package txn

import (
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/lockmode"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/txn/txnstate"
)

// A REPEATABLE READ transaction locks and commits like a READ COMMITTED one, but keeps one snapshot. Package scans compares
// the rows that it locks with that snapshot. See ../DESIGN.md, "Snapshot isolation".

// snapshotIsolation is the part of a ReadView that only REPEATABLE READ uses.
type snapshotIsolation struct {
	suspended           bool // see SuspendSnapshot
	metConcurrentUpdate bool
	// unchanged holds the altered tables whose latest rows are known to be those of the snapshot.
	unchanged map[object.TableID]bool
}

func (rv *ReadView) isRepeatableRead() bool {
	return rv.opts.Isolation == RepeatableRead && !rv.suspended
}

// BeginQuery is called for a statement that reads no table. As in PostgreSQL, even such a statement takes the snapshot of a
// REPEATABLE READ transaction.
func (rv *ReadView) BeginQuery(ctx context.Context) error {
	if !rv.isRepeatableRead() {
		return nil
	}
	return rv.takeSnapshot(ctx, true)
}

// takeWritableSnapshot takes the snapshot of a REPEATABLE READ transaction that may write.
func (rv *ReadView) takeWritableSnapshot(ctx context.Context) error {
	s, err := rv.mgr.Snapshots.ForWriter(ctx, rv.databaseScope)
	if err != nil {
		return err
	}
	rv.ImportSnapshot(s)
	rv.unchanged = make(map[object.TableID]bool)
	for table := range rv.mgr.deps.Catalog.Catalog().FencedTables.Values() {
		rv.unchanged[table.ID] = rv.catalogs.OwnedTable(table.ID) != nil && table.Blocks(catalog.WriteAccess)
	}
	return nil
}

// SuspendSnapshot makes a REPEATABLE READ transaction run as READ COMMITTED until resume is called.
func (rv *ReadView) SuspendSnapshot() (resume func()) {
	rv.suspended = true
	return func() { rv.suspended = false }
}

// RejectConcurrentUpdate returns the error for a row that has changed since the snapshot. As in PostgreSQL, the transaction
// can continue after a rollback to a savepoint.
func (rv *ReadView) RejectConcurrentUpdate(table *catalog.Table) error {
	rv.metConcurrentUpdate = true
	return pgerror.New(pgerror.SerializationFailure, "could not serialize access due to concurrent update").
		WithDetail("A row of table %q has changed since the transaction took its snapshot.", table.Name).WithHint(txnstate.RetryHint)
}

// MetConcurrentUpdate reports whether RejectConcurrentUpdate was called.
func (rv *ReadView) MetConcurrentUpdate() bool { return rv.metConcurrentUpdate }

// BypassesSnapshot reports whether a table, or the entry table of an index, is read in its latest state although the
// transaction has a snapshot. That applies to temporary tables and to the tables that the transaction has created or
// altered. The snapshot may lack their descriptors, and no other session can write them.
func (rv *ReadView) BypassesSnapshot(table *catalog.Table) bool {
	snap := rv.catalogs.Visible()
	if rows := snap.RowTable(table.ID); rows != nil {
		table = rows
	}
	return snap.Temporary(table) || rv.catalogs.OwnedTable(table.ID) != nil
}

// CheckAlteredTables fails if the transaction has altered one of the tables, and another transaction wrote that table between
// the snapshot and the schema change. Its latest state cannot stand in for the snapshot then. If the schema change admits
// writers, as VALIDATE CONSTRAINT does, they are blocked from now on.
func (rv *ReadView) CheckAlteredTables(ctx context.Context, tables []*catalog.Table) error {
	for _, table := range tables {
		if rv.catalogs.OwnedTable(table.ID) == nil || !rv.beganWritable || rv.unchanged[table.ID] {
			continue
		}
		switch published := rv.mgr.deps.Catalog.Catalog().Tables.Get(table.ID); {
		case published == nil:
			continue
		case !published.Blocks(catalog.WriteAccess):
			// Writers are blocked before the comparison, so that its result stays true until the transaction ends.
			if err := rv.tables.LockExplicitly(ctx, table, lockmode.Share, false); err != nil {
				return err
			}
		}
		before, err := rv.mgr.Snapshots.Fingerprint(ctx, rv.snapshot, table.ID)
		if err != nil {
			return err
		}
		latest, err := rv.mgr.Snapshots.ForStatement(ctx, table)
		if err != nil {
			return err
		}
		after, err := rv.mgr.Snapshots.Fingerprint(ctx, latest, table.ID)
		latest.Release()
		if err != nil {
			return err
		}
		if before != after {
			return rv.RejectConcurrentUpdate(table)
		}
		rv.unchanged[table.ID] = true
	}
	return nil
}
