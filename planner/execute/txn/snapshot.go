package txn

import (
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/txn/snapshots"
)

// A READ ONLY transaction, except under READ COMMITTED, reads one snapshot of its database. The first statement
// takes the snapshot, and it is kept until the transaction ends. Such a transaction records and validates no reads,
// so other transactions cannot make it fail. For a REPEATABLE READ transaction that may write, see repeatable_read.go.

// ExportSnapshot returns the transaction's snapshot, taking it first if necessary. Under READ COMMITTED, it returns a new snapshot
// unless the transaction has written. Otherwise it returns nil if the transaction is writable or has no snapshot. The caller must
// release the result.
func (rv *ReadView) ExportSnapshot(ctx context.Context) (*snapshots.Snapshot, error) {
	if rv.opts.Isolation == ReadCommitted && rv.buffer.isUnused() && !rv.catalogs.Changed() {
		return rv.mgr.Snapshots.ForReader(ctx, rv.databaseScope, rv.opts.Database, true)
	}
	if err := rv.QueryCatalog(ctx); err != nil || rv.beganWritable || rv.snapshot == nil {
		return nil, err
	}
	return rv.snapshot.Retain(), nil
}

// ImportSnapshot makes a transaction that has not read anything yet use the given snapshot. It takes over the caller's reference.
func (rv *ReadView) ImportSnapshot(s *snapshots.Snapshot) {
	rv.snapshot = s
	if s.Catalog != nil {
		rv.catalog, rv.catalogQueried = s.Catalog, true
	}
}

// takeSnapshot takes the transaction's snapshot if that is due.
func (rv *ReadView) takeSnapshot(ctx context.Context, needsCatalog bool) error {
	rv.beganWritable = rv.beganWritable || !rv.neverWrites
	switch {
	case rv.snapshot != nil:
	case rv.isRepeatableRead() && rv.beganWritable:
		return rv.takeWritableSnapshot(ctx)
	case rv.isRepeatableRead(), rv.state.Serializable && !rv.beganWritable && rv.buffer.isUnused():
		s, err := rv.mgr.Snapshots.ForReader(ctx, rv.databaseScope, rv.opts.Database, needsCatalog)
		if err != nil {
			return err
		}
		rv.ImportSnapshot(s)
	}
	return nil
}

// databaseScope is the snapshots.Scope of reads that may use any table of the transaction's database.
func (rv *ReadView) databaseScope(snap *catalog.Snapshot) []object.PartitionID {
	var uncommitted *catalog.Snapshot
	if rv.catalogs.Changed() {
		uncommitted = rv.catalogs.Visible()
	}
	return rv.mgr.Snapshots.PartitionsOfDatabase(snap, uncommitted, rv.opts.Database)
}
