// Package define binds DDL statements: CREATE, ALTER, DROP, COMMENT, GRANT and similar statements, including those
// for roles, placement policies and partitions.
//
//	p, err := define.Statement(ctx, stmt, config)
//
// The package reads a catalog snapshot and changes nothing. The root of the returned plan holds the new descriptors
// and the versions of the descriptors that they replace. planner/execute submits the change to the oracle, which
// applies it only if those versions are still current. Binding also determines the privileges that the statement
// requires and the objects that depend on a dropped object.
//
// # Layers
//
// This package dispatches the statements, and binds those for databases, schemas, extensions, comments and placement policies.
// The others have a package for each kind of object. Each imports only those above it in this list, which tests/imports enforces.
//
//	core      the Binder, and the parsing of options, names and roles
//	depend    the objects that depend on an object
//	tables    tables with their columns, constraints, indexes, sequences, subtables and placement
//	drop      DROP with its cascades, and TRUNCATE
//	routines  functions, procedures, aggregates and operators
//	attached  views, triggers, row security policies, statistics objects and publications
//	types     enums, domains, composite types and collations
//	roles     roles, privileges and owners
//
// # Adding a statement
//
// Parse it in planner/syntax/dialect, bind it in the package of its object, and add its case to define.go. Add a script to testdata.
// "go test -rewrite" fills in its changes to the catalog. Package tables says how to add an action of ALTER TABLE.
package define
