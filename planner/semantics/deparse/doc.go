// Package deparse prints views, row security conditions with subqueries and the statements of standard bodies as SQL. It works
// from a syntax tree and its [bind.Bindings], so the text means what the definition was bound to.
//
// # Storing
//
// [Store] produces the canonical text that the catalog keeps. Its meaning depends on no setting and survives later DDL:
//
//   - Every column is qualified, every * is expanded, and every output column is named.
//   - The names of tables and columns are keys into catalog.View.Names, which maps them to OIDs and column indexes.
//   - Types, routines, operators, collations, sequences and constraints are references by OID.
//   - A literal is printed from its value, in a format that all settings read alike. A value whose text contains names, such as
//     a regclass or a label of an enum, is stored encoded.
//
// # Printing
//
// [Text] binds a stored text, and prints it with the current names for pg_dump and psql. A name is qualified if the session's
// search path requires it. Aliases are added if a new or renamed column would otherwise change the meaning of a join.
//
// [Pretty] is the same, but spells expressions as PostgreSQL 15 does, with their implicit casts. It binds each expression again,
// with the clauses in it embedded as verbatim text, and formats it with expr.Definition. That cannot express everything, so
// its result counts only if it survives a round trip.
package deparse
