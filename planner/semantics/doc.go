// Package semantics groups the packages that give a syntax tree its meaning, by resolving it against the catalog.
//
//	resolve   the lookup of names in the catalog, and the privileges and objects that a plan depends on
//	bind      expressions and queries
//	dml       the statements that read or change rows
//	define    DDL
//	checked   the domains that values have already, so that they are not checked again
//	deparse   the canonical text in which views, row security policies and standard bodies are stored, and their text for
//	          pg_dump and psql
//	subtable  the rules of PARTITION BY and INHERITS: bounds, routing and pruning
package semantics
