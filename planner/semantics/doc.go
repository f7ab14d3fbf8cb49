// Package semantics groups the packages that give a syntax tree its meaning, by resolving it against the catalog.
//
//	bind      the resolution of names and types in queries and DML
//	define    the same for DDL
//	checked   the domains that values have already, so that they are not checked again
//	deparse   the canonical text in which views, row security policies and standard bodies are stored, and their text for
//	          pg_dump and psql
//	subtable  the rules of PARTITION BY and INHERITS: bounds, routing and pruning
package semantics
