// Package ddl executes the statements that change the catalog, and brings existing rows and indexes up to date.
//
// Service.Execute locks the affected tables and sends the change to the oracle. In a transaction it buffers the change
// in a txn.CatalogTxn instead. A new global index or foreign key is first enforced for all writes, and then built from
// the existing rows (build.go). A failed build is removed again (build_rollback.go).
package ddl
