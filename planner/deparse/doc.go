// Package deparse writes the query of a view anew, as PostgreSQL 15's pg_get_viewdef does for people: with the names that things have
// now, each column behind its table, the casts that nobody wrote, and its way to break lines.
//
//	text, ok := deparse.View(ctx, view, config, names)
//
// Clauses, names and whatever has lines of its own are written here, from the syntax tree and what package bind says of it. All
// other expressions are bound once more, with those parts as ready texts in them, and written as expr.Definition writes them.
//
// A text is given out only if it can be bound, has the view's types, and is written in the same way once more.
package deparse
