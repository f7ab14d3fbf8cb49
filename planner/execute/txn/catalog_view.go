package txn

import (
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/planner/execute/routing"
)

// Except under READ COMMITTED, the system relations show one state of the catalog throughout a transaction. As in
// PostgreSQL, statements are still planned with the latest catalog.

// QueriedCatalog returns the catalog that the system relations show to the transaction. It returns nil if they show
// the result of Catalog: under READ COMMITTED, before the first read, and once the transaction has changed the schema.
func (rv *ReadView) QueriedCatalog() *catalog.Snapshot {
	if rv.catalogs.Changes != nil {
		return nil
	}
	return rv.catalog
}

// readTables is called when a statement is about to read tables. It takes the transaction's snapshot if that is due, and
// pins a catalog.
func (rv *ReadView) readTables(ctx context.Context, tables []*catalog.Table) error {
	if err := rv.takeSnapshot(ctx, false); err != nil {
		return err
	}
	catalogIsFinal := rv.catalogQueried || rv.hasReadOnlySnapshot()
	if !rv.pinsCatalog() || catalogIsFinal {
		return nil
	}
	for _, t := range tables { // the node may have learned of a table only after the transaction began
		if rv.catalog == nil || rv.catalog.TableByOID(t.OID) == nil {
			rv.catalog = rv.mgr.deps.Catalog.Catalog()
		}
	}
	return nil
}

// QueryCatalog is called when a statement is about to read a system relation. Unless the transaction has pinned a
// catalog, the statement must see the schema changes that other nodes have acknowledged.
func (rv *ReadView) QueryCatalog(ctx context.Context) error {
	if rv.catalog == nil && rv.neverWrites && rv.snapshot == nil { // this refreshes the catalog if it pins one
		if err := rv.takeSnapshot(ctx, true); err != nil {
			return err
		}
	}
	if rv.catalog == nil {
		rv.mgr.deps.Catalog.TryRefresh(ctx)
	}
	if !rv.pinsCatalog() {
		return nil
	}
	if rv.catalog == nil && rv.hasReadOnlySnapshot() {
		return routing.ErrSchemaChanged()
	}
	rv.catalogQueried = true
	if rv.catalog == nil {
		rv.catalog = rv.mgr.deps.Catalog.Catalog()
	}
	return nil
}

func (rv *ReadView) pinsCatalog() bool { return rv.state.Serializable || rv.isRepeatableRead() }

// hasReadOnlySnapshot reports whether the system relations must show the catalog of the snapshot's instant.
func (rv *ReadView) hasReadOnlySnapshot() bool { return rv.snapshot != nil && !rv.beganWritable }
