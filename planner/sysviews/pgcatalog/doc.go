// Package pgcatalog implements the relations and functions of pg_catalog and information_schema, so that clients
// can query the catalog as they would in PostgreSQL 15.
//
// [Lookup] finds a relation, [Source.Rows] returns its rows, and [Source.Call] evaluates a catalog function. A
// [Source] is one catalog snapshot as seen by one session. Rows are not stored; they are computed one at a time
// while the relation is read.
//
// Each relation is defined in two places:
//
//   - relations.txt lists its OID and its columns, with the same types and OIDs as in PostgreSQL.
//   - rowGenerators names the function that computes its rows. A relation without an entry cannot be queried. A
//     relation with a nil entry is always empty, because ssmr has no objects of that kind.
//
// The rows that are the same in every database (types, operators, ...) come from the files in the builtin
// directory.
//
// accessPaths lists the columns by which rows can be looked up, with estimates for the optimizer. A [Scan] with keys on
// such a column runs the relation's function once for each value. The function asks rowEmitter.candidates for the
// relations that matter, or rowEmitter.filter for the value. It may compute too many rows, since rowEmitter.emit
// discards them, but never too few.
//
// The cost of a lookup does not depend on the number of tables, even directly after a schema change (see SnapshotIndex).
//
// Some objects, such as the index of a primary key, have no OID in ssmr's catalog. Their OIDs are derived from the
// OID of their table (see partOID).
package pgcatalog
