// Package transform builds the join tree of a query, and applies the rewrites that need no costs.
//
// A subquery or view in FROM is merged into the enclosing query if possible (join_tree.go). Otherwise it is narrowed to the rows
// and columns that are needed: it receives conditions (query_pushdown.go) and a limit (limit_pushdown.go), and loses its unused
// columns. If nothing uses the columns of a left join, it is removed if it joins on a unique key, and becomes an anti-join if the
// query discards its matches (unused_columns.go).
//
// Conditions move down to their relations (predicate_pushdown.go, full_join.go). One that is the same for all rows is evaluated
// before any of them is read (one_time_filter.go). Subqueries in expressions become joins (semijoin.go, unnest.go, decorrelate.go).
//
// The terms of a row security policy that partitions cannot evaluate form a security barrier around their table
// (row_security.go). Only conditions that can reveal nothing are pushed into it (barrier.go).
package transform
