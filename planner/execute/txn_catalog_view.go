package execute

import (
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/persistent"
	"github.com/ssmr/ssmr/planner/execute/routing"
)

// Except under READ COMMITTED, the system relations show one state of the catalog throughout a transaction. As in
// PostgreSQL, statements are still planned with the latest catalog.

// QueriedCatalog returns the catalog that the system relations show to the transaction. It returns nil if they show
// the result of Catalog: under READ COMMITTED, before the first read, and once the transaction has changed the schema.
func (t *Transaction) QueriedCatalog() *catalog.Snapshot {
	if t.schema.catalogTxn != nil {
		return nil
	}
	return t.reads.catalog
}

// pinCatalog is called when a statement is about to read tables, after it has taken the transaction's snapshot.
func (rv *readView) pinCatalog(tables []*catalog.Table) {
	if rv.tx.opts.ReadCommitted || rv.catalogQueried {
		return
	}
	for _, t := range tables { // the node may have learned of a table only after the transaction began
		if rv.catalog == nil || rv.catalog.TableByOID(t.OID) == nil {
			rv.catalog = rv.tx.x.deps.Catalog.Catalog()
		}
	}
}

// queryCatalog is called when a statement is about to read a system relation. Unless the transaction has pinned a
// catalog, the statement must see the schema changes that other nodes have acknowledged.
func (rv *readView) queryCatalog(ctx context.Context) error {
	t := rv.tx
	if rv.catalog == nil {
		t.x.deps.Catalog.TryRefresh(ctx)
	}
	if t.opts.ReadCommitted {
		return nil
	}
	if rv.catalog == nil && rv.neverWrites && rv.snapshot == nil {
		if err := rv.takeSnapshotWithCatalog(ctx); err != nil {
			return err
		}
	}
	if rv.catalogQueried = true; rv.catalog == nil {
		rv.catalog = t.x.deps.Catalog.Catalog()
	}
	return nil
}

// maxCatalogSnapshotAttempts limits the snapshots that takeSnapshotWithCatalog takes.
const maxCatalogSnapshotAttempts = 32

// takeSnapshotWithCatalog takes the transaction's snapshot, and pins the catalog of the same instant. That is the case if
// the database's tables are the same before and after the snapshot. Refresh waits for a schema change whose rows have
// committed.
func (rv *readView) takeSnapshotWithCatalog(ctx context.Context) error {
	x := rv.tx.x
	for range maxCatalogSnapshotAttempts {
		before := x.deps.Catalog.Catalog()
		if err := rv.takeSnapshot(ctx); err != nil || rv.snapshot == nil {
			return err
		}
		err := x.deps.Catalog.Refresh(ctx)
		if after := x.deps.Catalog.Catalog(); err == nil && !changesTables(before, after, rv.tx.opts.Database) {
			rv.catalog = after
			return nil
		}
		rv.snapshot.unref()
		if rv.snapshot = nil; err != nil {
			return x.router.OracleError(ctx, err)
		}
	}
	return routing.ErrSchemaChanged()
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
