// Package deparse reconstructs the SQL text of a view's query in the pretty-printed format of PostgreSQL 15's
// pg_get_viewdef. The text uses the current names of objects, qualifies each column with its table, shows implicit
// casts, and breaks lines as PostgreSQL does.
//
//	text, ok := deparse.View(ctx, view, config, names)
//
// This package formats clauses, names and multi-line constructs itself, from the syntax tree and the annotations of
// package bind. Other expressions are bound again, with the already formatted parts embedded as verbatim text, and
// are formatted as by expr.Definition.
//
// The text is returned only if it survives a round trip: it must bind, have the view's column types, and deparse to
// the same text.
package deparse
