package snapshots

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/persistent"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/routing"
)

// Snapshot is a reference-counted snapshot that is shared by the scans of a statement, or by a transaction
// and those that import its snapshot. Closing a scan does not release it.
type Snapshot struct {
	routing.Snapshot
	Partitions   []object.PartitionID
	sharers      atomic.Int32      // the number of references besides the first
	PerStatement bool              // true if it belongs to one statement, which can be restarted
	Catalog      *catalog.Snapshot // the catalog of the same instant, or nil if it is unknown
	earlier      *catalog.Snapshot // the node's catalog just before the snapshot was taken; nil if HomeOnly is set
	HomeOnly     bool              // true if it has only the presumed partition of one placement group
	// owners has the partitions of the schema groups that ForSchemaGroups has confirmed, by placement group ID.
	owners map[object.TableID]object.PartitionID
}

// Close does nothing.
func (*Snapshot) Close() {}

// Retain adds a reference, and returns s.
func (s *Snapshot) Retain() *Snapshot {
	s.sharers.Add(1)
	return s
}

// Release drops one reference. The last one releases the snapshot.
func (s *Snapshot) Release() {
	if s.sharers.Add(-1) == -1 {
		s.Snapshot.Close()
	}
}

const (
	// maxCatalogSnapshotAttempts limits the snapshots that ForReader takes.
	maxCatalogSnapshotAttempts = 32
	// optionalCatalogTimeout limits how long a schema change can delay a transaction that may never query the catalog.
	optionalCatalogTimeout = time.Second
)

// ForReader takes the snapshot of a transaction that can never write.
//
// It also pins the catalog of the same instant, which is known if the database's objects are the same before and after the
// snapshot. Refresh waits for a schema change whose rows have committed. If no such catalog is found, the snapshot has none,
// and queries of the system relations fail.
func (mgr *Manager) ForReader(ctx context.Context, scope Scope, database object.OID, needsCatalog bool) (*Snapshot, error) {
	refreshing := ctx
	for attempt := 1; ; attempt++ {
		before := mgr.catalog.Catalog()
		s, err := mgr.take(ctx, scope)
		if err != nil {
			return nil, err
		}
		if attempt == 1 && !needsCatalog {
			var cancel context.CancelFunc
			refreshing, cancel = context.WithTimeout(ctx, optionalCatalogTimeout+4*mgr.partitions.RoundTrip())
			defer cancel()
		}
		// A schema change commits its rows before the oracle publishes it. Only a refresh after the snapshot is certain to
		// reveal every change whose rows the snapshot has.
		err = mgr.catalog.Refresh(refreshing)
		switch after := mgr.catalog.Catalog(); {
		case err != nil && needsCatalog:
			s.Release()
			return nil, mgr.router.OracleError(ctx, err)
		case err == nil && !changesObjects(before, after, database):
			s.Catalog = after
		case err == nil && attempt < maxCatalogSnapshotAttempts:
			s.Release()
			continue
		}
		return s, nil
	}
}

// changesObjects reports whether a permanent table, or another object in a schema of a database, was created, changed or dropped.
func changesObjects(before, after *catalog.Snapshot, database object.OID) bool {
	counts := func(in *catalog.Snapshot, id object.OID) bool {
		schema := in.SchemaByID(id)
		return schema == nil || schema.Database == database && !in.TemporarySchema(id)
	}
	for old, now := range persistent.Diff(before.Tables, after.Tables) {
		changed := old == nil || now == nil || now.Version != old.Version
		if changed && (old != nil && counts(before, old.Schema) || now != nil && counts(after, now.Schema)) {
			return true
		}
	}
	definitionCounts := func(in *catalog.Snapshot, d *catalog.Definition) bool {
		return d != nil && in.SchemaByID(d.Schema) != nil && counts(in, d.Schema)
	}
	for old, now := range persistent.Diff(before.Definitions, after.Definitions) {
		changed := old == nil || now == nil || now.Version != old.Version
		if changed && (definitionCounts(before, old) || definitionCounts(after, now)) {
			return true
		}
	}
	return false
}

// take takes a snapshot. If tables are given, only those may be read.
func (mgr *Manager) take(ctx context.Context, scope Scope, only ...*catalog.Table) (*Snapshot, error) {
	return mgr.pinScope(ctx, scope, func(ctx context.Context, parts []object.PartitionID) (routing.Snapshot, error) {
		return mgr.router.Snapshot(ctx, parts, only...)
	})
}

// pinScope calls pin until no slot split has made the scope incomplete.
func (mgr *Manager) pinScope(ctx context.Context, scope Scope, pin func(context.Context, []object.PartitionID) (routing.Snapshot, error)) (*Snapshot, error) {
	for {
		snap := mgr.catalog.Catalog()
		if len(snap.Partitions) == 0 {
			return nil, routing.ErrNotFormed()
		}
		kept := &Snapshot{earlier: snap, Partitions: scope(snap)}
		s, err := pin(ctx, kept.Partitions)
		if err != nil {
			return nil, err
		}
		// The scope came from this node's catalog, which may lag. Only the pinned states show whether a slot split had
		// already moved rows to a partition outside it.
		layout := s.Layout()
		if layout <= snap.Layout() {
			// If this node crashes, the renewals stop and the partitions release the pinned states.
			s.KeepAlive(mgr.maxAge)
			kept.Snapshot = s
			return kept, nil
		}
		s.Close() // it lacks a new partition
		if err := mgr.router.AwaitLayout(ctx, layout); err != nil {
			return nil, err
		}
	}
}

// ForStatement takes a snapshot of the given tables for one statement, which must release it. Without tables, the snapshot
// includes all partitions.
func (mgr *Manager) ForStatement(ctx context.Context, tables ...*catalog.Table) (*Snapshot, error) {
	return mgr.ForStatementIn(ctx, func(snap *catalog.Snapshot) []object.PartitionID { return partitionsOfRows(snap, tables) }, tables...)
}

// ForStatementIn is like ForStatement, for the partitions of a scope. If tables are given, only those may be read.
func (mgr *Manager) ForStatementIn(ctx context.Context, scope Scope, only ...*catalog.Table) (*Snapshot, error) {
	s, err := mgr.take(ctx, scope, only...)
	if err == nil {
		s.PerStatement = true
	}
	return s, err
}

// Wrap is like ForStatement, for reads of all partitions that the caller keeps consistent.
func (mgr *Manager) Wrap(reads routing.Snapshot) *Snapshot {
	snap := mgr.catalog.Catalog()
	return &Snapshot{Snapshot: reads, Partitions: snap.PartitionIDs(), earlier: snap, PerStatement: true}
}

// ForHome is like ForStatement, for the presumed partition of one placement group.
func (mgr *Manager) ForHome(ctx context.Context, home object.PartitionID) (_ *Snapshot, err error) {
	s := &Snapshot{Partitions: []object.PartitionID{home}, PerStatement: true, HomeOnly: true}
	if s.Snapshot, err = mgr.router.Snapshot(ctx, s.Partitions); err != nil {
		return nil, err
	}
	s.KeepAlive(mgr.maxAge)
	return s, nil
}

// TakeWith returns a snapshot of all partitions that READ ONLY transactions of a database can import. pin takes the snapshot,
// and is called again if the tables or the partitions have changed meanwhile. The caller must release the result.
func (mgr *Manager) TakeWith(ctx context.Context, database object.OID, pin func(context.Context, []object.PartitionID) (routing.Snapshot, error)) (*Snapshot, error) {
	for range maxCatalogSnapshotAttempts {
		before := mgr.catalog.Catalog()
		// A descriptor cannot be installed in a pinned state, so the partitions must have theirs first.
		mgr.catalog.AwaitInstalled(ctx)
		s, err := mgr.pinScope(ctx, (*catalog.Snapshot).PartitionIDs, pin)
		if err != nil {
			return nil, routing.ReadError(ctx, err)
		}
		err = mgr.catalog.Refresh(ctx)
		s.Catalog = mgr.catalog.Catalog()
		if err == nil && !changesObjects(before, s.Catalog, database) {
			return s, nil
		}
		s.Release()
		if err != nil {
			return nil, mgr.router.OracleError(ctx, err)
		}
	}
	return nil, routing.ErrSchemaChanged()
}

// ForWriter takes the snapshot of a transaction that may write. It has no Catalog, which would cost a call to the oracle.
func (mgr *Manager) ForWriter(ctx context.Context, scope Scope) (*Snapshot, error) {
	return mgr.pinScope(ctx, scope, mgr.router.WritableSnapshot)
}
