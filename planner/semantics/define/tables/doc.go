// Package tables binds the DDL of tables, indexes and sequences, including the options for placement.
//
// A Builder builds a table descriptor from column and constraint definitions. An Alterer applies ALTER TABLE actions to a copy of an
// existing descriptor; applyAction has a case for each. The packages for triggers, row security policies and types change a table
// through an Alterer too.
//
// The storage key of a table (catalog.Table.PrimaryKey) identifies its rows. It is usually the declared primary key. A table without
// a usable primary key gets a hidden uuid column as its storage key, and any declared primary key is enforced by a unique index.
// Changing the storage key requires reinserting every row.
package tables
