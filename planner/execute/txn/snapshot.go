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

// ExportSnapshot returns the transaction's snapshot, taking it first if necessary. It returns nil if the transaction
// is writable or has no snapshot. The caller must release the result.
func (t *Transaction) ExportSnapshot(ctx context.Context) (*snapshots.Snapshot, error) {
	rv := &t.Reads
	if err := rv.QueryCatalog(ctx); err != nil || rv.beganWritable || rv.snapshot == nil {
		return nil, err
	}
	return rv.snapshot.Retain(), nil
}

// ImportSnapshot makes a transaction that has not read anything yet use the given snapshot. It takes over the caller's reference.
func (t *Transaction) ImportSnapshot(s *snapshots.Snapshot) {
	t.Reads.snapshot = s
	if s.Catalog != nil {
		t.Reads.catalog, t.Reads.catalogQueried = s.Catalog, true
	}
}

// takeSnapshot takes the transaction's snapshot if that is due.
func (rv *ReadView) takeSnapshot(ctx context.Context, needsCatalog bool) error {
	t := rv.tx
	rv.beganWritable = rv.beganWritable || !rv.neverWrites
	switch {
	case rv.snapshot != nil:
	case t.RepeatableRead() && rv.beganWritable:
		return rv.takeWritableSnapshot(ctx)
	case t.RepeatableRead(), t.ValidatesReads() && !rv.beganWritable && t.Empty():
		s, err := t.mgr.Snapshots.ForReader(ctx, t.databaseScope, t.opts.Database, needsCatalog)
		if err != nil {
			return err
		}
		t.ImportSnapshot(s)
	}
	return nil
}

// databaseScope is the snapshots.Scope of reads that may use any table of the transaction's database.
func (t *Transaction) databaseScope(snap *catalog.Snapshot) []object.PartitionID {
	var uncommitted *catalog.Snapshot
	if t.ChangesSchema() {
		uncommitted = t.Catalog()
	}
	return t.mgr.Snapshots.PartitionsOfDatabase(snap, uncommitted, t.opts.Database)
}
