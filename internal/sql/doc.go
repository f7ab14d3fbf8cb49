// Package sql groups the packages that implement PostgreSQL's semantics for all components.
//
//	datum       values and types
//	expr        expressions; the built-in functions are in expr/*fn
//	extension   extensions with their types
//	index       local index entries
//	jsonpath    JSON paths
//	lockmode    table lock modes
//	pgerror     errors
//	privilege   privileges
//	regex       regular expressions
//	session     the interface between pgwire and planner
//	sqlquote    quoting
//	textsearch  full text search
package sql
