// Package counters holds a node's cumulative statistics, for pg_stat_database, pg_stat_user_tables and pg_stat_user_indexes.
//
// The counters form a tree of sets. The root's children are databases, theirs are tables, and theirs are indexes. An event
// also counts for the table and the database above it, so dropping an object does not lower their totals:
//
//	var root counters.Set
//	root.Child(database).Child(table).Child(index).Add(counters.IndexScans, 1)
//
// Only the first use of an object allocates memory or takes a lock. The owner of the root calls [Set.Sweep] periodically to
// free the sets of dropped objects.
//
// An event is counted on the node that executes the statement, which may be a delegate. A view sends a [Request] to all
// nodes, and adds their answers with [Sum].
package counters
