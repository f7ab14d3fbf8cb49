package txnstate

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/routing"
)

// CatalogChanges is the part of a catalog transaction that only reads it. txn.CatalogTxn describes the methods.
type CatalogChanges interface {
	Catalog() *catalog.Snapshot
	Own(id object.TableID) *catalog.Table
	Changed() bool
	Bytes() int64
}

// Catalogs gives the catalogs that concern a transaction.
type Catalogs struct {
	Node    routing.Catalog // has the published catalog
	Changes CatalogChanges  // nil until the transaction changes the schema
}

// Visible returns the node's latest catalog, overlaid with the transaction's uncommitted changes.
func (c *Catalogs) Visible() *catalog.Snapshot {
	if c.Changes == nil {
		return c.Node.Catalog()
	}
	return c.Changes.Catalog()
}

// OwnedTable returns the latest descriptor of a table that the transaction has created or changed, or nil for any other table.
func (c *Catalogs) OwnedTable(id object.TableID) *catalog.Table {
	if c.Changes == nil {
		return nil
	}
	return c.Changes.Own(id)
}

// IsNewTable reports whether the transaction has created a table, which no other transaction can use yet.
func (c *Catalogs) IsNewTable(id object.TableID) bool {
	return c.OwnedTable(id) != nil && c.Node.Catalog().Tables.Get(id) == nil
}

// Changed reports whether the transaction has changed the schema, privileges or roles.
func (c *Catalogs) Changed() bool { return c.Changes != nil && c.Changes.Changed() }
