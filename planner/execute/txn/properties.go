package txn

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/txn/snapshots"
)

// The methods in this file accept a nil receiver, which stands for a statement outside a transaction.

// BelowSerializable reports whether t relies on its locks instead of validating its reads. That is the protocol of READ
// COMMITTED, on which REPEATABLE READ builds.
func (t *Transaction) BelowSerializable() bool { return t != nil && t.opts.Isolation != Serializable }

// RepeatableRead reports whether the current statement of t runs under snapshot isolation.
func (t *Transaction) RepeatableRead() bool {
	return t != nil && t.opts.Isolation == RepeatableRead && !t.Reads.suspended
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
func (t *Transaction) SingleStatement() bool { return t.ValidatesReads() && t.opts.Autocommit }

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
	return t.failed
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
	return t != nil && t.Schema.catalogTxn != nil && t.Schema.catalogTxn.Changed()
}

// Wrote reports whether the transaction may have written objects of a table.
func (t *Transaction) Wrote(table *catalog.Table) bool {
	return t != nil && t.readWriteSet.Wrote(table.ID)
}

// UsedPartition returns a partition that the transaction's commit would involve, or 0.
func (t *Transaction) UsedPartition() object.PartitionID {
	if t == nil {
		return 0
	}
	if objects := t.readWriteSet.Objects(); len(objects) > 0 && objects[len(objects)-1].Partition != 0 {
		return objects[len(objects)-1].Partition
	}
	if ranges := t.readWriteSet.Ranges(); len(ranges) > 0 {
		return ranges[len(ranges)-1].Partition
	}
	if l := &t.Locks; len(l.order) > 0 {
		return l.objects[l.order[len(l.order)-1].id].in
	}
	return 0
}
