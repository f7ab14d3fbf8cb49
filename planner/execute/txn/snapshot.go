package txn

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/persistent"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/routing"
)

// A READ ONLY transaction, except under READ COMMITTED, reads one snapshot of its database. The first statement
// takes the snapshot, and it is kept until the transaction ends. Such a transaction records and validates no reads,
// so other transactions cannot make it fail. For a REPEATABLE READ transaction that may write, see repeatable_read.go.

// Snapshot is a reference-counted snapshot that is shared by the scans of a statement, or by a transaction
// and those that import its snapshot. Closing a scan does not release it.
type Snapshot struct {
	routing.Snapshot
	Partitions   []object.PartitionID
	users        atomic.Int32      // reference count
	PerStatement bool              // true if it belongs to one statement, which can be restarted
	catalog      *catalog.Snapshot // the catalog of the same instant, or nil if it is unknown
	earlier      *catalog.Snapshot // the node's catalog just before the snapshot was taken; nil if HomeOnly is set
	HomeOnly     bool              // true if it has only the presumed partition of one placement group
	// owners has the partitions of the schema groups that SchemaGroupSnapshot has confirmed, by placement group ID.
	owners map[object.TableID]object.PartitionID
}

// Close does nothing.
func (*Snapshot) Close() {}

// Release drops one reference. The last one releases the snapshot.
func (s *Snapshot) Release() {
	if s.users.Add(-1) == 0 {
		s.Snapshot.Close()
	}
}

// ExportSnapshot returns the transaction's snapshot, taking it first if necessary. It returns nil if the transaction
// is writable or has no snapshot. Other transactions may import the snapshot until this one ends.
func (t *Transaction) ExportSnapshot(ctx context.Context) (*Snapshot, error) {
	rv := &t.Reads
	if err := rv.QueryCatalog(ctx); err != nil || rv.beganWritable {
		return nil, err
	}
	return rv.snapshot, nil
}

// ImportSnapshot makes a transaction that has not read anything yet use the given snapshot.
func (t *Transaction) ImportSnapshot(s *Snapshot) {
	s.users.Add(1)
	if t.Reads.snapshot = s; s.catalog != nil {
		t.Reads.catalog, t.Reads.catalogQueried = s.catalog, true
	}
}

const (
	// maxCatalogSnapshotAttempts limits the snapshots that takeReadOnlySnapshot takes.
	maxCatalogSnapshotAttempts = 32
	// optionalCatalogTimeout limits how long a schema change can delay a transaction that may never query the catalog.
	optionalCatalogTimeout = time.Second
)

// takeSnapshot takes the transaction's snapshot if that is due.
func (rv *ReadView) takeSnapshot(ctx context.Context, needsCatalog bool) error {
	t := rv.tx
	rv.beganWritable = rv.beganWritable || !rv.neverWrites
	switch {
	case rv.snapshot != nil:
	case t.RepeatableRead() && rv.beganWritable:
		return rv.takeWritableSnapshot(ctx)
	case t.RepeatableRead(), t.ValidatesReads() && !rv.beganWritable && t.Empty():
		return rv.takeReadOnlySnapshot(ctx, needsCatalog)
	}
	return nil
}

// takeReadOnlySnapshot takes the snapshot of a transaction that can never write.
//
// It also pins the catalog of the same instant, which is known if the database's tables are the same before and after the
// snapshot. Refresh waits for a schema change whose rows have committed. If no such catalog is found, the snapshot has none,
// and queries of the system relations fail.
func (rv *ReadView) takeReadOnlySnapshot(ctx context.Context, needsCatalog bool) error {
	t, mgr := rv.tx, rv.tx.mgr
	refreshing := ctx
	for attempt := 1; ; attempt++ {
		before := mgr.deps.Catalog.Catalog()
		s, err := mgr.newSharedSnapshot(ctx, t.databaseScope)
		if err != nil {
			return err
		}
		if attempt == 1 && !needsCatalog {
			var cancel context.CancelFunc
			refreshing, cancel = context.WithTimeout(ctx, optionalCatalogTimeout+4*mgr.RoundTrip())
			defer cancel()
		}
		err = mgr.deps.Catalog.Refresh(refreshing)
		switch after := mgr.deps.Catalog.Catalog(); {
		case err != nil && needsCatalog:
			s.Snapshot.Close()
			return mgr.router.OracleError(ctx, err)
		case err == nil && !changesTables(before, after, t.opts.Database):
			s.catalog = after
		case err == nil && attempt < maxCatalogSnapshotAttempts:
			s.Snapshot.Close()
			continue
		}
		t.ImportSnapshot(s)
		return nil
	}
}

// changesTables reports whether a permanent table of a database was created, changed or dropped.
func changesTables(before, after *catalog.Snapshot, database object.OID) bool {
	counts := func(in *catalog.Snapshot, t *catalog.Table) bool {
		if t == nil {
			return false
		}
		schema := in.SchemaByID(t.Schema)
		return schema == nil || schema.Database == database && !in.Temporary(t)
	}
	for old, now := range persistent.Diff(before.Tables, after.Tables) {
		if (old == nil || now == nil || now.Version != old.Version) && (counts(before, old) || counts(after, now)) {
			return true
		}
	}
	return false
}

// newSharedSnapshot takes a snapshot that nothing refers to yet. If tables are given, only those may be read.
func (mgr *Manager) newSharedSnapshot(ctx context.Context, scope snapshotScope, only ...*catalog.Table) (*Snapshot, error) {
	return mgr.pinScope(ctx, scope, func(ctx context.Context, parts []object.PartitionID) (routing.Snapshot, error) {
		return mgr.router.Snapshot(ctx, parts, only...)
	})
}

// pinScope calls pin until no slot split has made the scope incomplete.
func (mgr *Manager) pinScope(ctx context.Context, scope snapshotScope, pin func(context.Context, []object.PartitionID) (routing.Snapshot, error)) (*Snapshot, error) {
	for {
		snap := mgr.deps.Catalog.Catalog()
		if len(snap.Partitions) == 0 {
			return nil, routing.ErrNotFormed()
		}
		kept := &Snapshot{earlier: snap, Partitions: scope(snap)}
		s, err := pin(ctx, kept.Partitions)
		if err != nil {
			return nil, err
		}
		layout := s.Layout()
		if layout <= snap.Layout() {
			s.KeepAlive(mgr.cfg.SnapshotAge)
			kept.Snapshot = s
			return kept, nil
		}
		s.Close() // it lacks a new partition
		if err := mgr.router.AwaitLayout(ctx, layout); err != nil {
			return nil, err
		}
	}
}

// StatementSnapshot takes a snapshot of the given tables for one statement, which must release it. Without tables, the snapshot
// includes all partitions.
func (mgr *Manager) StatementSnapshot(ctx context.Context, tables ...*catalog.Table) (*Snapshot, error) {
	return mgr.statementSnapshot(ctx, func(snap *catalog.Snapshot) []object.PartitionID { return partitionsOfRows(snap, tables) }, tables...)
}

func (mgr *Manager) statementSnapshot(ctx context.Context, scope snapshotScope, only ...*catalog.Table) (*Snapshot, error) {
	s, err := mgr.newSharedSnapshot(ctx, scope, only...)
	if err == nil {
		s.PerStatement = true
		s.users.Add(1)
	}
	return s, err
}

// SnapshotOf is like StatementSnapshot, for reads of all partitions that the caller keeps consistent.
func (mgr *Manager) SnapshotOf(reads routing.Snapshot) *Snapshot {
	snap := mgr.deps.Catalog.Catalog()
	s := &Snapshot{Snapshot: reads, Partitions: snap.PartitionIDs(), earlier: snap, PerStatement: true}
	s.users.Add(1)
	return s
}

// HomeSnapshot is like StatementSnapshot, for the presumed partition of one placement group.
func (mgr *Manager) HomeSnapshot(ctx context.Context, home object.PartitionID) (_ *Snapshot, err error) {
	s := &Snapshot{Partitions: []object.PartitionID{home}, PerStatement: true, HomeOnly: true}
	if s.Snapshot, err = mgr.router.Snapshot(ctx, s.Partitions); err != nil {
		return nil, err
	}
	s.KeepAlive(mgr.cfg.SnapshotAge)
	s.users.Add(1)
	return s, nil
}
