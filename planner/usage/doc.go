// Package usage counts what the statements of a node's clients cost, for ssmr.statements and
// pg_stat_statements.
//
// A session calls [Table.Count] when a statement has succeeded. For a statement that the table knows,
// that allocates nothing, and takes one lock that few other sessions share.
//
// The table is bounded in entries and in bytes of texts. When it is full it forgets the statements that
// were called least; recent calls count for more than old ones.
package usage
