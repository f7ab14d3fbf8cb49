package txn

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/rwset"
	"github.com/ssmr/ssmr/planner/execute/txn/locking"
	"github.com/ssmr/ssmr/planner/execute/txn/snapshots"
)

// The methods in this file accept a nil receiver, which stands for a statement outside a transaction.

// BelowSerializable reports whether t relies on its locks instead of validating its reads. That is the protocol of READ
// COMMITTED, on which REPEATABLE READ builds.
func (t *Transaction) BelowSerializable() bool { return t != nil && t.opts.Isolation != Serializable }

// RepeatableRead reports whether the current statement of t runs under snapshot isolation.
func (t *Transaction) RepeatableRead() bool {
	return t != nil && t.Reads.isRepeatableRead()
}

// ValidatesReads reports whether t is a transaction that keeps all its reads consistent, so that the partitions that it
// reads take part in its commit.
func (t *Transaction) ValidatesReads() bool { return t != nil && t.opts.Isolation == Serializable }

// ReadOnly reports whether t rejects writes at present.
func (t *Transaction) ReadOnly() bool { return t != nil && t.opts.ReadOnly }

// NeverWrites reports whether t is read-only and cannot become writable again.
func (t *Transaction) NeverWrites() bool { return t != nil && t.Reads.neverWrites }

// OfClient reports whether t is a session's transaction, which may run further statements.
func (t *Transaction) OfClient() bool { return t != nil && !t.opts.Autocommit }

// SingleStatement reports whether t is a statement's own transaction and validates its reads.
func (t *Transaction) SingleStatement() bool { return t != nil && t.state.SingleStatement() }

// Snapshot returns the snapshot that all statements of t read, or nil if they read the latest state.
func (t *Transaction) Snapshot() *snapshots.Snapshot {
	if t == nil || t.Reads.suspended {
		return nil
	}
	return t.Reads.snapshot
}

// Err returns the error that prevents t from continuing, or nil.
func (t *Transaction) Err() error {
	if t == nil {
		return nil
	}
	return t.state.Err()
}

// CheckWritable fails with 25006 if t is read-only, unless the table is temporary. what names the command.
func (t *Transaction) CheckWritable(table *catalog.Table, what string) error {
	if t.ReadOnly() && !t.Catalog().Temporary(table) {
		return ErrReadOnly(what)
	}
	return nil
}

// ChangesSchema reports whether the transaction has changed the schema, privileges or roles.
func (t *Transaction) ChangesSchema() bool {
	return t != nil && t.catalogs.Changed()
}

// Wrote reports whether the transaction may have written objects of a table.
func (t *Transaction) Wrote(table *catalog.Table) bool {
	return t != nil && t.state.Set.Wrote(table.ID)
}

// UsedPartition returns a partition that the transaction's commit would involve, or 0.
func (t *Transaction) UsedPartition() object.PartitionID {
	if t == nil {
		return 0
	}
	return t.Locks.UsedPartition()
}

// HasOrphans reports whether the transaction may see rows of following tables outside the placement groups of their parents.
// It remains true after the rows have moved, because a cursor or a rollback to a savepoint may bring back the earlier state.
func (t *Transaction) HasOrphans() bool { return t != nil && t.Deferred.HasOrphans() }

// HasStrays is like HasOrphans, but is also true while a statement moves rows to their parents.
func (t *Transaction) HasStrays() bool {
	return t != nil && (t.Deferred.HasOrphans() || t.Deferred.IsRegrouping())
}

// TriggerDepth returns the number of trigger functions and referential actions that are running.
func (t *Transaction) TriggerDepth() int {
	if t == nil {
		return 0
	}
	return t.Triggers.Depth()
}

// WroteOnlyIn reports whether all of the transaction's writes to the tables are in the placement group with the given
// directory ID.
func (t *Transaction) WroteOnlyIn(group object.ID, tables ...*catalog.Table) bool {
	return t == nil || !slices.ContainsFunc(tables, func(table *catalog.Table) bool {
		return !t.state.Set.WroteOnlyUnder(object.NewID(table.ID, []byte(group.Key())))
	})
}

// OwnedTable returns the latest descriptor of a table that the transaction has created or changed, or nil for any other
// table.
func (t *Transaction) OwnedTable(id object.TableID) *catalog.Table {
	if t == nil {
		return nil
	}
	return t.catalogs.OwnedTable(id)
}

// Spilled reports whether some writes to a table are on disk.
func (t *Transaction) Spilled(table *catalog.Table) bool {
	return t != nil && t.state.Set.Spilled(table.ID)
}

// HasBulkLoad reports whether the transaction has adopted a bulk load for a table.
func (t *Transaction) HasBulkLoad(table object.TableID) bool {
	return t != nil && t.state.Set.BulkLoaded(table)
}

// TablesToPin returns the tables argument of routing.Router.Snapshot for a read of one table.
func (t *Transaction) TablesToPin(table *catalog.Table) []*catalog.Table {
	if t.ValidatesReads() { // the read also validates earlier reads of any table
		return nil
	}
	return []*catalog.Table{table}
}

// InheritsView reports whether the running statement belongs to a non-volatile routine, and must see its caller's state.
func (t *Transaction) InheritsView() bool { return t != nil && t.Reads.routines.inherits }

// ReadWriteSet returns the transaction's reads and buffered writes. It returns nil if t is nil.
func (t *Transaction) ReadWriteSet() *rwset.ReadWriteSet {
	if t == nil {
		return nil
	}
	return t.state.Set
}

// Tables returns the transaction's table locks. It returns nil if t is nil.
func (t *Transaction) Tables() *locking.Tables {
	if t == nil {
		return nil
	}
	return &t.tables
}
