// Package define binds DDL statements: CREATE, ALTER, DROP, COMMENT, GRANT and similar statements, including those
// for roles, placement policies and partitions.
//
//	p, err := define.Statement(ctx, stmt, bind.Config{Catalog: snapshot, PlacementPolicies: policies})
//
// The package reads a catalog snapshot and changes nothing. The root of the returned plan holds the new descriptors
// and the versions of the descriptors that they replace. planner/execute submits the change to the oracle, which
// applies it only if those versions are still current. Binding also determines the privileges that the statement
// requires and the objects that depend on a dropped object.
//
// Internally, a tableBuilder builds a table descriptor from column and constraint definitions, and a tableAlterer
// applies ALTER TABLE actions to a copy of an existing descriptor.
//
// The storage key of a table (catalog.Table.PrimaryKey) identifies its rows. It is usually the declared primary
// key. A table without a usable primary key gets a hidden uuid column as its storage key, and any declared primary
// key is enforced by a unique index. Changing the storage key requires reinserting every row.
package define
